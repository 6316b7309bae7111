//go:build linux && integration

package launcher_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/garage/agent/launcher"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

const (
	// softLimit is what containerd 2 gives a container.
	softLimit       = 1024
	idleConnections = 3000
)

// TestMain lets the test binary stand in for the operator's.
func TestMain(m *testing.M) {
	if args := os.Args[1:]; launcher.Handles(args) {
		must.Do(launcher.Run(args))
		return
	}
	m.Run()
}

func TestLaunchedGarageServesBesideIdleConnections(t *testing.T) {
	installed := filepath.Join(t.TempDir(), "launcher")
	for range 2 { // an init container runs again after a reboot
		must.Succeed(t, exec.Command(os.Args[0], launcher.InstallCommand, installed).Run())
	}

	for _, program := range must.Return(realgarage.Programs())(t) {
		t.Run(program.Version, func(t *testing.T) {
			server := startWithSoftLimit(t, program, installed, launcher.LaunchCommand)
			bucket := must.Return(realgarage.NewBucket(t.Context(), server, "bucket"))(t)

			opened := openIdleConnections(t, server)

			g := gomega.NewWithT(t)
			g.Expect(opened).To(gomega.Equal(idleConnections))
			g.Expect(bucket.Put(t.Context(), server, "key", []byte("content"))).To(gomega.Succeed())
			g.Expect(bucket.Get(t.Context(), server, "key")).To(gomega.BeEquivalentTo("content"))
		})
	}
}

// This is the reason for the launcher. README.md has the same steps without Holdfast.
func TestGarageAloneRunsOutOfFiles(t *testing.T) {
	server := startWithSoftLimit(t, must.Return(realgarage.Programs())(t)[0])

	openIdleConnections(t, server)

	gomega.NewWithT(t).Eventually(func() ([]byte, error) { return os.ReadFile(server.Log()) }, time.Minute).
		Should(gomega.ContainSubstring("Too many open files"))
}

// startWithSoftLimit starts a node whose command line begins with the prefix.
func startWithSoftLimit(t *testing.T, program realgarage.Program, prefix ...string) *realgarage.Server {
	t.Helper()
	script := fmt.Sprintf("#!/bin/sh\nulimit -Sn %d\nexec %s %q \"$@\"\n",
		softLimit, strings.Join(prefix, " "), program.Path)
	program.Path = filepath.Join(t.TempDir(), "garage")
	must.Succeed(t, os.WriteFile(program.Path, []byte(script), 0o755))
	return realgarage.StartSingle(t, program, nil)
}

// openIdleConnections returns how many connections the S3 port has taken. They stay open until the test ends.
func openIdleConnections(t *testing.T, server *realgarage.Server) int {
	t.Helper()
	dialer := net.Dialer{Timeout: 10 * time.Second}
	for opened := range idleConnections {
		conn, err := dialer.DialContext(t.Context(), "tcp", strings.TrimPrefix(server.S3, "http://"))
		if err != nil {
			return opened
		}
		t.Cleanup(func() { _ = conn.Close() })
	}
	return idleConnections
}
