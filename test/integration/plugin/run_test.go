//go:build integration

package plugin

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/testca"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// natsCLI returns the path of the stock NATS CLI.
func natsCLI(t *testing.T) string {
	t.Helper()
	path := os.Getenv("HOLDFAST_NATS_CLI")
	if path == "" {
		t.Fatal("HOLDFAST_NATS_CLI is not set; run the test through make")
	}
	return path
}

// serveTLS starts a server with a certificate for nats.example and a password, and the NatsConnection demo.
func (f *fixture) serveTLS() {
	from, to := time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	issued := must.Return(must.Return(testca.New("ca", from, to))(f).Issue(from, to, "nats.example"))(f)
	server := natsenv.NewServers(f.Test, 1, func(string) map[string]any {
		return map[string]any{
			"authorization": map[string]any{"user": "app", "password": "hunter2"},
			"tls": map[string]any{
				"cert_file": f.file(string(issued["tls.crt"])), "key_file": f.file(string(issued["tls.key"])),
			},
		}
	})[0]
	natsenv.Start(f.Test, server)

	f.CreateSecret("login", map[string]string{"password": "hunter2", "ca.crt": string(issued["ca.crt"])})
	for name, serverName := range map[string]string{"demo": "nats.example", "wrong": "other.example"} {
		f.Create("NatsConnection", name, fmt.Sprintf("servers: [%q]", server.Client),
			"password: {username: app, secretKeyRef: {name: login}}",
			"tls: {ca: {secretKeyRef: {name: login}}, serverName: "+serverName+"}")
	}
	f.await("run natsconnection/demo -- true", 0)
}

func TestRunVerifiesTheServerAndPassesOnExitCodesAndSignals(t *testing.T) {
	f := newFixture(t)
	f.serveTLS()
	temporary := f.TempDir()
	shell := f.newShell(temporary, f.kubeconfig)

	f.expect("run natsconnection/wrong -- true", cli.ExitError, "certificate is valid for nats.example")
	f.expect("run natsconnection/demo true", cli.ExitError, "usage:")
	f.expect("run natsconnection/demo -- no-such-program", 127, "not found")
	f.Expect(shell(`TMPDIR=. kubectl holdfast run natsconnection/demo -- sh -c ` +
		`'grep -rl -e "hunte[r]2" -e "$NATS_TOKEN" . /proc/$PPID/cmdline; env | grep -c "hunte[r]2"; exit 7'`)).
		To(gomega.Equal(result{code: 7, stdout: "0\n"}))
	f.Expect(os.ReadDir(temporary)).To(gomega.BeEmpty())

	plugin := filepath.Join(f.TempDir(), pluginName)
	f.Must(os.Symlink(must.Return(os.Executable())(f), plugin))
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		command := exec.CommandContext(t.Context(), plugin, "run", "natsconnection/demo", "--kubeconfig", f.kubeconfig,
			"--", "sh", "-c", "echo started; exec sleep 600")
		output := must.Return(command.StdoutPipe())(f)
		f.Must(command.Start())
		f.ok(bufio.NewReader(output).ReadString('\n'))

		f.Must(command.Process.Signal(signal))

		f.Expect(command.Wait()).To(gomega.HaveOccurred())
		f.Expect(command.ProcessState.ExitCode()).To(gomega.Equal(128 + int(signal)))
	}
}

func TestRunLogsTheNATSCLIInOverTLS(t *testing.T) {
	tier.FullOnly(t)
	nats := natsCLI(t)
	f := newFixture(t)
	f.serveTLS()

	f.expect("run natsconnection/demo -- "+nats+" stream ls", 0, "No Streams defined")

	shell := f.newShell(f.TempDir(), f.kubeconfig)
	f.Expect(shell("kubectl holdfast run natsconnection/demo -- env NATS_TOKEN=guess " + nats + " stream ls").String()).
		To(exitWith(1, "refused a local connection"))
}

func TestRunLogsTheNATSCLIInAsAUserThroughTheTunnel(t *testing.T) {
	tier.FullOnly(t)
	nats := natsCLI(t)
	f := newPlatform(t)
	natsenv.Run(&f.Fixture, natsenv.NewAuth(&f.Fixture, natsenv.SystemConnection(&f.Fixture, "auth")), f.Namespace)
	const operator = "operatorRef: {name: demo}"
	f.Create("NatsOperator", "demo", "systemAccountRef: {name: sys}")
	f.Create("NatsSystemAccount", "sys", operator)
	f.Create("NatsOperatorTrust", "demo", operator)
	for _, preset := range []string{"cluster-controller", "auth-controller"} {
		f.Create("NatsUser", preset, "accountRef: {kind: NatsSystemAccount, name: sys}", "preset: "+preset)
		f.Eventually(f.Exists).WithArguments("Secret", preset+"-creds").Should(gomega.BeTrue())
	}
	f.Await("NatsOperatorTrust", "demo", "Ready", "Mirrored")
	f.startNATS(1, ", auth: {trustRef: {name: demo}, systemCredentials: {secretKeyRef: {name: cluster-controller-creds}}}")
	f.Create("NatsConnection", "auth", "servers: [nats://"+f.kubelet.Addr("demo-0-0")+":4222]",
		"credentials: {secretKeyRef: {name: auth-controller-creds}}")
	f.Create("NatsAccount", "shop", operator, "limits: {jetstream: {}}")
	const account = "accountRef: {kind: NatsAccount, name: shop}"
	f.Create("NatsUser", "admin", account)
	f.Create("NatsUser", "app", account,
		"permissions: {jetstream: {inboxPrefix: _INBOX_app, streams: [{name: orders, publish: [orders]}]}}")
	f.Await("NatsAccount", "shop", "Ready", "Distributed")
	f.Await("NatsUser", "app", "Ready", "Signed")
	f.Await("NatsUser", "admin", "Ready", "Signed")

	f.expect("run natsuser/admin -- "+nats+" stream add orders --subjects=orders --defaults", 0, "was created")
	f.expect("run natsuser/app -- "+nats+" publish --jetstream orders hello", 0, "Stored in Stream: orders")
	f.expect("run natsuser/admin -- "+nats+" stream ls --names", 0, "orders")
	f.asTeam(f.Namespace).expect("run natsuser/app -- true", cli.ExitError, "needs the login's Secret")
}

func TestRunLogsS3ClientsInThroughTheTunnel(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	programs := strings.Split(os.Getenv("HOLDFAST_S3_CLIENTS"), ",")
	f.Expect(programs).To(gomega.HaveLen(4), "HOLDFAST_S3_CLIENTS")
	aws, rclone := programs[1], programs[2]
	f.startAnyGarage(1, 1)
	f.Create("GarageBucket", "uploads", "clusterRef: {name: garage}")
	f.Create("GarageKey", "app", "clusterRef: {name: garage}",
		"bucketPermissions: [{bucketRef: {name: uploads}, read: true, write: true}]")
	f.Await("GarageKey", "app", "Ready", "Synced")
	shell := f.newShell(f.TempDir(), f.kubeconfig)
	const run = "AWS_PROFILE=missing AWS_SESSION_TOKEN=old kubectl holdfast run garagekey/app -- "

	f.Expect(shell("echo hello | " + run + aws + " s3 cp - s3://uploads/a.txt").String()).To(exitWith(0))
	f.Expect(shell(run + aws + " s3 ls").String()).To(exitWith(0, "uploads"))
	f.Expect(strings.TrimSpace(shell(run + rclone + " -q cat garage:uploads/a.txt").stdout)).To(gomega.Equal("hello"))
	f.expect("status garagebucket/uploads", 0, "Objects 1 Size 6 B")
}
