//go:build integration

package natscluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/cli-runtime/pkg/genericiooptions"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/falsealarm"
	"github.com/holdfast-dev/holdfast/test/support/ledgerproc"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// startOnThreeNodes starts a cluster whose servers the plugin can reach.
func startOnThreeNodes(tb testing.TB, controller controllerOptions, cluster *v1beta1.NatsCluster) *lab {
	tb.Helper()
	l := newLab(tb)
	nodeOf := func(pod string) string { return l.Namespace + "-" + pod }
	l.kubelet = kubelet.Start(tb, l.Env.Config, kubelet.Options{
		Namespace: l.Namespace, Servers: kubelet.ServersFromEnv(tb), NodeOf: nodeOf, Init: l.checkStore,
	})
	routes := http.NewServeMux()
	routes.HandleFunc(kubelet.PortForwardRoute, l.kubelet.ServePortForward)
	l.kubelet.AddNodes(routes, nodeOf("demo-0-0"), nodeOf("demo-1-0"), nodeOf("demo-2-0"))

	l.startController(controller)
	l.Add(cluster)
	l.untilSteady("demo")
	l.untilMeshed(trio...)
	return l
}

// startHabits starts clients that behave like real applications.
func (l *lab) startHabits(program string, flags ...string) *ledgerproc.Ledger {
	flags = append(flags, "--url", l.clientURL(trio...), "--streams=1", "--counters=0", "--rate=2",
		"--habits", fmt.Sprint("--seed=", tier.Seed()))
	return ledgerproc.Start(l.TB, program, flags...)
}

func (l *lab) newJudge() *falsealarm.Judge {
	kubeconfig := env.Kubeconfig(l.TB, l.Env.Config, l.Namespace)
	return &falsealarm.Judge{
		Client:  l.Client,
		Cluster: &v1beta1.NatsCluster{ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: "demo"}},
		Single:  regexp.MustCompile(`/ledger_single`),
		Logf:    l.Logf,
		Plugin: func(ctx context.Context, args ...string) []byte {
			var output strings.Builder
			streams := genericiooptions.IOStreams{In: io.MultiReader(), Out: &output, ErrOut: l.Output()}
			cli.Run(ctx, append(args, "--kubeconfig="+kubeconfig), streams)
			return []byte(output.String())
		},
	}
}

// The test injects no fault. Its output has the ledger's list of edits if it fails.
func TestLegalUseRaisesNoAlarm(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	program := ledgerproc.Build(t)

	cluster := withJetStream("demo", 3)
	cluster.Spec.MQTT = &v1beta1.Listener{}

	// Otherwise the MQTT streams get a replica for each route that resolves, which takes some seconds in a new cluster.
	cluster.Spec.ExtraConfig.Inline = &runtime.RawExtension{Raw: []byte(`{"mqtt": {"stream_replicas": 3}}`)}
	cluster.Spec.AutomaticRecovery.Enabled = true

	// The short resync makes the controller compare the replicas several times during a stream's rest.
	l := startOnThreeNodes(t,
		controllerOptions{scrubImage: "controller:1", automaticRecovery: true, resync: 5 * time.Second}, cluster)
	stopAndCheckConsumers := l.startLegalConsumers()
	judge := l.newJudge()
	judge.CountsEpisodes = true
	mqttURLs := strings.NewReplacer("nats://", "tcp://", ":4222", ":1883").Replace(l.clientURL(trio...))
	load := l.startHabits(program, "--fragile", fmt.Sprint("--all-kinds=", tier.Full()), "--mqtt", mqttURLs)

	pause := tier.Scale(3*time.Second, time.Second/2)
	watchUntil := func(what string, isDone func() bool) {
		l.Eventually(func() bool {
			alarms, err := judge.Check(t.Context(), false)
			l.Must(err)
			for _, alarm := range alarms {
				t.Errorf("false alarm at %s: %s", time.Now().Format(time.TimeOnly), alarm)
			}
			return isDone()
		}).WithTimeout(15*time.Minute).WithPolling(pause).Should(gomega.BeTrue(), what)
	}

	// Each stage ends with a verification, during which the edits go on.
	var editedAt time.Time
	for _, edits := range tier.Scale([]uint64{30}, []uint64{100, 200, 300, 400}) {
		watchUntil("the clients make their edits", func() bool { return load.Count("edits") >= edits })
		editedAt = time.Now()

		token := fmt.Sprint(edits)
		l.annotate(common.AnnotationVerify, token)
		watchUntil("the verification ends", func() bool { return hasVerified(token)(l.cluster("demo")) })
		members := l.cluster("demo").Status.Verification.Members
		for _, m := range members {
			t.Logf("after %d edits, %s is %s: %s", edits, m.Name, m.Result, m.Message)
		}
		l.Expect(members).To(gomega.HaveLen(len(trio)))
		l.Expect(members).To(gomega.HaveEach(gomega.HaveField("Result", gomega.Not(gomega.BeEmpty()))))
	}

	// A difference that the last of those edits has caused needs this long to be reported.
	watchUntil("the streams rest", func() bool { return time.Since(editedAt) > 45*time.Second })

	// The edits go on, and the condition is Unknown while one of them moves a stream.
	watchUntil("the replicas agree", func() bool {
		return condition(l.cluster("demo"), v1beta1.ConditionReplicasAgree).Status == metav1.ConditionTrue
	})

	if tier.Full() { // the short run has too few checks for a rate
		watchUntil("there are enough checks", func() bool { return judge.Samples >= falsealarm.SamplesPerObjection })
		if err := judge.CheckRate(); err != nil {
			t.Error(err)
		}
	}

	t.Logf("%d edits; the status or check-node objected %d times in %d checks",
		load.Count("edits"), judge.Objections, judge.Samples)
	stopAndCheckConsumers()
	load.ExpectIntact()
}
