package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	nats "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// withLast edits the last object of a type.
func withLast[T client.Object](objects []client.Object, edit func(T)) []client.Object {
	var last T
	for _, object := range objects {
		if typed, ok := object.(T); ok {
			last = typed
		}
	}
	edit(last)
	return objects
}

// expectText checks that the report has each text, and none that starts with "!".
func expectText(t *testing.T, report Report, texts ...string) {
	t.Helper()
	var out strings.Builder
	report.Print(view.New(&out))
	got := strings.Join(strings.Fields(out.String()), " ")
	for _, text := range texts {
		if part, absent := strings.CutPrefix(text, "!"); strings.Contains(got, part) == absent {
			t.Errorf("want %q in:\n%s", text, out.String())
		}
	}
}

func expectStatus(t *testing.T, kind string, objects []client.Object, texts ...string) {
	t.Helper()
	report, err := Read(t.Context(), sessionWith(t, objects), kind+"/")
	if err != nil {
		t.Fatal(err)
	}
	expectText(t, report, texts...)
}

func settledNATS(t *testing.T, readyReason string, states ...string) []client.Object {
	t.Helper()
	return withLast(natsIn(t, "all are current", nil, "", states...), func(c *nats.NatsCluster) {
		c.Status.Conditions[0].Status = metav1.ConditionTrue
		c.Status.Conditions = append(c.Status.Conditions,
			conditionOf(nats.ConditionReady, metav1.ConditionUnknown, readyReason))
	})
}

func TestSummaryDoesNotContradictTheHealth(t *testing.T) {
	expectStatus(t, "nats", settledNATS(t, nats.ReasonQuorumUnavailable, down, down, down), "Unavailable", "!current")
	expectStatus(t, "nats", settledNATS(t, "Any", up, up, crashing), "Degraded 2 of 3 ready", "!current")
	expectStatus(t, "nats", settledNATS(t, "Any", up, up, up),
		"Healthy 3 of 3 ready; clients can read and write; all replicas are current")
}

func TestRemovedServerDoesNotDegradeTheCluster(t *testing.T) {
	removing := func(settled string) []client.Object {
		return natsIn(t, settled, during("Scaling", ""),
			"removals: [{name: demo-3, phase: Deleting}]", up, up, up)
	}
	expectStatus(t, "nats", removing("demo-3 does not answer"), "Changing 3 of 3 ready, 1 deleting", "!not answer")
	expectStatus(t, "nats", removing("demo-1, demo-3 do not answer"), "Degraded")
}

func TestOutdatedStatusDoesNotReassure(t *testing.T) {
	for want, edit := range map[string]func(*v1beta2.GarageCluster){
		"has stopped updating": func(c *v1beta2.GarageCluster) { c.Status.Waits[0].Deadline.Time = time.Unix(1, 0) },
		"has not processed":    func(c *v1beta2.GarageCluster) { c.Generation = 2 },
		"Warning Unused PVCs":  func(c *v1beta2.GarageCluster) { c.Status.Warnings = []string{"Unused PVCs"} },
	} {
		expectStatus(t, "garage", withLast(garageIn(during("Drain", ""), up), edit), want, "!No action is needed")
	}
}

func TestFlagsPrecedeTheCommandInAPod(t *testing.T) {
	closed := refused.Closed("why").With(wait.Do("Run", "kubectl", "exec", "a", "--", "ls"), wait.Do("Or", "ceph", "-s"))
	report, err := Read(t.Context(), sessionWith(t, garageIn(during("Drain", "", closed), up)), "garage/")
	if err != nil {
		t.Fatal(err)
	}
	report.AddFlags("--context", "my lab")
	expectText(t, report, "Run: kubectl exec a --context 'my lab' -- ls Or: ceph -s Help")
}

