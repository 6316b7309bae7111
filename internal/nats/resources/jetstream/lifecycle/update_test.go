package lifecycle

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// recreated returns a new NatsStream whose stream an earlier one has left with the given recorded fields.
func recreated(t *testing.T, spec, server string, messages int64, fields ...string) State {
	t.Helper()
	stream := &v1beta1.NatsStream{}
	info := &jsapi.Info{State: jsapi.State{Messages: messages}}
	stream.Name = "s"
	stream.UID = "new"
	if err := json.Unmarshal([]byte(spec), &stream.Spec); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal([]byte(server), &info.Config); err != nil {
		t.Fatal(err)
	}
	identity := owner.DefaultID.Of(v1beta1.KindNatsStream, stream)
	info.Config = info.Config.OwnedBy(config.Marker{
		Ownership: v1beta1.Ownership{UID: "old", Origin: v1beta1.OriginAdopted}, Identity: identity.String(), Fields: fields,
	})
	return State{Resource: managed.View(stream), Identity: identity, Current: info}
}

// synced makes the resource the creator of its server object, after one successful sync.
func synced(s State) State {
	s.Status.Ownership = v1beta1.Ownership{UID: s.UID(), Origin: v1beta1.OriginCreated}
	s.Status.Server.Created = s.Current.CreatedAt()
	s.Status.Applied.Generation = 1
	marker := config.Marker{Ownership: s.Status.Ownership, Identity: s.Identity.String()}
	s.Current.Config = s.Current.Config.OwnedBy(marker)
	return s
}

// haveMarker matches a step by one field of the marker that it writes.
func haveMarker(field string, want any) gomega.OmegaMatcher {
	return gomega.HaveField("Desired", gomega.WithTransform(config.Config.Owner, gomega.HaveField(field, want)))
}

func TestRestoredSpecDoesNotRecordFilledInFields(t *testing.T) {
	next, err := recreated(t, `{"adoptionPolicy": "Adopt", "subjects": ["a"], "maxMsgs": 9, "description": "d"}`,
		`{"subjects": ["a"], "max_msgs": 5, "description": "d"}`, 1, "description").Next()
	if got := next.Desired.Owner().Fields; err != nil || !slices.Equal(got, []string{"description", "max_msgs"}) {
		t.Errorf("recorded %v, error %v", got, err)
	}
}

func TestEvictionNeedsAnExplicitEdit(t *testing.T) {
	const full = `{"discard": "new", "max_msgs": 10}`
	for name, c := range map[string]struct {
		spec, server string
		messages     int64
		kept         bool
	}{
		"full":              {spec: `{"maxMsgs": 10}`, server: full, messages: 10, kept: true},
		"empty":             {spec: `{"maxMsgs": 10}`, server: full, messages: 0, kept: false},
		"limit removed too": {spec: `{}`, server: full, messages: 10, kept: false},
		"per subject": {
			spec:     `{"maxMsgsPerSubject": 1}`,
			server:   `{"discard": "new", "discard_new_per_subject": true, "max_msgs_per_subject": 1}`,
			messages: 1,
			kept:     true,
		},
	} {
		next, err := recreated(t, c.spec, c.server, c.messages, "discard", "discard_new_per_subject", "max_msgs").Next()
		if err != nil {
			t.Errorf("%s: err = %v, want nil", name, err)
			continue
		}
		if got := next.Desired.Text("discard"); (got == "new") != c.kept {
			t.Errorf(`%s: next.Desired.Text("discard") = %q, want "new": %t`, name, got, c.kept)
		}
		if (next.Kept != "") != c.kept {
			t.Errorf("%s: next.Kept = %q, want a value: %t", name, next.Kept, c.kept)
		}
	}

	_, err := recreated(t, `{"maxMsgs": 10, "discard": "Old"}`, full, 10).Next()
	if resource.ReasonOf(err) != v1beta1.ReasonWouldDiscard {
		t.Errorf("reclaiming with discard Old: %v", err)
	}
}

func TestTakingBackDoesNotNarrowAStream(t *testing.T) {
	for spec, want := range map[string]bool{
		`{"maxMsgs": 6}`:                   true,
		`{"maxBytes": 1000}`:               true,
		`{"maxMsgsPerSubject": 6}`:         true,
		`{"subjects": ["a"]}`:              true,
		`{"maxMsgs": 200}`:                 false,
		`{"maxMsgs": 6, "discard": "New"}`: false,
		`{"subjects": ["*"]}`:              false,
	} {
		_, err := recreated(t, spec, `{"subjects": ["a", "b"], "max_msgs": 100}`, 5).Next()
		if failed := err != nil; failed != want {
			t.Errorf("%s: err = %v, want an error: %t", spec, err, want)
		}
		if reason := resource.ReasonOf(err); want && reason != v1beta1.ReasonWouldDiscard {
			t.Errorf("%s: reason = %q, want %q", spec, reason, v1beta1.ReasonWouldDiscard)
		}
	}
}

func TestTakingBackWithAdoptionResetsNothing(t *testing.T) {
	for policy, want := range map[string]string{"Adopt": "d", "AdoptOrCreate": "d", "Never": ""} {
		next, err := recreated(t, `{"adoptionPolicy": "`+policy+`"}`, `{"description": "d"}`, 1, "description").Next()
		if err != nil {
			t.Errorf("%s: err = %v, want nil", policy, err)
			continue
		}
		if got := next.Desired.Text("description"); got != want {
			t.Errorf(`%s: next.Desired.Text("description") = %q, want %q`, policy, got, want)
		}
		if got := len(next.Desired.Owner().Fields); got > 0 {
			t.Errorf("%s: len(next.Desired.Owner().Fields) = %v, want 0", policy, got)
		}
	}
}

