//go:build integration

package plugin

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/link"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// intercontinental is the delay in each direction.
const intercontinental = 400 * time.Millisecond

// expectSameOverASlowLink runs each command with and without a delay, and compares the exit codes and the output.
func (f *fixture) expectSameOverASlowLink(lines ...string) {
	f.Helper()
	user := must.Return(clientcmd.BuildConfigFromFlags("", f.kubeconfig))(f.TB)
	distant := env.Kubeconfig(f.TB, link.To(f.TB, user, intercontinental).Config, f.Namespace)

	var commands sync.WaitGroup
	slow := make([]result, len(lines))
	for i, line := range lines {
		commands.Go(func() { slow[i] = f.run(fmt.Sprintf("%s --kubeconfig=%s", line, distant)) })
	}
	commands.Wait()

	for i, line := range lines {
		f.Logf("$ kubectl holdfast %s\n%s%s", line, slow[i].stdout, slow[i].stderr)
		f.Expect(withoutFigures(slow[i])).To(gomega.Equal(withoutFigures(f.run(line))), line)
	}
}

// figures matches ages and sizes, which change between two commands.
var figures = regexp.MustCompile(`\b(\d+[hms])+\b|[\d.]+ ?([KMG]i)?B\b|\d+%`)

func withoutFigures(r result) string { return figures.ReplaceAllString(r.String(), "N") }

func TestNATSAnswersDoNotDependOnTheLink(t *testing.T) {
	tier.FullOnly(t)
	for name, auth := range map[string]func(*fixture) string{
		"monitoring port": func(*fixture) string { return "" },
		"system account":  (*fixture).withSystemAccount,
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			more := auth(f)
			current := f.startNATS(3, more)
			if more == "" {
				f.ok(f.jetStream().CreateStream(t.Context(), jetstream.StreamConfig{Name: "ORDERS", Replicas: 3}))
			}
			f.await("check-node "+f.node(0), 0)
			edited := strings.Replace(current, "replicas: 3", "replicas: 3, resources: {limits: {memory: 1Gi}}", 1)

			f.expectSameOverASlowLink("status", "check-node "+f.node(0), "plan -f "+f.file(edited))
		})
	}
}

func TestGarageAnswersDoNotDependOnTheLink(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	current := f.startGarageOperator(3, 3)
	f.Must(f.apply(current))
	f.awaitIdle("garage")
	f.await("check-node "+f.node(0), 0)
	edited := strings.Replace(current, "rpcTimeout: 10s", "rpcTimeout: 20s", 1)

	f.expectSameOverASlowLink("status", "check-node "+f.node(0), "plan -f "+f.file(edited))
}
