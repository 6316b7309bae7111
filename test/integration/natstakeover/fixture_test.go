//go:build integration

package natstakeover

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	source "github.com/holdfast-dev/holdfast/internal/cli/takeover/natschart"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	clustercontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/natschart"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestMain(m *testing.M) { env.Parallel(m, 5) }

const (
	timeout = 4 * time.Minute
	chart   = "../../support/natschart"
	// The release's name is not that of its objects, so the Pods' labels change.
	release, name = "bus", "bus-nats"
	// firstMove is the index of the step that moves the first server.
	firstMove = 4
)

type fixture struct {
	env.Fixture
	kubelet      *kubelet.Kubelet
	kubeconfig   string
	chart        string
	flags        []string
	servers      int
	stopOperator func()
	// broken keeps the operator's Pods from starting.
	broken atomic.Bool
	// streams have the same number of messages, of which the consumer of each has acknowledged all but one.
	streams  []string
	messages uint64
}

// install starts the operator and a release. It has a replicated stream, and an unreplicated one for each server.
func install(t *testing.T, servers int) *fixture {
	t.Helper()
	return installFrom(t, servers, func(*fixture) {})
}

// installFrom is like install, and lets prepare change the chart and the flags.
func installFrom(t *testing.T, servers int, prepare func(*fixture)) *fixture {
	t.Helper()
	return installOn(t, nil /* nodeOf */, servers, prepare)
}

// installOn is like installFrom, with kubelet.Options.NodeOf.
func installOn(t *testing.T, nodeOf func(pod string) string, servers int, prepare func(*fixture)) *fixture {
	t.Helper()
	tier.FullOnly(t)
	t.Parallel()

	f := &fixture{Fixture: env.NewFixture(t, timeout), servers: servers, chart: chart}
	f.Patch(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: f.Namespace}}, // the chart's Pods run as root
		`{"metadata":{"labels":{"pod-security.kubernetes.io/enforce":"baseline"}}}`)
	f.kubeconfig = env.Kubeconfig(t, f.Env.Config, f.Namespace)

	f.kubelet = kubelet.Start(t, f.Env.Config, kubelet.Options{
		Namespace: f.Namespace, Servers: kubelet.ServersFromEnv(t), Volumes: true, NodeOf: nodeOf,
		Init: func(container corev1.Container, root string) error {
			if f.broken.Load() {
				return errors.New("broken")
			}
			return storecheck.Check(t.Context(), root, container.Args[1])
		},
	})

	f.flags = append(natschart.Open(t).Flags, "--set",
		fmt.Sprintf("config.cluster.enabled=%t,config.jetstream.memoryStore.enabled=true", servers > 1))
	prepare(f)
	f.mustHelm(append([]string{"install", release, f.chart}, f.flags...)...)

	f.startOperator()
	f.awaitUnblocked()

	f.createStream(jetstream.StreamConfig{Name: "ALL", Replicas: servers})
	for i := range servers {
		f.createStream(jetstream.StreamConfig{Name: fmt.Sprint("ONE", i)})
	}
	f.publish()
	f.awaitUnblocked()
	return f
}

func (f *fixture) startOperator() {
	labels := map[string]string{"app.kubernetes.io/part-of": "holdfast", "app.kubernetes.io/name": clustercontroller.Owner}
	deployment := &appsv1.Deployment{}
	deployment.Namespace = f.Namespace
	deployment.Name = "operator"
	deployment.Labels = labels
	deployment.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
	deployment.Spec.Template.Labels = labels
	deployment.Spec.Template.Spec.Containers = []corev1.Container{
		{Name: "controller", Image: "operator", Args: []string{"--store-check-image=operator"}},
	}
	f.Must(f.Client.Create(f.Context(), deployment)) // the plugin looks for it, and it runs no Pod
	f.Must(f.Client.Status().Patch(f.Context(), deployment, client.RawPatch(types.MergePatchType,
		[]byte(`{"status":{"replicas":1,"readyReplicas":1,"availableReplicas":1}}`))))

	operator := natsenv.NewCluster(&f.Fixture,
		"--store-check-image=operator", "--exporter-repository=exporter", "--exporter-tag=1")
	operator.Clusters.Monitor = monitor()
	f.stopOperator = natsenv.Run(&f.Fixture, operator, f.Namespace)
}