func TestEachCommandFollowsItsCauses(t *testing.T) {
	var damage []wait.Wait
	for stream, server := range map[string]string{"a": "demo-0", "b": "demo-1", "c": "demo-0"} {
		w := refused.Closed("stream " + stream + " is corrupt").With(wait.Do("Rebuild", "repair", server))
		damage = append(damage, wait.Operation{Name: "Damage", Step: "stream " + stream}.Waits(w)...)
	}
	slices.SortFunc(damage, func(a, b wait.Wait) int { return cmp.Compare(a.Cause, b.Cause) })

	expectStatus(t, "nats", natsIn(t, "", wait.Publish(nil, nil, time.Now(), damage, nil), "", up, up, up),
		"Action needed Damage Cause stream a is corrupt Cause stream c is corrupt Next Rebuild: repair demo-0 "+
			"Cause stream b is corrupt Next Rebuild: repair demo-1 Help")
}

func TestHeadingKeepsAStepThatNoCauseNames(t *testing.T) {
	for cause, want := range map[string]string{"osd.1 is full": "Replace", "osd.12 is full": "Replace: osd.1"} {
		if got := (Operation{Name: "Replace", Step: "osd.1", Causes: []string{cause}}).heading(); got != want {
			t.Errorf("%s: got %q, want %q", cause, got, want)
		}
	}
}

func TestAdviceDoesNotIgnoreAWarningOrAStoppedOperator(t *testing.T) {
	copying := wait.Gate{Name: "Copied", Patience: wait.Measured}.Closed("copying").
		Measuring(wait.Measure{Item: "stream a", Position: "sequence 1"})
	objects := garageIn(during(wait.Health, "", copying), up)
	expectStatus(t, "garage", objects, "No action is needed while this advances")
	warn := func(c *v1beta2.GarageCluster) { c.Status.Warnings = []string{"Almost full"} }
	expectStatus(t, "garage", withLast(objects, warn), "continues by itself", "!No action")

	objects = garageIn(during("Recovery", "garage-1", patient.Closed("stopping")), up, down)
	expectStatus(t, "garage", objects, "The recovery continues by itself")
	abandon := func(c *v1beta2.GarageCluster) { c.Status.Waits[0].Deadline.Time = time.Unix(1, 0) }
	expectStatus(t, "garage", withLast(objects, abandon), "has stopped updating", "!continues")
}

func TestGracePeriodDoesNotHideAnotherFailure(t *testing.T) {
	grace := autorecovery.GateGracePeriod.Closed("its Node is gone").Until(time.Now().Add(time.Hour))
	waits := during(autorecovery.Operation, "garage-1", grace)
	expectStatus(t, "garage", garageIn(waits, up, down, up), "Automatic recovery continues by itself")
	expectStatus(t, "garage", garageIn(waits, up, down, crashing), "why garage-2 is not ready", "!continues")

	blocker := during(autorecovery.Operation, "garage-1", autorecovery.GateMemberDown.Closed("it is still connected"))
	expectStatus(t, "garage", garageIn(append(waits, blocker...), up, down, up), "continues only if", "!by itself")
}

func TestRestartAtTheStartOfADrainIsPlanned(t *testing.T) {
	draining := func(nodesUp int32, age time.Duration) []client.Object {
		objects := garageIn(during("Drain", ""), up, up, down)
		return withLast(objects, func(c *v1beta2.GarageCluster) {
			c.Status.StorageDrain.GarageNodeName = "garage-2"
			c.Status.StorageDrain.Step = "RemovingRole"
			c.Status.StorageDrain.StartedAt = new(metav1.NewTime(time.Now().Add(-age)))
			c.Status.Health.StorageNodes = new(int32(3))
			c.Status.Health.StorageNodesOK = &nodesUp
		})
	}

	expectStatus(t, "garage", draining(2, 0), "Changing 2 of 2 ready, 1 draining")
	expectStatus(t, "garage", draining(1, 0), "Degraded")
	expectStatus(t, "garage", draining(2, wait.Startup), "Degraded")
}

