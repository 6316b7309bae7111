//go:build e2e && linux

package install

import (
	"context"
	"flag"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"

	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// The locations and versions that the install guide and the GitOps samples name.
const (
	documentedRegistry   = "ghcr.io/holdfast-dev"
	documentedRepository = "https://github.com/holdfast-dev/holdfast"
	documentedVersion    = "0.1.0"
	documentedUpgrade    = "0.2.0"
)

var (
	platforms = flag.String("platforms", "linux/"+runtime.GOARCH, "platforms of the rehearsal's images")

	changelogVersion = regexp.MustCompile(`(?m)^## (\d+\.\d+\.\d+)`)
)

// A rehearsal has published two versions: a release candidate, and the newest version of the changelog.
type rehearsal struct {
	registry testRegistry
	// repository stands in for GitHub, and serves the files of each release from dir.
	repository string
	dir        string
	candidate  string
	final      string
}

// TestReleaseRehearsal runs the release workflow's make target for two versions. With each method of the install guide,
// it then installs the first on a new cluster, runs the quickstarts, upgrades and uninstalls. To cross-compile, pass
// -platforms=linux/amd64,linux/arm64.
func TestReleaseRehearsal(t *testing.T) {
	tier.FullOnly(t)
	r := newRehearsal(t)

	// The candidate's first attempt ends between two charts.
	r.registry.refuse(http.MethodPut, "/charts/holdfast-nats/manifests/")
	failed, _ := command(t, "make", r.release(r.candidate)...)
	gomega.NewWithT(t).Expect(failed).To(gomega.MatchRegexp("(?s)Pushed oci.*helm push"))
	r.registry.refuse("", "")
	run(t, "make", r.release(r.candidate)...)
	run(t, "make", r.release(r.final)...)

	t.Run("artifacts", r.expectArtifacts)
	t.Run("helm", func(t *testing.T) { r.expectLifecycle(t, "helm", "Install with Helm") })
	t.Run("kubectl", func(t *testing.T) { r.expectLifecycle(t, "kubectl", "Install with kubectl") })
}

// TestRepeatedReleaseOverwritesNothing needs no cluster.
func TestRepeatedReleaseOverwritesNothing(t *testing.T) {
	tier.FullOnly(t)
	g := gomega.NewWithT(t)
	r := newRehearsal(t)
	release := func(args ...string) (string, error) {
		return command(t, "make", slices.Concat(r.release(r.candidate), []string{"SYSTEM=rook"}, args)...)
	}
	files := func() []string {
		return []string{
			readFile(t, r.assets(), "OCI-DIGESTS"), readFile(t, r.assets(), "rook-install.yaml"),
			readFile(t, r.assets(), "holdfast-rook-"+r.candidate+".tgz"),
			run(t, "sh", "-c", `tar -tzf "$0"/sbom.tgz | sort`, r.assets()),
		}
	}
	g.Expect(release()).To(gomega.ContainSubstring("Pushed oci://"))
	first := files()
	writes := r.registry.faults.writes.Load()

	must.Succeed(t, os.RemoveAll(filepath.Dir(r.assets())))
	g.Expect(release()).To(gomega.ContainSubstring("Kept oci://"))
	g.Expect(files()).To(gomega.Equal(first))

	const otherImage = "REPO_URL=https://example.com/fork" // it is in a label
	out, err := release(otherImage)
	g.Expect(err).To(gomega.HaveOccurred())
	g.Expect(out).To(gomega.MatchRegexp("already published.*IMAGE-DIGESTS"))

	r.registry.refuse(http.MethodGet, "/charts/")
	out, err = release(otherImage)
	g.Expect(err).To(gomega.HaveOccurred())
	g.Expect(out).To(gomega.ContainSubstring("cannot tell whether"))

	g.Expect(r.registry.faults.writes.Load()).To(gomega.Equal(writes))
}

func newRehearsal(t *testing.T) rehearsal {
	t.Helper()
	dir := t.TempDir()
	final := changelogVersion.FindStringSubmatch(readFile(t, root, "CHANGELOG.md"))[1]

	downloads := http.NewServeMux()
	downloads.HandleFunc("GET /releases/download/{tag}/{file}", func(w http.ResponseWriter, request *http.Request) {
		http.ServeFile(w, request, filepath.Join(dir, request.PathValue("tag"), "release", request.PathValue("file")))
	})

	return rehearsal{
		registry:   startRegistry(t),
		repository: startTLSServer(t, downloads).URL,
		dir:        dir,
		candidate:  final + "-rc.1",
		final:      final,
	}
}

// release returns the arguments of make that publish a version.
func (r rehearsal) release(version string) []string {
	return []string{
		"release", "VERSION=v" + version, "REGISTRY=" + r.registry.address, "REPO_URL=" + r.repository, r.registry.login,
		"PLATFORMS=" + *platforms, "PLUGIN_PLATFORMS=linux/" + runtime.GOARCH, "DIST=" + filepath.Join(r.dir, "v"+version),
	}
}

// localize makes a document refer to the rehearsal's releases.
func (r rehearsal) localize(document string) string {
	return strings.NewReplacer(
		documentedRegistry, r.registry.address, documentedRepository, r.repository,
		documentedVersion, r.candidate, documentedUpgrade, r.final,
	).Replace(document)
}

// followGuide runs the first block of commands in a section of the install guide that starts with the program.
func (r rehearsal) followGuide(t *testing.T, heading, program string) {
	t.Helper()
	for _, block := range framework.ReadPage(t, "install.md").Section(heading).Blocks("console") {
		if strings.HasPrefix(block, program+" ") {
			run(t, "bash", "-e", "-c", r.localize(block))
			return
		}
	}
	t.Fatalf("the section %q of the install guide has no commands for %s", heading, program)
}

func (r rehearsal) expectLifecycle(t *testing.T, program, installSection string) {
	t.Helper()
	g := gomega.NewWithT(t)
	env := startCluster(t, "e2e-rehearsal")
	newest := images.GarageServer(toolbox.Newest(toolbox.GarageServers))
	loadServers(t, env, newest)
	// The toolbox cannot build the chart's default, which is not published as a crate.
	standIn, err := images.Retag(t.Context(), env.Box, t.TempDir(), newest, "v2.6.0")
	must.Succeed(t, err)
	must.Succeed(t, env.Cluster.LoadImage(t.Context(), standIn))
	installLocalPath(t, env)
	r.registry.serveInNodes(t, env.Cluster)

	r.followGuide(t, installSection, program)
	awaitOperators(t, r.candidate)
	run(t, "kubectl", "apply", samples, "--filename=config/samples/quickstart-stream.yaml")
	awaitSamples(t)
	run(t, "kubectl", "wait", "natsstream/orders", "--for=condition=Ready", "--timeout=5m")

	servers := func() string {
		objects := run(t, "kubectl", "get", "natsclusters,garageclusters,garagenodes,pvc,secrets", identity)
		pods := run(t, "kubectl", "get", "pods", "--selector="+appsv1.StatefulSetPodNameLabel,
			identity+",:status.containerStatuses[*].containerID")
		return objects + pods
	}
	before := servers()

	r.followGuide(t, "Upgrade", program)
	awaitOperators(t, r.final)

	// These edits need no restart. Once they are reconciled, so is every difference between the versions.
	run(t, "kubectl", "patch", "natscluster/demo", "--type=merge", "--patch=spec: {rollout: {paused: false}}")
	run(t, "kubectl", "patch", "garagecluster/garage", "--type=merge",
		"--patch=spec: {layoutManagement: {minNodesHealthy: 3}}")
	awaitSamples(t)
	run(t, "kubectl", "wait", "natscluster/demo", "--for=condition=Progressing=False", "--timeout=5m")
	g.Expect(servers()).To(gomega.Equal(before), "the upgrade changed the clusters")

	r.followGuide(t, "Uninstall", program)
	expectNoOperators(t)
	g.Expect(servers()).To(gomega.Equal(before), "the uninstall changed the clusters")
}

// awaitOperators waits until the operators are available, and no Pod of another version remains.
func awaitOperators(t *testing.T, version string) {
	t.Helper()
	run(t, "kubectl", "rollout", "status", "deployments", "-n", framework.Namespace, "--timeout=10m")

	hasVersion := regexp.MustCompile(`^(\S+:` + regexp.QuoteMeta(version) + `(@\S+)? ?)+$`)
	must.Succeed(t, framework.Until(t.Context(), time.Minute, "version "+version, func(context.Context) (bool, string) {
		running := run(t, "kubectl", "get", "pods", "-n", framework.Namespace,
			"-o=jsonpath={.items[*].spec.containers[*].image}")
		return hasVersion.MatchString(running), running
	}))
}

func readFile(t *testing.T, elements ...string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(elements...))
	must.Succeed(t, err)
	return string(content)
}