func monitor() monitorapi.Client {
	return monitorapi.Client{HTTP: &http.Client{Transport: &http.Transport{}}}
}

func (f *fixture) helm(args ...string) (string, error) {
	output, err := exec.CommandContext(f.Context(), os.Getenv("HOLDFAST_HELM"),
		append(args, "--kubeconfig", f.kubeconfig, "--namespace", f.Namespace)...).CombinedOutput()
	return string(output), err
}

func (f *fixture) mustHelm(args ...string) string {
	f.Helper()
	output, err := f.helm(args...)
	f.Expect(err).NotTo(gomega.HaveOccurred(), output)
	return output
}

// connect connects to a ready Pod that the client Service selects.
func (f *fixture) connect() (_ jetstream.JetStream, closeConnection func()) {
	f.Helper()
	var list corev1.PodList
	selector := client.MatchingLabels(env.Get(f, name, &corev1.Service{}).Spec.Selector)
	f.Must(f.Client.List(f.Context(), &list, client.InNamespace(f.Namespace), selector))
	var urls []string
	for _, pod := range list.Items {
		if pods.Ready(&pod) {
			urls = append(urls, "nats://"+pod.Status.PodIP+":4222")
		}
	}

	f.Expect(urls).To(gomega.HaveLen(f.servers))

	connection, err := nats.Connect(strings.Join(urls, ","))
	f.Must(err)
	js, err := jetstream.New(connection, jetstream.WithDefaultTimeout(time.Minute))
	f.Must(err)
	return js, connection.Close
}

func (f *fixture) createStream(config jetstream.StreamConfig) {
	f.Helper()
	js, done := f.connect()
	defer done()
	stream, err := js.CreateStream(f.Context(), config)
	f.Must(err)
	_, err = stream.CreateConsumer(f.Context(), jetstream.ConsumerConfig{Durable: "reader"})
	f.Must(err)
	_, err = js.Publish(f.Context(), config.Name, nil)
	f.Must(err)
	f.streams = append(f.streams, config.Name)
	f.messages = 1
}

// publish adds a message to each stream and reads the one before, which checks both the stream and the consumer.
func (f *fixture) publish() {
	f.Helper()
	js, done := f.connect()
	defer done()
	for _, stream := range f.streams {
		ack, err := js.Publish(f.Context(), stream, nil, jetstream.WithRetryAttempts(40))
		f.Must(err)
		f.Expect(ack.Sequence).To(gomega.Equal(f.messages+1), stream)

		consumer, err := js.Consumer(f.Context(), stream, "reader")
		f.Must(err)
		message, err := consumer.Next()
		f.Must(err)

		read, err := message.Metadata()
		f.Must(err)
		f.Expect(read.Sequence.Stream).To(gomega.Equal(f.messages), stream)

		f.Must(message.DoubleAck(f.Context()))
	}

	f.messages++
}

// plan starts a new command. With a victim, that command crashes at one of its writes.
func (f *fixture) plan(victim *crashinject.Victim) takeover.Plan {
	f.Helper()
	config := rest.CopyConfig(f.Env.Config)
	if victim != nil {
		config.Wrap(victim.Through)
	}
	session, err := kube.New(config, f.Namespace)
	f.Must(err)
	session.OperatorNamespace = f.Namespace
	plan, err := source.Source{Session: session, Monitor: monitor(), Release: release}.Plan(f.Context())
	f.Must(err)
	return plan
}

func (f *fixture) awaitUnblocked() (plan takeover.Plan) {
	f.Helper()
	f.Eventually(func() []string {
		plan = f.plan(nil)
		return plan.Blockers
	}).
		WithTimeout(time.Minute).Should(gomega.BeEmpty())
	return plan
}

