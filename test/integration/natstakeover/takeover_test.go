//go:build integration

package natstakeover

import (
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestTakeoverResumesAtEachWrite(t *testing.T) {
	f := install(t, 3)
	service := env.Get(f, name, &corev1.Service{})
	volume := env.Get(f, name+"-js-"+name+"-1", &corev1.PersistentVolumeClaim{}).Spec.VolumeName

	crashes := f.crashAtEachWrite(func(plan takeover.Plan) []takeover.Step {
		f.Expect(plan.Blockers).To(gomega.BeEmpty())
		return plan.Steps
	})
	f.Expect(crashes).To(gomega.BeNumerically(">=", 70))
	f.expectStarts(6)
	f.publish()

	done := f.plan(nil)
	f.Expect(done.NoReturn).NotTo(gomega.BeEmpty())
	f.Expect(done.Manifests).To(gomega.ConsistOf(gomega.HaveField("Kind", v1beta1.KindNatsCluster)))
	before := f.state()
	f.run(done.Steps)
	f.expectState(before)

	output, err := f.helm(append([]string{"upgrade", release, chart}, f.flags...)...)
	f.Expect(err).To(gomega.HaveOccurred())
	f.Expect(output).To(gomega.ContainSubstring("cannot be imported"))
	f.mustHelm("uninstall", release)

	var pv corev1.PersistentVolume
	f.Must(f.Client.Get(f.Context(), client.ObjectKey{Name: volume}, &pv))
	f.Expect(pv.Spec.ClaimRef.Name).To(gomega.Equal("data-" + name + "-1-0"))
	f.Expect(pv.Spec.PersistentVolumeReclaimPolicy).To(gomega.Equal(corev1.PersistentVolumeReclaimDelete))
	f.AwaitGone("PersistentVolumeClaim", name+"-js-"+name+"-1")
	f.Expect(env.Get(f, name, &corev1.Service{}).Spec.ClusterIP).To(gomega.Equal(service.Spec.ClusterIP))
	f.Expect(*env.Get(f, name, &appsv1.StatefulSet{}).Spec.Replicas).To(gomega.BeZero())

	f.publish()
}

// Messages are published after each move, so a chart's server that missed the operator's files would lose them.
func TestRollbackAfterEachServer(t *testing.T) {
	f := install(t, 3)
	before := f.state()
	for moved := 1; moved <= 3; moved++ {
		f.run(f.awaitUnblocked().Steps[:firstMove+moved])
		f.publish()

		if moved == 2 {
			crashes := f.crashAtEachWrite(func(plan takeover.Plan) []takeover.Step { return plan.Back })
			f.Expect(crashes).To(gomega.BeNumerically(">=", 60))
		} else {
			f.run(f.plan(nil).Back)
		}

		f.expectState(before)
		f.awaitUnblocked()

		f.publish()
	}

	f.expectStarts(2 * (1 + 2 + 3))
	f.mustHelm(append([]string{"upgrade", release, chart, "--set", "container.env.A=b"}, f.flags...)...)
}

func TestRollbackAfterEachWrite(t *testing.T) {
	f := install(t, 3)
	before := f.state()
	injector := atEachWrite(crashinject.After)
	crashes := 0

	for ; crashes < 100; crashes++ {
		f.awaitUnblocked()
		victim := injector.Victim()
		err := f.runFor(timeout, f.plan(victim).Steps[:firstMove+1], victim)
		crash, crashed := victim.Ended()
		if !crashed {
			f.Must(err)
			break
		}
		f.Log("crash:", crash)

		f.run(f.plan(nil).Back)
		f.expectState(before)
	}

	f.Expect(crashes).To(gomega.BeNumerically(">=", 18))
	f.publish()
}

// The takeover stops at a server that does not start. The rollback then needs neither that server, nor the operator,
// nor the chart's PVC, and also follows a helm uninstall.
func TestRollbackOfABrokenServer(t *testing.T) {
	f := install(t, 3)
	f.run(f.plan(nil).Steps[:firstMove+1])
	f.publish()

	f.broken.Store(true)
	f.Eventually(func() error { return f.runFor(5*time.Second, f.plan(nil).Steps, nil) }).
		Should(gomega.MatchError(gomega.ContainSubstring("Pod " + name + "-1-0 is not ready")))
	f.Expect(env.Get(f, name+"-0", &corev1.Pod{}).DeletionTimestamp).To(gomega.BeNil())

	f.stopOperator()
	f.mustHelm("uninstall", release)
	f.Delete("PersistentVolumeClaim", name+"-js-"+name+"-2")
	f.run(f.plan(nil).Back)
	f.Eventually(func() []string { return f.plan(nil).Blockers }).
		ShouldNot(gomega.ContainElement(gomega.ContainSubstring("not healthy")))
	f.publish()
}

func TestNoServerMovesWhileAnotherIsDown(t *testing.T) {
	f := install(t, 3)
	steps := f.plan(nil).Steps
	f.run(steps[:firstMove])

	thaw := f.kubelet.Halt(name + "-0") // its Pod stays ready
	err := f.runFor(20*time.Second, steps, nil)
	_, isWaiting := errors.AsType[*takeover.WaitingError](err)
	f.Expect(isWaiting).To(gomega.BeTrue(), "%v", err)
	f.Expect(*env.Get(f, name, &appsv1.StatefulSet{}).Spec.Replicas).To(gomega.BeEquivalentTo(3))
	thaw()

	t.Log("A rollback that has moved one server back can be abandoned.")
	f.run(steps[:firstMove+2])
	back := f.plan(nil).Back
	f.run(back[:1])
	f.Eventually(func() bool {
		_ = back[1].Run(f.Context())
		return f.Exists("Pod", name+"-1")
	}).Should(gomega.BeTrue())

	f.run(f.awaitUnblocked().Steps)
	f.publish()
}

func TestStandaloneRelease(t *testing.T) {
	f := install(t, 1)
	f.Patch(env.Get(f, name+"-js-"+name+"-0", &corev1.PersistentVolumeClaim{}),
		`{"metadata":{"annotations":{"`+localvolume.AnnotationSelectedNode+`":"deleted-node"}}}`)
	before := f.state()
	f.run(f.plan(nil).Steps[:firstMove+1])
	f.publish()
	f.run(f.plan(nil).Back)
	f.expectState(before)
	f.publish()

	f.run(f.awaitUnblocked().Steps)
	f.publish()
	f.Expect(f.kubelet.Dir(name+"-0-0", "/data/jetstream/jetstream/$G/streams/ALL")).To(gomega.BeADirectory())

	// kubectl apply removes only the fields that this record has.
	cluster := env.Get(f, name, &v1beta1.NatsCluster{})
	f.Expect(cluster.Annotations[corev1.LastAppliedConfigAnnotation]).To(gomega.ContainSubstring(`"maxFileStore"`))
	f.Expect(cluster.Spec.JetStream.SyncInterval).To(gomega.BeEmpty(), "flushing is on")

	t.Log("Automatic recovery can still locate a volume whose driver has its own topology key")
	pvc := env.Get(f, "data-"+name+"-0-0", &corev1.PersistentVolumeClaim{})
	f.Patch(env.Get(f, pvc.Spec.VolumeName, &corev1.PersistentVolume{}), `{"spec":{"nodeAffinity":{"required":{
		"nodeSelectorTerms":[{"matchExpressions":[
			{"key":"topology.topolvm.io/node","operator":"In","values":["deleted-node"]}]}]}}}}`)
	location, _ := localvolume.Locate(t.Context(), f.Client, pvc).Get()
	f.Expect(location.NodeGone).To(gomega.BeTrue())
}

func TestEveryBlockerIsNamedAndNothingChanges(t *testing.T) {
	f := install(t, 3)
	f.createStream(jetstream.StreamConfig{Name: "CACHE", Storage: jetstream.MemoryStorage})
	f.Expect(f.awaitUnblocked().Notes).To(gomega.ContainElement(gomega.MatchRegexp("discards .*CACHE")))

	f.Add(&corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: "outside"}, Spec: corev1.ServiceSpec{
		Selector: map[string]string{"app.kubernetes.io/instance": release}, Ports: []corev1.ServicePort{{Port: 4222}},
	}})
	for label, value := range map[string]string{appsv1.StatefulSetPodNameLabel: name + "-2", appsv1.PodIndexLabel: "0"} {
		f.Add(&corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: "only-" + value}, Spec: corev1.ServiceSpec{
			Selector: map[string]string{label: value}, Ports: []corev1.ServicePort{{Port: 4222}},
		}})
	}

	egress := networkingv1.NetworkPolicyEgressRule{
		Ports: []networkingv1.NetworkPolicyPort{{Port: new(intstr.FromString("nats"))}},
		To: []networkingv1.NetworkPolicyPeer{{NamespaceSelector: &metav1.LabelSelector{
			MatchLabels: map[string]string{corev1.LabelMetadataName: f.Namespace},
		}}},
	}

	f.In(f.Env.Namespace(t)).Add(&networkingv1.NetworkPolicy{
		ObjectMeta: metav1.ObjectMeta{Name: "clients"},
		Spec:       networkingv1.NetworkPolicySpec{Egress: []networkingv1.NetworkPolicyEgressRule{egress}},
	})
	f.Patch(env.Get(f, name, &appsv1.StatefulSet{}),
		`{"spec":{"persistentVolumeClaimRetentionPolicy":{"whenScaled":"Delete"}}}`)
	f.Patch(env.Get(f, "operator", &appsv1.Deployment{}), `{"metadata":{"labels":{"app.kubernetes.io/part-of":null}}}`)
	f.kubelet.MarkUnschedulable(name + "-1")

	f.Delete("Pod", name+"-1")
	f.Eventually(func() string { return strings.Join(f.plan(nil).Blockers, "\n") }).
		Should(gomega.ContainSubstring("Pod " + name + "-1 is not scheduled"))

	before := f.state()
	blockers := strings.Join(f.plan(nil).Blockers, "\n")
	for _, want := range []string{
		"Service outside selects", "Service only-0 selects", "Service only-" + name + "-2 selects", "/clients depends on",
		"would delete its PVCs", "No Holdfast NATS operator",
	} {
		f.Expect(blockers).To(gomega.ContainSubstring(want))
	}

	f.expectState(before)
}

// KEDA's scaler asks each address that a server announces for its name, to find the leader of a consumer.
func TestScalerFindsEveryServerAfterTheTakeover(t *testing.T) {
	tier.FullOnly(t)
	f := install(t, 3)
	describe := func(host string) (varz struct {
		Name string   `json:"server_name"`
		URLs []string `json:"connect_urls"`
	}) {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+host+":8222/varz", nil)
		f.Must(err)
		response, err := http.DefaultClient.Do(request)
		f.Must(err)
		defer func() { _ = response.Body.Close() }()
		f.Must(json.NewDecoder(response.Body).Decode(&varz))
		return varz
	}

	f.run(f.plan(nil).Steps)

	f.Eventually(func() (names []string) {
		for _, url := range describe(f.kubelet.Addr(name + "-2-0")).URLs {
			host, _, _ := net.SplitHostPort(url)
			names = append(names, describe(host).Name)
		}
		return names
	}).Should(gomega.ConsistOf(name+"-0", name+"-1", name+"-2"))
}
