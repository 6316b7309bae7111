//go:build integration

package crd

import (
	"fmt"
	"slices"
	"testing"

	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/test/integration/env"
)

// The four JetStream kinds share their columns and defaults.
func init() {
	unboundedMaps = append(unboundedMaps, ".spec.metadata")
	for plural, k := range map[string]struct{ column, deletion string }{
		"natsstreams":      {column: "Stream", deletion: "Retain"},
		"natsconsumers":    {column: "Consumer", deletion: "Delete"},
		"natskeyvalues":    {column: "Bucket", deletion: "Retain"},
		"natsobjectstores": {column: "Bucket", deletion: "Retain"},
	} {
		file := "jetstream.nats.mikluko.io_" + plural + ".yaml"
		kind := kinds[file]
		kind.fields = 35
		kind.columns = []string{
			k.column + " .status.name", `Ready .status.conditions[?(@.type=="Ready")].status`,
			`Synced .status.conditions[?(@.type=="Synced")].status`, `Reason .status.conditions[?(@.type=="Synced")].reason`,
			"Age .metadata.creationTimestamp",
		}
		if plural == "natsconsumers" {
			kind.columns = slices.Insert(kind.columns, len(kind.columns)-1,
				`Failing .status.conditions[?(@.type=="Failing")].status`)
		} else {
			kind.columns = slices.Insert(kind.columns, 1, "Replicas .status.server.replicaCount")
			kind.columns = slices.Insert(kind.columns, len(kind.columns)-1,
				"Messages .status.server.messages (wide)", "Size .status.server.bytes (wide)")
		}
		kinds[file] = kind
		defaults[file+" .spec.adoptionPolicy"] = "Never"
		defaults[file+" .spec.terminalPolicy"] = "Hold"
		defaults[file+" .spec.deletionPolicy"] = k.deletion
		defaults[file+" .status"] = map[string]any{"observedGeneration": float64(-1)}
	}
}

// Balancers and evacuations.
func init() {
	const (
		prefix  = "jetstream.nats.mikluko.io_"
		ready   = `.status.conditions[?(@.type=="Ready")]`
		holding = `.status.conditions[?(@.type=="Holding")]`
	)

	register := func(file string, columns ...string) {
		kind := kinds[file]
		kind.fields = 30
		kind.columns = append(columns, "Age .metadata.creationTimestamp")
		kinds[file] = kind
		defaults[file+" .status"] = map[string]any{"observedGeneration": float64(-1)}
	}

	for _, file := range []string{prefix + "natsbalancers.yaml", prefix + "natssystembalancers.yaml"} {
		register(file, "Cluster .status.cluster", "Ready "+ready+".status", "Holding "+holding+".status",
			"Reason "+holding+".reason")
		defaults[file+" .spec.interval"] = "1m"
		defaults[file+" .spec.moves"] = map[string]any{}
		defaults[file+" .spec.moves.leader"] = true
		defaults[file+" .spec.moves.placement"] = false
		embedded[file] = []string{".spec.pools[].selector."}
	}

	register(prefix+"natsclusterevacuations.yaml", "From .spec.from.cluster", "Ready "+ready+".status",
		"Reason "+ready+".reason", "Moved .status.moved", "Remaining .status.remaining",
		`QuorumAtRisk .status.conditions[?(@.type=="QuorumAtRisk")].status`)
}

