//go:build e2e && linux

package install

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

const (
	root         = "../../.."
	garageSample = "config/samples/garage-quickstart.yaml"
	samples      = "--filename=config/samples/quickstart.yaml," + garageSample
	identity     = "-o=custom-columns=:metadata.name,:metadata.uid,:metadata.deletionTimestamp"
)

// TestInstall follows the install guide with a private registry, and removes the operators again. Their images are not
// preloaded, so each Node has to pull them, also the one that runs only servers.
func TestInstall(t *testing.T) {
	tier.FullOnly(t)
	g := gomega.NewWithT(t)
	registry := startRegistry(t)
	registry.faults.private.Store(true)
	env := startClusterOf(t, "e2e-install", 2)
	garageImage := images.QuickGarage(env.Box)
	loadServers(t, env, garageImage)
	registry.serveInNodes(t, env.Cluster)

	page := framework.ReadPage(t, "install.md")
	values := filepath.Join(t.TempDir(), "values.yaml")
	placeholders := strings.NewReplacer("registry.example.com", registry.address, "values.yaml", values,
		"USER", publisher.Username, "PASSWORD", publisher.Password, "make deploy", "make deploy "+registry.login,
		garageSample, copyGarageSample(t, garageImage))
	follow := func(heading string) {
		for _, line := range page.Section(heading).Commands() {
			run(t, "bash", "-ec", placeholders.Replace(line))
		}
	}

	const build = "Build and install the operators"
	must.Succeed(t, os.WriteFile(values, []byte(page.Section(build).Blocks("yaml")[0]), 0o600))
	follow("Create the pull Secrets")
	run(t, "kubectl", "cordon", "node-1")
	follow(build)
	run(t, "kubectl", "uncordon", "node-1")
	follow("Check the installation")
	withoutOperators := run(t, "kubectl", "get", "pods", "--field-selector=spec.nodeName=node-1")
	g.Expect(withoutOperators).To(gomega.ContainSubstring("demo-"))
	expectStreamDelivers(t, env)
	expectBucketStores(t, env)

	run(t, "kubectl", "delete", "natsstream/orders", "--timeout=5m")
	run(t, "kubectl", "delete", "natsconnection/demo", "--timeout=5m")
	pvcs := run(t, "kubectl", "get", "pvc", identity)

	out, err := command(t, "make", "undeploy")
	g.Expect(err).To(gomega.HaveOccurred())
	g.Expect(out).To(gomega.ContainSubstring("GarageCluster default/garage"))
	g.Expect(out).To(gomega.ContainSubstring("NatsCluster default/demo"))

	run(t, "kubectl", "delete", samples, "--timeout=5m")
	run(t, "kubectl", "wait", "--for=delete", "pods,garagenodes", "--all", "--timeout=5m")
	run(t, "make", "undeploy")
	expectNoOperators(t)
	g.Expect(run(t, "kubectl", "get", "pvc", identity)).To(gomega.Equal(pvcs))

	// A leftover finalizer would block these deletions.
	run(t, "kubectl", "delete", "pvc,crd", "--all", "--timeout=2m")
	run(t, "kubectl", "delete", "namespace", "holdfast", "--timeout=2m")
}

// TestDeployWithoutARegistry imports the archive with containerd's own client, which "k3s ctr" also is.
func TestDeployWithoutARegistry(t *testing.T) {
	tier.FullOnly(t)
	g := gomega.NewWithT(t)
	startRegistry(t) // has only the base image, and the node cannot reach it
	env := startCluster(t, "e2e-import")

	out, err := command(t, "make", "deploy", "SYSTEM=nats")
	g.Expect(err).To(gomega.HaveOccurred())
	g.Expect(out).To(gomega.ContainSubstring("IMPORT='sudo ctr -n k8s.io images import -'"))
	expectNoOperators(t)

	ctr, err := env.Box.Program(t.Context(), "containerd", "ctr")
	must.Succeed(t, err)
	nodes, err := env.Cluster.Status(t.Context())
	must.Succeed(t, err)
	socket := filepath.Join("/proc", fmt.Sprint(nodes[0].PID), "root", "run/containerd/containerd.sock")

	run(t, "make", "deploy", "SYSTEM=nats", "IMPORT="+ctr+" --address "+socket+" -n k8s.io images import -")
	run(t, "kubectl", "rollout", "status", "deployments", "-n", framework.Namespace, "--timeout=1m")
	pods := run(t, "kubectl", "get", "pods", "-n", framework.Namespace, identity)

	// The same source gives the same tags, so the imported images still apply.
	run(t, "make", "deploy", "SYSTEM=nats", "IMPORT=skip")
	g.Expect(run(t, "kubectl", "get", "pods", "-n", framework.Namespace, identity)).To(gomega.Equal(pods))

	out, err = command(t, "make", "deploy", "SYSTEM=nats", "IMPORT=skip", "VERSION=0.0.0-"+rand.Text())
	g.Expect(err).To(gomega.HaveOccurred())
	g.Expect(out).To(gomega.ContainSubstring("the Nodes do not have these images"))
}

