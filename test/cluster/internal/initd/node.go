//go:build linux

package initd

import (
	"encoding/json"
	"errors"
	"io/fs"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/cluster/internal/cgroups"
	"github.com/holdfast-dev/holdfast/test/cluster/internal/components"
	"github.com/holdfast-dev/holdfast/test/cluster/internal/layout"
)

const (
	// podStopTimeout is how long a shutdown waits for containers.
	podStopTimeout = 30 * time.Second
	// serviceStopTimeout is how long a shutdown waits for each node service.
	serviceStopTimeout = 5 * time.Second
)

func runNode(args []string) error {
	if err := awaitStart(nodeStartFD); err != nil {
		return err
	}
	c, err := load(args[0])
	if err != nil {
		return err
	}
	n, err := c.Node(args[1])
	if err != nil {
		return err
	}
	if err := errors.Join(cgroups.Enter(n.Cgroup(), 0), unix.Sethostname([]byte(n.Name))); err != nil {
		return err
	}
	if err := nodeMounts(c, n); err != nil {
		return err
	}
	if err := lowerFileLimit(); err != nil {
		return err
	}
	return serveNode(c, n)
}

// lowerFileLimit gives the node's services systemd's default soft limit of open files, which containerd 2 passes on to
// its containers. The services are Go programs, which raise the limit for themselves.
func lowerFileLimit() error {
	const systemdDefault = 1024
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return err
	}
	limit.Cur = min(systemdDefault, limit.Max)
	return syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
}

// serveNode runs the services of a node until SIGTERM.
func serveNode(c *layout.Cluster, n layout.Node) error {
	if err := nodeNetwork(c, n); err != nil {
		return err
	}
	off := make(chan os.Signal, 1)
	signal.Notify(off, syscall.SIGTERM)
	s := newSupervisor()
	for _, p := range components.OfNode(n) {
		s.run(p)
	}
	log.Printf("%s is up", n.Name)
	<-off
	shutDown(s)
	return nil
}

// shutDown mimics systemd on a node without graceful node shutdown, the Kubernetes default. The kubelet stops first so
// that it restarts nothing, then containers get SIGTERM, then the other services stop. No preStop hook runs.
func shutDown(s *supervisor) {
	log.Print("shutting down")
	s.stop("kubelet", serviceStopTimeout)
	for _, pid := range containers(bundles) {
		_ = syscall.Kill(pid, syscall.SIGTERM)
	}
	// containerd removes a bundle after recording the exit status. Stopping it earlier would lose that status.
	await(func() bool { return len(containers(bundles)) == 0 }, podStopTimeout)
	s.stop("kube-proxy", serviceStopTimeout)
	s.stop("containerd", serviceStopTimeout)
	s.shutdown()
	log.Print("off")
}

// bundles has one directory per running container.
const bundles = "/run/containerd/io.containerd.runtime.v2.task/k8s.io"

// containers returns each container's init PID. It omits sandboxes, because stopping one kills the containers that
// share its PID namespace.
func containers(dir string) []int {
	dirs, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Printf("listing containers: %v", err)
	}

	var found []int
	for _, folder := range dirs {
		var spec struct{ Annotations map[string]string }
		content, err := os.ReadFile(filepath.Join(dir, folder.Name(), "config.json"))
		if err != nil || json.Unmarshal(content, &spec) != nil ||
			spec.Annotations["io.kubernetes.cri.container-type"] != "container" {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, folder.Name(), "init.pid"))
		if err != nil {
			continue // not started, or gone
		}
		if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil && pid > 1 {
			found = append(found, pid)
		}
	}
	return found
}