func TestNewPodThatCannotBecomeReadyIsNotJoining(t *testing.T) {
	crash := fmt.Sprintf("{terminated: {exitCode: 1, finishedAt: %q}}", time.Now().Format(time.RFC3339))
	for podStatus, want := range map[string]string{
		"": "Changing",
		"conditions: [{type: PodScheduled, status: 'False', reason: Unschedulable}]": "Degraded",
		"containerStatuses: [{state: {waiting: {reason: ErrImagePull}}}]":            "Degraded",
		"containerStatuses: [{state: " + crash + "}]":                                "Degraded",
		"initContainerStatuses: [{state: {running: {}}, lastState: " + crash + "}]":  "Degraded",
		"phase: Failed": "Degraded",
	} {
		edit := func(pod *corev1.Pod) {
			pod.CreationTimestamp.Time = time.Now().Add(-time.Minute)
			if err := yaml.UnmarshalStrict([]byte(podStatus), &pod.Status); err != nil {
				t.Fatal(err)
			}
		}

		servers := natsIn(t, "demo-3 does not answer", during("Scaling", ""), "", up, up, up, starting)
		expectStatus(t, "nats", withLast(servers, edit), want)

		nodes := garageIn(during("Scaling", ""), up, starting)
		expectStatus(t, "garage", withLast(nodes, edit), want)
	}
}

func TestNamedClusterShowsItsOwnResources(t *testing.T) {
	objects := withLast(settledNATS(t, "Any", up), func(c *nats.NatsCluster) {
		c.Spec.Auth = &nats.Auth{TrustRef: natsv1beta1.ObjectReference{Name: "trust"}}
		c.Spec.LeafRemotes = []nats.LeafRemote{{LocalAccountTrustRef: natsv1beta1.ObjectReference{Name: "leaf"}}}
	})
	objects = append(objects, garageIn(nil, up)...)
	const (
		ready  = "status: {conditions: [{type: Ready, status: 'True'}]}"
		signed = "conditions: [{type: Ready, status: 'True'}, {type: Distributed, status: 'False', message: No push.}]"
		sent   = "distribution: {servers: 1}, waits: [{cause: No push}], " + signed
	)

	for name, fields := range map[string]string{
		"NatsConnection demo/own":      "spec: {servers: ['nats://demo.demo.svc:4222']}, " + ready,
		"NatsConnection admin/shared":  "spec: {servers: ['demo-0-0.demo-headless.demo.svc:4222']}, " + ready,
		"NatsConnection demo/far":      "spec: {servers: ['nats://demo.far.svc']}, " + ready,
		"NatsStream demo/fine":         "spec: {connectionRef: {name: own}}, " + ready,
		"NatsStream demo/lost":         "spec: {connectionRef: {name: own}}",
		"NatsStream demo/foreign":      "spec: {connectionRef: {name: far}}",
		"NatsKeyValue demo/kv":         "spec: {connectionRef: {name: shared, namespace: admin}}",
		"NatsConsumer demo/reader":     "spec: {streamRef: {name: lost}}",
		"NatsOperatorTrust demo/trust": "spec: {operatorRef: {name: main}}",
		"NatsAccount demo/never":       "spec: {operatorRef: {name: main}}, status: {" + signed + "}",
		"NatsAccount demo/behind":      "spec: {operatorRef: {name: main}}, status: {" + sent + "}",
		"NatsAccount demo/leaf":        "spec: {operatorRef: {name: main}}, status: {" + signed + "}",
		"NatsAccountTrust demo/leaf":   "spec: {accountRef: {name: leaf}}, status: {jwt: x}",
		"NatsAccount demo/edge":        "spec: {operatorRef: {name: main}}, status: {" + signed + "}",
		"NatsAccountTrust far/edge":    "spec: {accountRef: {name: edge, namespace: demo}}, status: {jwt: x}",
		"NatsAccountTrust far/never":   "spec: {accountRef: {name: never}}, status: {jwt: x}",
		"NatsAccountTrust far/refused": "spec: {accountRef: {name: never, namespace: demo}}",
		"NatsAccountTrust demo/edge":   "spec: {accountRef: {name: never}}, status: {jwt: x}", // no cluster refers to it
		"NatsCluster far/edge":         "spec: {auth: {accountTrustRefs: [{name: edge}, {name: never}, {name: refused}]}}",
		"NatsSystemAccount demo/sys":   "spec: {operatorRef: {name: main}}, status: {" + signed + "}",
		"NatsUser demo/admin":          "spec: {accountRef: {kind: NatsSystemAccount, name: sys}}",
		"GarageBucket demo/photos":     "spec: {clusterRef: {name: garage}}",
		"GarageKey demo/app":           "spec: {clusterRef: {name: garage}}",
		"GarageKey demo/remote":        "spec: {clusterRef: {name: garage, namespace: far}}",
		"GarageBucket demo/full": `spec: {clusterRef: {name: garage}}, status: {conditions: [{type: Ready, status: "True"},
			{type: QuotaAvailable, status: "False", message: No room.}]}`,
		"GarageBucket demo/parts": `spec: {clusterRef: {name: garage}},
			status: {conditions: [{type: Ready, status: "True"}], incompleteUploadBytes: 4096}`,
		"GarageBucket demo/own": `spec: {clusterRef: {name: garage}},
			status: {conditions: [{type: Ready, status: "True"}], incompleteUploadBytes: 4096, lifecycleRules: [{id: app}]}`,
		"GarageBucket demo/tidy": `spec: {clusterRef: {name: garage},
			lifecycle: {rules: [{id: uploads, abortIncompleteMultipartUploadDays: 1}]}},
			status: {conditions: [{type: Ready, status: "True"}], incompleteUploadBytes: 4096}`,
	} {
		objects = append(objects, objectWith(t, name, fields))
	}

	s := sessionWith(t, objects)
	for ref, texts := range map[string][]string{
		"nats/demo": {
			"NatsStream 1/2", "NatsAccount 3/4",
			"Not ready NatsConsumer demo/reader; NatsKeyValue demo/kv; NatsStream demo/lost; NatsUser demo/admin:",
			"Not ready NatsAccount demo/never: The account is signed, but was never distributed to a server. No push.",
			"Warning NatsAccount demo/behind: No push",
			"!NatsConnection",
			"not known to use this cluster: NatsAccount shop, NatsStream foreign.", "!Garage",
		},
		"garage/garage": {
			"Not ready GarageBucket demo/photos; GarageKey demo/app:", "GarageKey 0/1", "!Nats",
			"Warning GarageBucket demo/full: No room.",
			"Warning GarageBucket demo/parts: Unfinished multipart uploads use 4", "!demo/tidy", "so check there for",
		},
	} {
		report, err := Read(t.Context(), s, ref)
		if err := cmp.Or(err, report.AddProblems(t.Context(), s)); err != nil {
			t.Fatal(err)
		}
		expectText(t, report, texts...)
	}
}

