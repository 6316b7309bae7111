//go:build integration

package garagetakeover

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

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
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/helmchart"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/sim/fastclock"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

func TestMain(m *testing.M) { env.Parallel(m, 4) }

const (
	timeout   = 2 * time.Minute
	chart     = "../../support/garagechart"
	rpcSecret = "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"
	// The release's name is not that of its objects, so the Pods' labels change.
	release, name    = "s3", "s3-garage"
	oldPod, newPod   = "s3-garage-0", "s3-garage-storage-0-0"
	cannotBeImported = "cannot be imported"
)

type fixture struct {
	env.Fixture
	kubelet                 *kubelet.Kubelet
	kubeconfig              string
	program, values, nodeID string
}

// install starts the operator and a release whose only node has a layout and a bucket.
func install(t *testing.T) *fixture {
	t.Helper()
	t.Parallel()

	f := &fixture{Fixture: env.NewFixture(t, timeout)}
	f.kubeconfig = env.Kubeconfig(t, f.Env.Config, f.Namespace)
	realgarage.NeedsTestBuild(t) // the fast clock matches its delays

	program, err := realgarage.Default()
	f.Must(err)
	servers := kubelet.DefaultGarageFromEnv(t)
	maps.DeleteFunc(servers, func(_, path string) bool { return path != program.Path })
	_, tag, _ := strings.Cut(slices.Max(slices.Collect(maps.Keys(servers))), ":")
	f.program = program.Path
	f.kubelet = kubelet.Start(t, f.Env.Config, kubelet.Options{
		Namespace: f.Namespace, Servers: servers, Job: garageenv.RunTask,
	})
	f.values = "deployment.replicaCount=1,garage.replicationFactor=1,service.s3.api.port=80,image.tag=" + tag
	f.mustHelm("install", release, chart, "--set", f.values)

	f.startOperator()
	f.Eventually(func() bool {
		var pod corev1.Pod
		err := f.Client.Get(f.Context(), f.Key(oldPod), &pod)
		return err == nil && pods.Ready(&pod)
	}).Should(gomega.BeTrue())
	f.Eventually(func() error {
		_, err := f.garage(oldPod, "status")
		return err
	}).Should(gomega.Succeed())

	f.nodeID = f.idOf(oldPod)
	f.mustGarage(oldPod, "layout", "assign", "-z", "dc1", "-c", "5G", f.nodeID)
	f.mustGarage(oldPod, "layout", "apply", "--version", "1")
	f.mustGarage(oldPod, "bucket", "create", "photos")
	f.awaitUnblocked()
	return f
}

func (f *fixture) startOperator() {
	labels := map[string]string{"app.kubernetes.io/part-of": "holdfast", "app.kubernetes.io/name": garagecontroller.Owner}
	deployment := &appsv1.Deployment{}
	deployment.Namespace = f.Namespace
	deployment.Name = "operator"
	deployment.Labels = labels
	deployment.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
	deployment.Spec.Template.Labels = labels
	deployment.Spec.Template.Spec.Containers = []corev1.Container{{Name: "operator", Image: "operator"}}
	f.Must(f.Client.Create(f.Context(), deployment)) // the plugin looks for it, and it runs no Pod
	f.Must(f.Client.Status().Patch(f.Context(), deployment, client.RawPatch(types.MergePatchType,
		[]byte(`{"status":{"replicas":1,"readyReplicas":1,"availableReplicas":1}}`))))
	operator := garageenv.NewProgram(f.TB, "--default-garage-image=never/used:v2.99.0", "--operator-image=a")
	operator.Clusters.Clock = fastclock.Clock{}
	garageenv.Run(&f.Fixture, operator, f.Namespace)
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

func (f *fixture) idOf(pod string) string {
	dir := "/data/metadata"
	if pod == oldPod {
		dir = "/mnt/meta"
	}
	key, _ := os.ReadFile(filepath.Join(f.kubelet.Dir(pod, dir), "node_key.pub")) // the command then fails
	return hex.EncodeToString(key)
}

// cli stands in for the exec subresource, which the simulated kubelet does not serve.
func (f *fixture) cli(ctx context.Context, pod *corev1.Pod, stdin string, args ...string) ([]byte, error) {
	if f.kubelet.Addr(pod.Name) == "" {
		return nil, errors.New("the Pod is not running")
	}
	command := exec.CommandContext(ctx, f.program, args...)
	command.Env = []string{"GARAGE_RPC_HOST=" + f.idOf(pod.Name) + "@" + f.kubelet.Addr(pod.Name) + ":3901"}
	command.Stdin = strings.NewReader(stdin)
	if stdin == "" {
		command.Env = append(command.Env, "GARAGE_RPC_SECRET="+rpcSecret)
	}
	output, err := command.Output()
	if failure, is := errors.AsType[*exec.ExitError](err); is {
		err = fmt.Errorf("%w: %s", err, failure.Stderr)
	}
	return output, err
}

func (f *fixture) garage(pod string, args ...string) (string, error) {
	output, err := f.cli(f.Context(), &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: pod}}, "", args...)
	return string(output), err
}