// runFor returns the error of the steps. It tells the victim, if any, which step is running.
func (f *fixture) runFor(limit time.Duration, steps []takeover.Step, victim *crashinject.Victim) error {
	ctx, cancel := context.WithTimeout(f.Context(), limit)
	defer cancel()
	return takeover.Run(ctx, steps, 250*time.Millisecond, func(label, text string) {
		if label == "Waiting" {
			f.Log(label, text)
		} else if victim != nil {
			victim.Begin(text)
		}
	})
}

func (f *fixture) run(steps []takeover.Step) {
	f.Helper()
	f.Must(f.runFor(timeout, steps, nil))
}

func atEachWrite(endings ...crashinject.Ending) *crashinject.Injector {
	return crashinject.New(crashinject.Options{Ends: func(call crashinject.Call, _ string) []crashinject.Ending {
		if call.Effect() {
			return endings
		}
		return nil
	}})
}

// crashAtEachWrite repeats a command until it does not crash, and returns the number of crashes.
func (f *fixture) crashAtEachWrite(steps func(takeover.Plan) []takeover.Step) (crashes int) {
	injector := atEachWrite(crashinject.Before, crashinject.After)
	for ; crashes < 200; crashes++ {
		victim := injector.Victim()
		err := f.runFor(timeout, steps(f.plan(victim)), victim)
		crash, crashed := victim.Ended()
		if !crashed {
			f.Must(err)
			return crashes
		}
		f.Log("crash:", crash)
	}

	f.Fatal("the command never finishes")
	return crashes
}

// state returns everything that a rollback must restore.
func (f *fixture) state() map[string]any {
	state := map[string]any{"manifest": f.mustHelm("get", "manifest", release)}
	for _, kind := range []string{
		"Pod.v1.", "PersistentVolumeClaim.v1.", "PersistentVolume.v1.", "Service.v1.", "Secret.v1.", "ConfigMap.v1.",
		"StatefulSet.v1.apps", "PodDisruptionBudget.v1.policy", "NetworkPolicy.v1.networking.k8s.io",
		"NatsCluster.v1beta1.cluster.nats.mikluko.io",
	} {
		parsed, _ := schema.ParseKindArg(kind)
		all, err := kube.List(f.Context(), f.Client, *parsed, client.InNamespace(f.Namespace))
		f.Must(err)
		for _, object := range all {
			spec, _ := object.Object["spec"].(map[string]any)
			if claim, isVolume := spec["claimRef"].(map[string]any); isVolume {
				if claim["namespace"] != f.Namespace {
					continue
				}
				spec["claimRef"] = claim["uid"]
			}

			if object.GetKind() == "Pod" {
				spec = nil // a restarted Pod has a new name for its token volume
			}
			state[kind+"/"+object.GetName()] = []any{
				object.GetLabels(), object.GetAnnotations(), spec, len(object.GetOwnerReferences()),
			}
		}
	}
	return state
}

func (f *fixture) expectState(want map[string]any) {
	f.Helper()
	f.Eventually(func() string { return cmp.Diff(want, f.state()) }).WithTimeout(time.Minute).Should(gomega.BeEmpty())
}

// expectStarts checks how often servers have started, and that no two were ever down at once.
func (f *fixture) expectStarts(want int) {
	f.Helper()
	history := f.kubelet.History()
	first := slices.IndexFunc(history, func(e kubelet.Event) bool { return e.Kind == kubelet.Stopping })
	down := 0
	starts := 0

	for _, event := range history[first:] {
		if event.Kind == kubelet.Stopping {
			down++
		}
		if event.Kind == kubelet.Ready {
			down--
		}

		if event.Kind == kubelet.Started {
			starts++
		}
		f.Expect(down).To(gomega.BeNumerically("<=", 1), "%v", event)
	}

	f.Expect(starts).To(gomega.Equal(want))
}
