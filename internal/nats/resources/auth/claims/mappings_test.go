package claims

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
)

func TestDestinationsAgreeWithTheServer(t *testing.T) {
	for _, source := range []string{"a", "a.*", "a.*.*", "a.>", "a.*.>"} {
		for token := range strings.SplitSeq("b|*|>||b c|$1|$2|$KV|{{wildcard(1)}}|{{ Wildcard( 2 ) }}|{{wildcard()}}|"+
			"{{wildcard(1,2)}}|{{partition(3)}}|{{partition(3, 1,2)}}|{{partition(9999999999,1)}}|{{random(3)}}|"+
			"{{split(1,-)}}|{{split(1)}}|{{splitFromLeft(2,3)}}|{{slicefromright(1,3)}}|{{left(1,2)}}|{{right(1)}}|"+
			"{{other(1)}}", "|") {
			if source == "a" && token == "{{partition(3, 1,2)}}" {
				continue // the server ignores the positions
			}
			for _, to := range []string{"x." + token, token + ".>"} {
				ours := checkDestination(source, to)
				theirs := server.ValidateMapping(source, to)
				if (ours == nil) != (theirs == nil) {
					t.Errorf("%s to %s: got %v, and the server %v", source, to, ours, theirs)
				}
			}
		}
	}
}

func TestMappings(t *testing.T) {
	const to = "source: a.*, destinations: "
	for text, want := range map[string]string{
		to + "[{subject: b, weight: 60}, {subject: c, weight: 40}, {subject: d, cluster: east}]": "<nil>",
		to + "[{subject: b, weight: 1}, {subject: c}]":                                           "more than 100",
		to + "[{subject: '{{random(2)}}'}, {subject: '{{ random(2) }}', cluster: east}]":         "twice",
		to + "[{subject: '{{left(1,-1)}}'}]":                                                     "valid function",
		to + "[{subject: $0}]":                                                                   "source lacks",
		"source: a.*}, {source: a.b":                                                             "overlaps",
		"source: '*.created'}, {source: $JS.hub.API.>":                                           "<nil>",
		"source: '*.API.>'":                                                                      "divert",
		"source: a.$5.*":                                                                         "only in a destination",
		"source: '*.>'":                                                                          "divert",
		"source: $JS.API.INFO":                                                                   "divert",
	} {
		var specs []natsv1beta1.SubjectMapping
		if err := yaml.UnmarshalStrict([]byte("[{"+text+"}]"), &specs); err != nil {
			t.Fatal(err)
		}
		if _, err := Mappings(specs); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}

// The guide to accounts gives a reason for each claim that a full spec leaves at its default.
func TestUnsupportedClaims(t *testing.T) {
	var spec v1beta1.NatsAccountSpec
	if err := yaml.UnmarshalStrict([]byte(`{mappings: [{source: a, destinations: [{subject: b}]}],
		exports: [{name: a, type: Service, subject: a, access: Private}],
		limits: {connections: 1, leafNodes: 1, subscriptions: 1, payload: 1, jetstream: {maxBytesRequired: true}}}`),
		&spec); err != nil {
		t.Fatal(err)
	}

	full, err := Account("a", spec, keys.Set{Identity: keys.Key{Public: "A"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	const elsewhere = "Imports SigningKeys Revocations " // and Authorization, Type and Version
	empty := jwt.NewAccountClaims("A")

	for want, pair := range map[string][2]any{
		elsewhere + "DefaultPermissions Authorization Trace ClusterTraffic Description InfoURL Type Version": {
			full.Account, empty.Account,
		},
		"Data Imports Exports WildcardExports DisallowBearer": {full.Limits, empty.Limits},
		"Revocations ResponseThreshold Latency AccountTokenPosition Advertise AllowTrace Description InfoURL": {
			*full.Exports[0], jwt.Export{},
		},
	} {
		var unset []string
		for _, field := range reflect.VisibleFields(reflect.TypeOf(pair[0])) {
			value := func(i int) string { return fmt.Sprint(reflect.ValueOf(pair[i]).FieldByIndex(field.Index)) }
			if !field.Anonymous && value(0) == value(1) {
				unset = append(unset, field.Name)
			}
		}

		if got := strings.Join(unset, " "); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
