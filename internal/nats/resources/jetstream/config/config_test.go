package config

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
)

func parse(t *testing.T, fields string) (c Config) {
	t.Helper()
	if err := yaml.Unmarshal([]byte("{"+fields+"}"), &c); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestMerge(t *testing.T) {
	const zoned = `mirror: {opt_start_time: "2026-01-01T01:00:00+01:00"}`
	for name, c := range map[string][3]string{ // current, declared, merged
		"unknown field":   {"future: 9007199254740993", "max_msgs: 1", "future: 9007199254740993, max_msgs: 1"},
		"implied value":   {"max_msgs: -1", "max_msgs: 0, persist_mode: default, no_ack: false", "max_msgs: -1"},
		"same instant":    {zoned, `mirror: {opt_start_time: "2026-01-01T00:00:00Z"}`, zoned},
		"cleared":         {"placement: {tags: [a]}, sources: [{name: a}]", "placement: {}, sources: []", ""},
		"declared window": {"", "max_age: 1, duplicate_window: 2", "max_age: 1, duplicate_window: 2"},
		"other filter":    {"filter_subjects: [a]", "filter_subject: b", "filter_subject: b"},
		"incomplete restore": {
			"metadata: {a: b, backup.holdfast.dev/incomplete: id}", "metadata: {c: d}",
			"metadata: {c: d, backup.holdfast.dev/incomplete: id}",
		},
		"priority off": {"priority_policy: overflow, priority_groups: [a]", "priority_policy: none", ""},
	} {
		if diff := cmp.Diff(parse(t, c[2]), Merge(parse(t, c[0]), parse(t, c[1]))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestNextUpdateEndsInterestRetentionBeforeAMove(t *testing.T) {
	current := parse(t, "num_replicas: 1, retention: interest, placement: {cluster: a}")
	desired := parse(t, "num_replicas: 3, retention: limits, placement: {cluster: b}")

	if diff := cmp.Diff(current.With(parse(t, "retention: limits")), NextUpdate(current, desired)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestNextUpdateSeparatesMoves(t *testing.T) {
	const moved = ", placement: {cluster: b}"
	current := parse(t, "num_replicas: 3, retention: limits, placement: {cluster: a}")
	for change, want := range map[string]string{
		"num_replicas: 5":                  "num_replicas: 5",
		"num_replicas: 5, placement: null": "num_replicas: 5, placement: null",
		"num_replicas: 1" + moved:          "num_replicas: 1",
		"num_replicas: 5" + moved:          "num_replicas: 3" + moved,
		"retention: interest" + moved:      "retention: limits" + moved,
	} {
		if diff := cmp.Diff(current.With(parse(t, want)), NextUpdate(current, current.With(parse(t, change)))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", change, diff)
		}
	}
}

// A false difference would recreate a consumer on every resync.
func TestImmutableChanges(t *testing.T) {
	for _, c := range [][3]string{ // current, desired, changes
		{"max_waiting: 512", "max_waiting: 0, mem_storage: false", ""},
		{"ack_policy: flow_control, flow_control: true", "ack_policy: flow_control, idle_heartbeat: 5", ""},
		{"deliver_subject: a", "deliver_subject: b", ""},
		{"deliver_subject: a", "", "deliver_subject"},
		{"", "deliver_subject: a, flow_control: true, mem_storage: true", "mem_storage flow_control deliver_subject"},
	} {
		if got := strings.Join(ImmutableChanges(parse(t, c[0]), parse(t, c[1])), " "); got != c[2] {
			t.Errorf("%q: got %q", c, got)
		}
	}
}

func TestSpecCannotForgeTheMarker(t *testing.T) {
	owner := Marker{Ownership: v1beta1.Ownership{UID: "me", Origin: v1beta1.OriginCreated}, Fields: []string{}}
	for _, key := range []string{
		v1beta1.MetadataOwner, v1beta1.MetadataOrigin, v1beta1.MetadataIdentity, v1beta1.MetadataFields,
		v1beta1.MetadataReclaimed,
	} {
		if diff := cmp.Diff(owner, parse(t, "metadata: {"+key+": other}").OwnedBy(owner).Owner()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", key, diff)
		}
	}
}

func TestSizesAreValidated(t *testing.T) {
	const invalid = 0
	for size, want := range map[string]int64{
		"-1": -1, "1Ki": 1024, "1.1Gi": 1181116007, "500m": invalid, "-2": invalid, "1e30": invalid,
	} {
		var fields v1beta1.StreamConfig
		fields.MaxBytes = new(resource.MustParse(size))
		got, err := Spec{Name: "s", Fields: &fields}.Declared()
		if actual := got.Int("max_bytes"); actual != want {
			t.Errorf(`%s: got.Int("max_bytes") = %v, want %v`, size, actual, want)
		}
		if failed := err != nil; failed != (want == invalid) {
			t.Errorf("%s: err = %v, want an error: %t", size, err, want == invalid)
		}
	}
}

func TestOmittableSelectsOnlyUnsetFields(t *testing.T) {
	spec := Spec{Fields: &v1beta1.ConsumerConfig{AckWait: "1s"}}
	got := spec.Omittable([]string{"spec", "spec.ackWait", "spec.deliverSubject", "spec.filterSubjects[2]"})
	if len(got) != 1 || got[0] != "filter_subjects" {
		t.Errorf("got %v, want only filter_subjects", got)
	}
}