func (f *fixture) mustGarage(pod string, args ...string) string {
	f.Helper()
	output, err := f.garage(pod, args...)
	f.Must(err)
	return output
}

// plan starts a new command. With a victim, that command crashes at one of its writes.
func (f *fixture) plan(victim *crashinject.Victim) takeover.Plan {
	f.Helper()
	config := rest.CopyConfig(f.Env.Config)
	cli := f.cli
	if victim != nil {
		config.Wrap(victim.Through)
		cli = func(ctx context.Context, pod *corev1.Pod, stdin string, args ...string) (output []byte, err error) {
			verb := "GET"
			if strings.HasSuffix(args[1], "AdminToken") {
				verb = "EXEC"
			}
			err = victim.Do(verb, args[1], func() error {
				output, err = f.cli(ctx, pod, stdin, args...)
				return err
			})
			return output, err
		}
	}

	session, err := kube.New(config, f.Namespace)
	f.Must(err)
	session.OperatorNamespace = f.Namespace
	plan, err := helmchart.Source{Session: session, CLI: cli, Release: release}.Plan(f.Context())
	f.Must(err)
	return plan
}

func (f *fixture) awaitUnblocked() {
	f.Helper()
	f.Eventually(func() []string { return f.plan(nil).Blockers }).Should(gomega.BeEmpty())
}

// run returns the error of the steps. It tells the victim, if any, which step is running.
func (f *fixture) run(steps []takeover.Step, victim *crashinject.Victim) error {
	ctx, cancel := context.WithTimeout(f.Context(), timeout)
	defer cancel()
	return takeover.Run(ctx, steps, 100*time.Millisecond, func(label, text string) {
		if label == "Waiting" {
			f.Log(label, text)
		} else if victim != nil {
			victim.Begin(text)
		}
	})
}

func reversible(steps []takeover.Step) []takeover.Step {
	return steps[:slices.IndexFunc(steps, func(step takeover.Step) bool { return step.Final })]
}

func atEachWrite(endings ...crashinject.Ending) *crashinject.Injector {
	return crashinject.New(crashinject.Options{Ends: func(call crashinject.Call, _ string) []crashinject.Ending {
		if call.Effect() {
			return endings
		}
		return nil
	}})
}

// state returns everything that a rollback must restore.
func (f *fixture) state() map[string]any {
	state := map[string]any{
		"manifest": f.mustHelm("get", "manifest", release), "pod": env.Get(f, oldPod, &corev1.Pod{}).UID,
		"tokens": f.mustGarage(oldPod, "json-api", "ListAdminTokens"), "layout": f.mustGarage(oldPod, "layout", "show"),
	}

	for _, kind := range []string{
		"Pod.v1.", "PersistentVolumeClaim.v1.", "Service.v1.", "Secret.v1.", "StatefulSet.v1.apps",
		"Ingress.v1.networking.k8s.io",
	} {
		parsed, _ := schema.ParseKindArg(kind)
		all, err := kube.List(f.Context(), f.Client, *parsed, client.InNamespace(f.Namespace))
		f.Must(err)
		for _, object := range all {
			state[kind+"/"+object.GetName()] = []any{
				object.GetLabels(), object.GetAnnotations(), object.Object["spec"], len(object.GetOwnerReferences()),
			}
		}
	}
	return state
}
