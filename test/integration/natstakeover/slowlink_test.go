//go:build integration

package natstakeover

import (
	"net/http"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"k8s.io/cli-runtime/pkg/genericiooptions"

	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/link"
)

func TestCheckGivesTheSameAnswerOverASlowLink(t *testing.T) {
	const node = "distant"
	f := installOn(t, func(string) string { return node }, 3, func(*fixture) {})
	check := func(kubeconfig string) (code int, output string) {
		streams, _, stdout, stderr := genericiooptions.NewTestIOStreams()
		code = cli.Run(t.Context(),
			[]string{"takeover", "nats-helm", release, "--kubeconfig", kubeconfig, "--operator-namespace", f.Namespace},
			streams)
		return code, stdout.String() + stderr.String()
	}
	routes := http.NewServeMux()
	routes.HandleFunc(kubelet.PortForwardRoute, f.kubelet.ServePortForward)
	f.kubelet.AddNodes(routes, node)
	code, want := check(f.kubeconfig)
	f.Expect(code).To(gomega.BeZero(), want)

	code, got := check(env.Kubeconfig(t, link.To(t, f.Env.Config, 400*time.Millisecond).Config, f.Namespace))

	f.Expect(got).To(gomega.Equal(want))
	f.Expect(code).To(gomega.BeZero())
}
