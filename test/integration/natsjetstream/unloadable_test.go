//go:build integration

package natsjetstream

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

var fatalPairs = [][2]string{
	{"allowMsgSchedules: true", "sealed: true"},
	{"allowMsgCounter: true", "sealed: true"},
	{"subjectDeleteMarkerTTL: 1s", "sealed: true"},
	{"allowMsgCounter: true", "subjectDeleteMarkerTTL: 1s"},
}

func TestSettingsThatNATSCannotLoadAreRefusedAtApply(t *testing.T) {
	f := newFixture(t, 1)
	refused := gomega.MatchError(gomega.ContainSubstring("cannot be combined"))
	for i, pair := range fatalPairs {
		both := env.Decode(t, fmt.Appendf(nil, "{apiVersion: jetstream.nats.mikluko.io/v1beta1, kind: NatsStream, "+
			"metadata: {name: both, namespace: %s}, spec: {connectionRef: {name: demo}, %s, %s}, "+
			"status: {observedGeneration: 1}}", f.Namespace, pair[0], pair[1]))[0]
		f.Expect(f.Client.Create(t.Context(), both)).To(refused, "creation with %v", pair)

		first := f.create("Stream", fmt.Sprint("s", i), pair[0])
		patch, err := yaml.YAMLToJSON([]byte("spec: {" + pair[1] + "}"))
		f.Must(err)
		f.Expect(f.Client.Patch(t.Context(), first, client.RawPatch(types.MergePatchType, patch))).
			To(refused, "update with %v", pair)
	}
	f.create("Stream", "disabled", "sealed: true, allowMsgSchedules: false, subjectDeleteMarkerTTL: 0s")
}

func TestControllerDoesNotSealAStreamThatWouldNotLoad(t *testing.T) {
	f := start(t)
	f.ok(f.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "s", AllowMsgSchedules: true}))
	f.publish("s", 1)
	stream := f.createSynced("Stream", "s", "adoptionPolicy: Adopt")

	f.edit(stream, "allowMsgSchedules: null, sealed: true", "Terminal=True/Rejected", "both sealed and allowMsgSchedules")
	f.edit(stream, "sealed: null", "Ready=True")

	f.restartServer()
	f.expectMessages("s", 1)
}

// This pins the defects of nats-server that the rules for counters prevent.
func TestNATSDoesNotLoadACounterThatIsSealedOrHasMarkers(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t, 1)
	f.serve(1, nil)
	f.Expect(f.submit("Stream", "CREATE", "sealed", "allowMsgCounter: true")).To(gomega.BeEmpty())
	f.Expect(f.submit("Stream", "UPDATE", "sealed", "allowMsgCounter: true, sealed: true")).To(gomega.BeEmpty())
	f.Expect(f.submit("Stream", "CREATE", "marked", "allowMsgCounter: true, subjectDeleteMarkerTTL: 1s")).
		To(gomega.BeEmpty())

	f.restartServer()

	f.Expect(f.stream("sealed")).To(gomega.BeNil())
	f.Expect(f.stream("marked")).To(gomega.BeNil())
}
