//go:build integration

package natscluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/ports"
)

// ledgerProcess runs test/ledger, which publishes messages and records their acknowledgements.
type ledgerProcess struct {
	l    *lab
	base string
	stop func()
}

// ledgerReport holds the report fields that the benchmarks use.
type ledgerReport struct {
	OK      bool
	Reasons []string
	Changes []change
}

// change holds the measurements for one marked interval.
type change struct {
	Gaps gaps
}

// gaps are the times between two acknowledgements of a stream.
type gaps struct{ LongestMillis, P99Millis float64 }

// buildLedger compiles the ledger and returns its path.
func (l *lab) buildLedger() string {
	l.Helper()
	program := filepath.Join(l.TempDir(), "ledger")
	build := exec.CommandContext(l.Context(), "go", "-C", filepath.Join("..", "..", "ledger"), "build", "-o",
		program, "./cmd/ledger")
	if message, err := build.CombinedOutput(); err != nil {
		l.Fatalf("%v\n%s", err, message)
	}
	return program
}

// startLedger starts the ledger and waits for the first acknowledgement on every stream. With eleven streams, each
// server is very likely to have a client. flags override the defaults.
func (l *lab) startLedger(program, name string, flags ...string) *ledgerProcess {
	l.Helper()
	address := ports.Address(l.TB)
	var output bytes.Buffer
	cmd := exec.Command(program, "nats", "--url", l.clientURL(trio...), "--http", address, "--name", name,
		"--streams", "11", "--rate", "20")
	cmd.Args = append(cmd.Args, flags...)
	cmd.Stdout, cmd.Stderr = &output, &output
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		l.Fatal(err)
	}
	b := &ledgerProcess{l: l, base: "http://" + address}
	b.stop = sync.OnceFunc(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	})
	l.Cleanup(func() {
		b.stop()
		if l.Failed() {
			l.Logf("%v wrote:\n%s", cmd.Args, output.String())
		}
	})
	l.Eventually(func() error { return b.ask(http.MethodGet, "/ready", nil) }).Should(gomega.Succeed())
	return b
}

// during returns the acknowledgement gaps measured while do runs.
func (b *ledgerProcess) during(name string, do func()) gaps {
	b.l.Helper()
	b.must(b.ask(http.MethodPost, "/mark?name="+url.QueryEscape(name), nil))
	do()
	b.must(b.ask(http.MethodPost, "/mark/end", nil))
	var so ledgerReport
	b.must(b.ask(http.MethodGet, "/report", &so))
	return so.Changes[len(so.Changes)-1].Gaps
}

// finish stops the ledger and fails if an acknowledged message was lost.
func (b *ledgerProcess) finish() {
	b.l.Helper()
	var last ledgerReport
	b.must(b.ask(http.MethodPost, "/finish", &last))
	b.stop()
	if !last.OK {
		b.l.Fatalf("ledger verification failed: %v", last.Reasons)
	}
}

func (b *ledgerProcess) must(err error) {
	b.l.Helper()
	if err != nil {
		b.l.Fatal("the ledger:", err)
	}
}

func (b *ledgerProcess) ask(method, path string, into any) error {
	request, err := http.NewRequestWithContext(b.l.Context(), method, b.base+path, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s", method, path, response.Status)
	}
	if into == nil {
		return nil
	}
	return json.NewDecoder(response.Body).Decode(into)
}
