package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// A server is a version of nats-server or Garage, and the tool that provides it.
type server struct{ version, tool string }

// servers are the server builds that integration tests run, oldest first.
type servers struct {
	nats, garage []server
	// testGarage selects the test build of Garage, which is compiled with Rust.
	testGarage bool
	// natsTools selects the nats command, cert-manager and older NATS servers, which only the full tier needs.
	natsTools bool
	// natsPython selects a Python with nats-py, which the full tier uses as an application.
	natsPython bool
	// rclone selects stock rclone, with which the full tier restores a backup, and SeaweedFS and MinIO.
	rclone bool
	// traefik selects the ingress controller through which the full tier reaches Garage.
	traefik bool
	// s3Clients selects the programs that use the Secret of a sample in the full tier.
	s3Clients bool
}

// selectServers returns the servers of a test run. By default, it avoids compiling Garage if a prebuilt one exists.
func (r *repo) selectServers(o testOptions) servers {
	s := servers{
		nats:   natsServers(toolbox.NATSServers),
		garage: []server{{version: toolbox.PrebuiltGarage, tool: toolbox.GarageServer(toolbox.PrebuiltGarage)}},
	}
	if o.full || o.compileGarage || !r.box.Prebuilt() {
		s = sourceServers(o.full, o.system)
	}
	if o.isQuick() {
		s.nats = natsServers([]string{toolbox.Newest(toolbox.NATSServers)})
	}
	return s
}

// sourceServers returns every server version for a full run of Garage. Otherwise the only Garage is the test build of
// the newest version, so that Garage is compiled once.
func sourceServers(full bool, system string) servers {
	needs := func(users ...string) bool { return full && (system == "" || slices.Contains(users, system)) }
	s := servers{nats: natsServers(toolbox.NATSServers), natsTools: needs("nats", "backup", sharedSystem)}
	s.testGarage = true
	s.natsPython = needs("nats")
	s.rclone = needs("backup")
	s.traefik = needs("garage")
	s.s3Clients = needs("garage", sharedSystem)
	for _, version := range toolbox.GarageServers {
		s.garage = append(s.garage, server{version, toolbox.GarageServer(version)})
	}
	if !needs("garage") {
		s.garage = []server{{version: toolbox.Newest(toolbox.GarageServers), tool: toolbox.GarageShortDelay}}
	}
	return s
}

func natsServers(versions []string) (all []server) {
	for _, version := range versions {
		all = append(all, server{version, toolbox.NATSServer(version)})
	}
	return all
}

// checkIntegration returns an error, with the remedy, if this host cannot run the integration tests.
func (r *repo) checkIntegration(ctx context.Context, s servers) error {
	if runtime.GOOS != "linux" {
		return errors.New("integration tests need Linux; run `make test-unit` on this system")
	}
	tools := []string{toolbox.Kubernetes}
	if s.testGarage {
		tools = append(tools, toolbox.GarageShortDelay)
	}
	for _, garage := range s.garage {
		tools = append(tools, garage.tool)
	}
	return errors.Join(r.box.Check(ctx, tools...), checkUserNamespaces(ctx))
}

// checkUserNamespaces verifies that the stand-in kubelet can chroot its servers without root.
func checkUserNamespaces(ctx context.Context) error {
	if os.Geteuid() == 0 {
		return nil
	}
	out, err := exec.CommandContext(ctx, "unshare", "--map-root-user", "true").CombinedOutput()
	if err == nil || errors.Is(err, exec.ErrNotFound) {
		return nil
	}
	return fmt.Errorf("integration tests need unprivileged user namespaces (%s); enable them with\n"+
		"  sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0   # Ubuntu\n"+
		"  sudo sysctl user.max_user_namespaces=15000                   # others", strings.TrimSpace(string(out)))
}

