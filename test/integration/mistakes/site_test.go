//go:build integration

package mistakes

import (
	"context"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/backupenv"
	"github.com/holdfast-dev/holdfast/test/integration/env/garageenv"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/mistakes"
	"github.com/holdfast-dev/holdfast/test/support/process"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const (
	// patience covers the minute for which a missing Secret delays a restart, and that restart.
	patience = 150 * time.Second
	resync   = 5 * time.Second
)

// startSite starts the operators in a namespace of their own, and what a bare API server lacks.
func startSite(t *testing.T) mistakes.Site {
	t.Helper()
	f := env.NewFixture(t, patience)
	kubeconfig := env.Kubeconfig(t, f.Env.Config, mistakes.Platform)
	resolveServices(t, f.Client)
	startControllerManager(&f, kubeconfig)
	startNode(&f)
	startOperators(&f)

	plugin := func(ctx context.Context, args ...string) (int, string) {
		streams, _, out, _ := genericiooptions.NewTestIOStreams()
		code := cli.Run(ctx, append(args, "--kubeconfig="+kubeconfig), streams)
		return code, out.String()
	}
	return mistakes.Site{
		Client:     f.Client,
		Kubectl:    asset("kubectl"),
		Kubeconfig: kubeconfig,
		Plugin:     plugin,
		Dial:       (&net.Dialer{}).DialContext,
		Servers:    tier.Scale(1, 3),
		Patience:   patience,
		Resync:     resync,
	}
}

func asset(name string) string { return filepath.Join(os.Getenv("KUBEBUILDER_ASSETS"), name) }

func startControllerManager(f *env.Fixture, kubeconfig string) {
	var controllers process.Process
	f.Must(controllers.Start("kube-controller-manager", filepath.Join(f.TempDir(), "log"),
		asset("kube-controller-manager"), "--kubeconfig="+kubeconfig, "--leader-elect=false", "--secure-port=0",
		"--controllers=garbagecollector,namespace,serviceaccount", "--kube-api-qps=200", "--kube-api-burst=200"))
	f.Cleanup(func() { f.Must(controllers.Kill()) })
}

func startNode(f *env.Fixture) {
	const name = "node"
	servers := kubelet.ServersFromEnv(f.TB)
	maps.Copy(servers, kubelet.DefaultGarageFromEnv(f.TB))
	node := kubelet.Start(f.TB, f.Env.Config, kubelet.Options{
		Namespace: mistakes.Platform, Servers: servers, Job: garageenv.RunTask, NodeOf: func(string) string { return name },
	})

	routes := http.NewServeMux()
	routes.HandleFunc(kubelet.PortForwardRoute, node.ServePortForward)
	node.AddNodes(routes, name)
}

func startOperators(f *env.Fixture) {
	period := "--resync-period=" + resync.String()
	garageenv.Run(f, garageenv.NewProgram(f.TB, period))
	natsenv.Run(f, natsenv.NewCluster(f, period))
	natsenv.Run(f, natsenv.NewAuth(f, period))
	natsenv.Run(f, natsenv.NewJetStream(f, period))
	env.Run(f.TB, f.ChartUser("holdfast-backup", ""), backupenv.NewProgram(f.TB, resync), env.Hooks{})

	addDeployments(f, "holdfast-garage", "controller.image.repository=a")
	addDeployments(f, "holdfast-backup", "controller.image.repository=a,agent.image.repository=a")
	addDeployments(f, "holdfast-nats",
		"auth.enabled=true,cluster.image.repository=a,auth.image.repository=a,jetstream.image.repository=a")
}

// addDeployments creates a chart's Deployments, from which the plugin reads the operators' flags. They run no Pods.
func addDeployments(f *env.Fixture, chart, values string) {
	text, err := exec.CommandContext(f.Context(), os.Getenv("HOLDFAST_HELM"), "template", chart, "../../../charts/"+chart,
		"--namespace", f.Namespace, "--set", "crds.install=false,"+values).Output()
	f.Must(err)

	available := []byte(`{"status":{"replicas":1,"readyReplicas":1,"availableReplicas":1}}`)
	for _, object := range env.Decode(f.TB, text) {
		if object.GetKind() == "Deployment" {
			f.Must(f.Client.Create(f.Context(), object))
			f.Must(f.Client.Status().Patch(f.Context(), object, client.RawPatch(types.MergePatchType, available)))
		}
	}
}
