package cli

import (
	"strings"
	"testing"

	"k8s.io/cli-runtime/pkg/genericiooptions"

	"github.com/holdfast-dev/holdfast/internal/cli/operate"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

func TestLossRequiresTheTypedName(t *testing.T) {
	cache := loss.Loss{loss.Exactly("stream", "cache", 100, "message")}
	busier := loss.Loss{loss.Exactly("stream", "cache", 101, "message")}
	other := loss.Loss{cache[0], loss.Unknown("stream", "jobs", "message")}
	for name, c := range map[string]struct {
		shown, later      loss.Loss
		typed, acceptLoss string
		yes, lost, submit bool
	}{
		"no loss, y":                 {typed: "y", submit: true},
		"no loss, --yes":             {yes: true, submit: true},
		"y":                          {shown: cache, later: cache, typed: "y"},
		"name":                       {shown: cache, later: busier, typed: "demo", submit: true},
		"--yes":                      {shown: cache, yes: true},
		"--yes with another name":    {shown: cache, yes: true, acceptLoss: "prod"},
		"--yes with the name":        {shown: cache, yes: true, acceptLoss: "demo", submit: true},
		"--yes with --lost":          {shown: cache, yes: true, lost: true, submit: true},
		"loss grows during a prompt": {shown: cache, later: other, typed: "demo"},
		"loss begins during one":     {later: cache, typed: "y"},
	} {
		t.Run(name, func(t *testing.T) {
			streams, in, out, _ := genericiooptions.NewTestIOStreams()
			in.WriteString(c.typed + "\n")

			a := &app{IOStreams: streams, printer: view.New(out), stderr: view.New(streams.ErrOut)}
			next := c.shown
			_, err := a.obtainConsent(c.yes, c.acceptLoss, func() (*operate.Request, preview.Steps, error) {
				request := &operate.Request{
					Cluster: &status.Cluster{Name: "demo"}, Confirmation: operate.Yes, Loss: next, AcceptsLoss: c.lost,
				}
				next = c.later
				return request, nil, nil
			})

			if succeeded := err == nil; succeeded != c.submit {
				t.Fatalf("err = %v, want success: %t", err, c.submit)
			}
			if strings.Contains(out.String(), "100 messages of stream cache") != (c.shown != nil) {
				t.Errorf(`out = %q, want it to contain "100 messages of stream cache": %t`, out.String(), c.shown != nil)
			}
		})
	}
}