// integrationEnv prepares the programs that integration tests start, and returns the variables that locate them.
func (r *repo) integrationEnv(ctx context.Context, s servers) ([]string, error) {
	last := len(s.nats) - 1
	newest, err := r.box.NATSVersion(ctx, s.nats[last].version)
	if err != nil {
		return nil, err
	}
	s.nats = slices.Concat(s.nats[:last], natsServers([]string{newest}))

	program := func(tool, name string) (path string) {
		if err == nil {
			path, err = r.box.Program(ctx, tool, name)
		}
		return path
	}

	list := func(all []server, name string) string {
		var entries []string
		for _, one := range all {
			entries = append(entries, one.version+"="+program(one.tool, name))
		}
		return strings.Join(entries, ",")
	}

	var testGarage string
	if s.testGarage {
		testGarage = program(toolbox.GarageShortDelay, "garage")
	}

	env := []string{
		"HOLDFAST_NATS_SERVERS=" + list(s.nats, "nats-server"),
		"HOLDFAST_NATS_SERVER=" + program(s.nats[last].tool, "nats-server"),
		"HOLDFAST_GARAGE_SERVERS=" + list(s.garage, "garage"),
		"HOLDFAST_GARAGE_SHORT_DELAY=" + testGarage,
	}

	if r.box.Prebuilt() {
		env = append(env, "HOLDFAST_GARAGE_PREBUILT="+program(toolbox.GarageServer(toolbox.PrebuiltGarage), "garage"))
	}
	if s.natsTools {
		env = append(env, "HOLDFAST_NATS_CLI="+program("natscli", "nats"),
			"HOLDFAST_OLDER_NATS_SERVERS="+list(natsServers(toolbox.OlderNATSServers), "nats-server"),
			"HOLDFAST_CERT_MANAGER="+program("cert-manager", "cert-manager"))
	}
	if s.natsPython {
		env = append(env, "HOLDFAST_NATS_PYTHON="+program("nats-py", "python"))
	}
	if s.rclone {
		env = append(env, "HOLDFAST_RCLONE="+program("rclone", "rclone"), "HOLDFAST_SEAWEEDFS="+program("seaweedfs", "weed"),
			"HOLDFAST_MINIO="+program("minio", "minio"))
	}

	if s.s3Clients {
		// The AWS CLI comes with a Python of its own, which must not hide the one that has boto3.
		programs := []string{
			program("boto3", "python"), program("awscli", "aws"), program("rclone", "rclone"), program("restic", "restic"),
		}
		env = append(env, "HOLDFAST_S3_CLIENTS="+strings.Join(programs, ","))
	}
	if s.traefik {
		crds, err := r.gatewayAPI(ctx)
		if err != nil {
			return nil, err
		}
		env = append(env, "HOLDFAST_TRAEFIK="+program("traefik", "traefik"), "HOLDFAST_GATEWAY_API="+crds)
	}
	if err != nil {
		return nil, err
	}

	kube, err := r.kubeEnv(ctx, r.box.KubernetesVersion())
	return append(env, kube...), err
}

// gatewayAPI downloads the Gateway API in the version that cert-manager pins, and returns the directory of its CRDs.
func (r *repo) gatewayAPI(ctx context.Context) (string, error) {
	i := slices.IndexFunc(toolbox.Tools(), func(tool toolbox.Tool) bool { return tool.Name == "cert-manager" })
	cmd := exec.CommandContext(ctx, "go", "mod", "download", "-json", "sigs.k8s.io/gateway-api")
	cmd.Dir = r.path(toolbox.Tools()[i].SourceDir())
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("downloading the Gateway API: %w\n%s", err, out)
	}

	var module struct{ Dir string }
	err = json.Unmarshal(out, &module)
	return filepath.Join(module.Dir, "config", "crd", "standard"), err
}

// kubeEnv prepares etcd, Helm and one version of Kubernetes, and returns the variables that locate them.
func (r *repo) kubeEnv(ctx context.Context, version string) ([]string, error) {
	dir := filepath.Join(r.box.Cache, "assets", version)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}

	kubernetes := toolbox.KubernetesAt(version)
	for name, tool := range map[string]string{
		"etcd": "etcd", "helm": "helm", "kube-apiserver": kubernetes, "kubectl": kubernetes,
		"kube-controller-manager": kubernetes,
	} {
		target, err := r.box.Program(ctx, tool, name)
		if err != nil {
			return nil, err
		}
		link := filepath.Join(dir, name)
		if current, _ := os.Readlink(link); current == target {
			continue // another run may be using it
		}
		if err := errors.Join(os.RemoveAll(link), os.Symlink(target, link)); err != nil {
			return nil, err
		}
	}
	return []string{"KUBEBUILDER_ASSETS=" + dir, "HOLDFAST_HELM=" + filepath.Join(dir, "helm")}, nil
}

// printEnv prints the shell commands after which integration tests can be run with plain go test.
func printEnv(ctx context.Context, r *repo, args []string) error {
	o := testOptions{full: os.Getenv("HOLDFAST_FULL") == "1"}
	set := flag.NewFlagSet("env", flag.ContinueOnError)
	o.bindGarage(set)
	if err := parse(set, args); err != nil {
		return err
	}
	env, err := r.integrationEnv(ctx, r.selectServers(o))
	for _, variable := range env {
		r.printf("export %q", variable)
	}
	return err
}