func TestNATSJetStreamUpdateRules(t *testing.T) {
	const evacuation = "from: {cluster: a}, to: {serverTags: [b]}"
	type update struct{ kind, before, patch, wantErr string }

	updates := []update{
		{kind: "Stream", before: "", patch: "name: r0", wantErr: ""}, // the default of the first object
		{kind: "Stream", patch: "name: other", wantErr: "spec.name is immutable"},
		{kind: "Stream", before: "name: A", patch: "name: null", wantErr: "spec.name is immutable"},
		{kind: "Stream", patch: "connectionRef: {name: other}", wantErr: "connectionRef is immutable"},
		{kind: "Stream", patch: "connectionRef: {namespace: other}", wantErr: "connectionRef is immutable"},
		{
			kind:    "Stream",
			patch:   "storage: File, retention: Interest, allowMsgCounter: false, persistMode: Default",
			wantErr: "",
		},
		{
			kind:    "Stream",
			before:  "adoptionPolicy: Adopt",
			patch:   "storage: Memory",
			wantErr: "",
		}, // the controller fills it in
		{kind: "Stream", patch: "storage: Memory", wantErr: "storage is immutable"},
		{kind: "KeyValue", patch: "storage: Memory", wantErr: "storage is immutable"},
		{kind: "ObjectStore", patch: "storage: Memory", wantErr: "storage is immutable"},
		{kind: "Stream", patch: "mirror: {name: A}", wantErr: "mirror is immutable"},
		{kind: "KeyValue", patch: "mirror: {name: A}", wantErr: "mirror is immutable"},
		{kind: "Stream", patch: "retention: WorkQueue", wantErr: "to or from WorkQueue"},
		{kind: "Stream", patch: "allowMsgCounter: true", wantErr: "allowMsgCounter is immutable"},
		{kind: "Stream", patch: "persistMode: Async", wantErr: "persistMode is immutable"},
		{
			kind:    "Stream",
			patch:   `sources: [{name: o, filterSubject: "", subjectTransforms: [{source: o.a, destination: ""}]}]`,
			wantErr: "",
		},
		{
			kind:    "Stream",
			patch:   `maxAge: "", replicas: 0, placement: {cluster: ""}, republish: {source: "", destination: ""}`,
			wantErr: "",
		},
		{kind: "Stream", patch: `republish: {source: a, destination: ""}`, wantErr: "destination is required"},
		{
			kind:    "Consumer",
			before:  `stream: A, heartbeat: ""`,
			patch:   `deliverSubject: "", heartbeat: 0s, maxWaiting: 512`,
			wantErr: "",
		},
		{kind: "Stream", before: "storage: File", patch: "storage: Memory", wantErr: "storage is immutable"},
		{kind: "KeyValue", before: "storage: File", patch: "storage: Memory", wantErr: "storage is immutable"},
		{kind: "ObjectStore", before: "storage: File", patch: "storage: Memory", wantErr: "storage is immutable"},
		{kind: "Stream", before: "retention: Limits", patch: "retention: Interest", wantErr: ""},
		{kind: "Stream", before: "retention: Limits", patch: "retention: WorkQueue", wantErr: "to or from WorkQueue"},
		{kind: "Stream", before: "retention: WorkQueue", patch: "retention: Interest", wantErr: "to or from WorkQueue"},
		{kind: "Stream", before: "mirror: {name: A}", patch: "mirror: {filterSubject: a}", wantErr: "mirror is immutable"},
		{
			kind:    "Stream",
			before:  `mirror: {name: A, optStartTime: "2026-01-01T00:00:00.5Z"}`,
			patch:   "maxAge: 1h",
			wantErr: "",
		},
		{
			kind:    "Stream",
			before:  "allowMsgCounter: false",
			patch:   "allowMsgCounter: true",
			wantErr: "allowMsgCounter is immutable",
		},
		{kind: "Stream", before: "persistMode: Async", patch: "persistMode: Default", wantErr: "persistMode is immutable"},
		{kind: "Stream", patch: "maxAge: 7d", wantErr: "such as 168h for 7d"},
		{kind: "Stream", patch: "maxBytes: 8MB", wantErr: "such as 8Mi for 8MB"},
		{kind: "Stream", patch: "republish: {source: a}", wantErr: "destination is required"},
		{kind: "Consumer", before: "stream: A", patch: "stream: B", wantErr: "stream is immutable"},
		{kind: "Consumer", before: "stream: A", patch: "streamRef: {name: a}", wantErr: "exactly one"},
		{kind: "Consumer", before: "stream: A", patch: "connectionRef: null", wantErr: "connectionRef is required"},
		{
			kind:    "Consumer",
			before:  "stream: A",
			patch:   "stream: null, streamRef: {name: a}",
			wantErr: "cannot be added or removed",
		},
		{
			kind:    "Consumer",
			before:  "streamRef: {name: a}",
			patch:   "streamRef: {name: b}",
			wantErr: "streamRef is immutable",
		},
		{
			kind:    "Consumer",
			before:  "streamRef: {name: a}",
			patch:   "connectionRef: null",
			wantErr: "cannot be added or removed",
		},
		{kind: "Consumer", before: "stream: A, heartbeat: 60s", patch: "heartbeat: 1m0s", wantErr: ""},
		{kind: "Balancer", patch: "interval: 0s", wantErr: "interval must be positive"},
		{kind: "SystemBalancer", patch: "interval: 10s", wantErr: ""},
		{kind: "ClusterEvacuation", before: evacuation, patch: "dryRun: true", wantErr: ""},
		{kind: "ClusterEvacuation", before: evacuation, patch: "from: {cluster: c}", wantErr: "from is immutable"},
		{kind: "ClusterEvacuation", before: evacuation, patch: "to: {serverTags: [c]}", wantErr: "to is immutable"},
		{
			kind:    "ClusterEvacuation",
			before:  evacuation,
			patch:   "connectionRef: {name: other}",
			wantErr: "connectionRef is immutable",
		},
	}

	for _, field := range []string{"sealed", "denyDelete", "denyPurge", "allowMsgTTL", "allowMsgSchedules"} {
		updates = append(updates, update{kind: "Stream", before: field + ": false", patch: field + ": true", wantErr: ""},
			update{kind: "Stream", before: field + ": true", patch: field + ": false", wantErr: field + " cannot be disabled"})
	}

	for field, values := range map[string][2]string{
		"deliverPolicy": {"All", "New"}, "ackPolicy": {"All", "None"}, "replayPolicy": {"Instant", "Original"},
		"optStartSeq": {"1", "2"}, "optStartTime": {`"2026-01-01T00:00:00Z"`, `"2027-01-01T00:00:00Z"`},
		"heartbeat": {"1s", "2s"}, "flowControl": {"false", "true"}, "maxWaiting": {"1", "2"},
	} {
		before := "stream: A, " + field + ": " + values[0]
		patch := field + ": " + values[1]
		updates = append(updates, update{kind: "Consumer", before: before, patch: patch, wantErr: field + " is immutable"},
			update{kind: "Consumer", before: before, patch: patch + ", recreateOnImmutableChange: true", wantErr: ""},
			update{kind: "Consumer", before: "stream: A", patch: patch, wantErr: field + " is immutable"},
			update{kind: "Consumer", before: "stream: A", patch: patch + ", recreateOnImmutableChange: true", wantErr: ""})
	}

	e := start(t)
	ns := e.Namespace(t)
	for i, u := range updates {
		t.Run(u.kind+" "+u.patch, func(t *testing.T) {
			g := gomega.NewWithT(t)
			object := env.Decode(t, fmt.Appendf(nil, "apiVersion: jetstream.nats.mikluko.io/v1beta1\nkind: Nats%s\n"+
				"metadata: {namespace: %s, name: r%d}\nspec: {connectionRef: {name: c}, %s}", u.kind, ns, i, u.before))[0]
			g.Expect(e.Client.Create(t.Context(), object)).To(gomega.Succeed())
			patch, err := yaml.YAMLToJSON([]byte("spec: {" + u.patch + "}"))
			g.Expect(err).NotTo(gomega.HaveOccurred())
			expectValidation(t, e.Client.Patch(t.Context(), object, client.RawPatch(types.MergePatchType, patch)), u.wantErr)
		})
	}
}