// objectWith returns the object "KIND NAMESPACE/NAME" with the fields.
func objectWith(t *testing.T, id, fields string) client.Object {
	t.Helper()
	kind, key, _ := strings.Cut(id, " ")
	namespace, name, _ := strings.Cut(key, "/")
	object := &unstructured.Unstructured{}
	kinds := kube.Kinds()
	if err := yaml.Unmarshal([]byte("{"+fields+"}"), &object.Object); err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(kinds, func(k schema.GroupVersionKind) bool { return k.Kind == kind })
	object.SetGroupVersionKind(kinds[i])
	object.SetNamespace(namespace)
	object.SetName(name)
	return object
}

func TestStatusStatesWhatAPowerCutCanLose(t *testing.T) {
	objects := withLast(settledNATS(t, "Any", up), func(c *nats.NatsCluster) {
		c.Spec.JetStream = &nats.JetStream{SyncInterval: "2m", VolumeClaimTemplate: &nats.VolumeClaimTemplate{}}
	})
	s := sessionWith(t, append(objects, objectWith(t, "NatsStream demo/fast",
		"spec: {persistMode: Async}, status: {conditions: [{type: Ready, status: 'True'}]}")))
	report, err := Read(t.Context(), s, "nats/")
	if err := cmp.Or(err, report.AddResources(t.Context(), s)); err != nil {
		t.Fatal(err)
	}

	expectText(t, report, "acknowledged in the last 2m", "Warning NatsStream demo/fast: With persistMode Async")
}