// startCluster starts a cluster with one node, and makes it the current kubeconfig context.
func startCluster(t *testing.T, name string) *framework.Env {
	t.Helper()
	return startClusterOf(t, name, 1)
}

// startClusterOf is like startCluster, for any number of nodes.
func startClusterOf(t *testing.T, name string, nodes int) *framework.Env {
	t.Helper()
	t.Cleanup(func() { must.Succeed(t, framework.Down(name)) })
	env, err := framework.Up(t.Context(), cluster.Config{Name: name, Nodes: nodes, Progress: t.Output()})
	must.Succeed(t, err)

	helm, err := env.Box.Program(t.Context(), "helm", "helm")
	must.Succeed(t, err)
	t.Setenv("KUBECONFIG", env.Cluster.Kubeconfig())
	t.Setenv("PATH", filepath.Dir(env.Cluster.Kubectl())+":"+filepath.Dir(helm)+":"+os.Getenv("PATH"))

	t.Cleanup(func() {
		if t.Failed() {
			_, _ = command(t, "kubectl", "get", "pods,events", "--all-namespaces")
		}
	})
	return env
}

// loadServers loads the images that a real cluster pulls from other projects.
func loadServers(t *testing.T, env *framework.Env, garageImage string) {
	t.Helper()
	natsImage := images.NATSServer(toolbox.Newest(toolbox.NATSServers))
	must.Succeed(t, env.LoadImages(t.Context(), natsImage, images.Exporter, garageImage))
}

// copyGarageSample returns the path of a copy of the Garage sample whose cluster runs the image.
func copyGarageSample(t *testing.T, image string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "garage.yaml")
	manifest := strings.Replace(readFile(t, root, garageSample), "\nspec:\n", "\nspec:\n  image: "+image+"\n", 1)
	must.Succeed(t, os.WriteFile(path, []byte(manifest), 0o600))
	return path
}

func awaitSamples(t *testing.T) {
	t.Helper()
	run(t, "kubectl", "wait", samples, "--for=condition=Ready", "--timeout=10m")
	run(t, "kubectl", "wait", "natscluster/demo", "--for=condition=Settled", "--timeout=10m")
}

func expectNoOperators(t *testing.T) {
	t.Helper()
	left := run(t, "kubectl", "get", "deployments,clusterroles,clusterrolebindings", "--all-namespaces", "-o=name",
		"--selector=app.kubernetes.io/part-of=holdfast")
	if left != "" {
		t.Fatalf("the cluster has objects of an operator:\n%s", left)
	}
}

// newCommand prepares a program to run in the repository root. It also works during cleanup.
func newCommand(t *testing.T, program string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(context.WithoutCancel(t.Context()), program, args...)
	cmd.Dir = root
	// Variables of an enclosing make, such as SYSTEM, must not reach the make under test. GOFLAGS does, so that the
	// images are built from the tests' cache.
	cmd.Env = append(cmd.Environ(), "MAKEFLAGS=", "SYSTEM=", "NAMESPACE=")
	return cmd
}

// command runs a program, and logs and returns its output.
func command(t *testing.T, program string, args ...string) (string, error) {
	t.Helper()
	cmd := newCommand(t, program, args...)

	start := time.Now()
	out, err := cmd.CombinedOutput()
	t.Logf("$ %s (%s)\n%s", strings.Join(cmd.Args, " "), time.Since(start).Round(time.Second), out)
	return string(out), err
}

func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := command(t, program, args...)
	must.Succeed(t, err)
	return out
}