func TestPromotionDependsOnTheOrigin(t *testing.T) {
	for _, c := range []struct {
		mirror, retention string
		kept, loses       bool
	}{
		{mirror: "", retention: "limits", kept: false, loses: false},
		{mirror: "", retention: "interest", kept: true, loses: true},
		{mirror: `, "external": {"api": "a"}`, kept: false, loses: true},
		{mirror: "", kept: false, loses: true},
	} {
		s := recreated(t, "{}", `{"mirror": {"name": "o"`+c.mirror+"}}", 1, "mirror")
		if _, _, err := s.desired(s.Current.Config, nil); !errors.Is(err, ErrNeedsStream) {
			t.Errorf("%+v: the origin is not requested: %v", c, err)
		}

		s.Origins = map[string]*jsapi.Info{"o": recreated(t, "{}", `{"retention": "`+c.retention+`"}`, 5).Current}
		if c.retention == "" { // unreadable
			clear(s.Origins)
		}
		desired, _, err := s.desired(s.Current.Config, config.Config{"subjects": []any{"a"}})
		effect, _ := s.effectOf(desired)

		if failed := err != nil; failed != c.kept {
			t.Errorf("%+v: err = %v, want an error: %t", c, err, c.kept)
			continue
		}
		if desired["mirror"] != nil {
			t.Errorf(`%+v: desired["mirror"] = %+v, want nil`, c, desired["mirror"])
		}
		if slices.Equal(effect.Fields, []string{"mirror"}) != c.loses {
			t.Errorf("%+v: effect.Fields = %q, want %q: %t", c, effect.Fields, []string{"mirror"}, c.loses)
		}
	}
}

// A first_seq above the first message purges the stream at the next restart. It is never applied, and is cleared if a
// client has set it.
func TestFirstSequenceIsNeverRaised(t *testing.T) {
	for server, want := range map[string]int64{`{"first_seq": 3}`: 3, `{"first_seq": 100}`: 0} {
		s := synced(recreated(t, `{"firstSeq": 100}`, server, 5))
		s.Current.State.FirstSeq = 3
		next, err := s.Next()
		if got := next.Desired.Int("first_seq"); err != nil || got != want {
			t.Errorf("%s: got first_seq %d, error %v", server, got, err)
		}
	}
}

func TestRemovedMarkerIsRestoredOnlyOnTheRecordedStream(t *testing.T) {
	g := gomega.NewWithT(t)
	s := synced(recreated(t, `{"adoptionPolicy": "Adopt"}`, `{"name": "s"}`, 0))
	delete(s.Current.Config, "metadata")
	g.Expect(s.Next()).To(haveMarker("Origin", v1beta1.OriginCreated))

	s.Current.Created = s.Current.Created.Add(time.Hour)
	g.Expect(s.Next()).To(haveMarker("Origin", v1beta1.OriginAdopted))
}

func TestBlockedStepOnlyTakesTheStreamBack(t *testing.T) {
	g := gomega.NewWithT(t)
	s := recreated(t, `{"maxMsgs": 1}`, `{"max_msgs": 100}`, 5)
	s.Status.Applied.Generation = 1 // a restored status is no consent

	next, err := s.Next()
	g.Expect(resource.ReasonOf(err)).To(gomega.Equal(v1beta1.ReasonWouldDiscard))
	g.Expect(next.Repair.Owner().UID).To(gomega.Equal(s.UID()))
	g.Expect(next.Repair.Int("max_msgs")).To(gomega.BeEquivalentTo(100))

	g.Expect(s.repair(s.Current.Config)).To(gomega.BeNil(), "it changes nothing")
	g.Expect(s.repair(next.Desired)).To(gomega.BeNil(), "it discards messages")
}

func TestTakingBackRecordsUnchangedFieldsOnlyWithoutAdoption(t *testing.T) {
	for name, test := range map[string]struct {
		policy    v1beta1.AdoptionPolicy
		ownership v1beta1.Ownership
		want      bool
	}{
		"created": {
			policy:    v1beta1.AdoptionNever,
			ownership: v1beta1.Ownership{UID: "old", Origin: v1beta1.OriginCreated},
			want:      true,
		},
		"adopted": {
			policy:    v1beta1.AdoptionNever,
			ownership: v1beta1.Ownership{UID: "old", Origin: v1beta1.OriginAdopted},
			want:      false,
		},
		"may adopt": {
			policy:    v1beta1.AdoptionAdopt,
			ownership: v1beta1.Ownership{UID: "old", Origin: v1beta1.OriginCreated},
			want:      false,
		},
	} {
		s := recreated(t, `{"description": "d"}`, `{"description": "d"}`, 1)
		s.AdoptionPolicy = test.policy
		s.Current.Config = s.Current.Config.OwnedBy(config.Marker{Ownership: test.ownership, Identity: s.Identity.String()})

		next, err := s.Next()
		if got := slices.Contains(next.Desired.Owner().Fields, "description"); err != nil || got != test.want {
			t.Errorf("%s: recorded %t, error %v", name, got, err)
		}
	}
}
