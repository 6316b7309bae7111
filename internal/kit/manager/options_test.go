package manager_test

import (
	"flag"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/internal/kit/manager"
)

func TestBind(t *testing.T) {
	defaults := manager.Options{
		MetricsAddress: ":8080", ProbeAddress: ":8081", LeaderElection: true, LeaderElectionID: "cluster.example.io",
		LeaseDuration: 15 * time.Second, RenewDeadline: 10 * time.Second, RetryPeriod: 2 * time.Second,
		MaxConcurrentReconciles: 8, ResyncPeriod: time.Minute,
	}
	for name, c := range map[string]struct {
		arguments []string
		want      func(*manager.Options)
		fails     string
	}{
		"defaults": {want: func(*manager.Options) {}},
		"everything": {
			arguments: []string{
				"--metrics-bind-address=:9", "--metrics-cert-dir=/certs", "--health-probe-bind-address=:10",
				"--leader-elect=false", "--leader-election-id=mine", "--leader-election-namespace=system",
				"--watch-namespaces=b, a,b", "--log-level=debug",
				"--max-concurrent-reconciles=2", "--resync-period=5m",
				"--leader-elect-lease-duration=1m", "--leader-elect-renew-deadline=40s", "--leader-elect-retry-period=5s",
			},
			want: func(o *manager.Options) {
				o.MetricsAddress = ":9"
				o.MetricsCertDir = "/certs"
				o.ProbeAddress = ":10"
				o.LeaderElection = false
				o.LeaderElectionID = "mine"
				o.LeaderElectionNamespace = "system"
				o.WatchNamespaces = []string{"a", "b"}
				o.LogLevel = slog.LevelDebug
				o.MaxConcurrentReconciles = 2
				o.ResyncPeriod = 5 * time.Minute
				o.LeaseDuration = time.Minute
				o.RenewDeadline = 40 * time.Second
				o.RetryPeriod = 5 * time.Second
			},
		},
		"empty namespace list": {arguments: []string{"--watch-namespaces="}, want: func(*manager.Options) {}},
		"empty namespace name": {arguments: []string{"--watch-namespaces=a,"}, fails: `"" is not a namespace`},
		"wildcard namespace":   {arguments: []string{"--watch-namespaces=*"}, fails: `"*" is not a namespace`},
		"an unknown level":     {arguments: []string{"--log-level=loud"}, fails: "log-level"},
		"a verbose level":      {arguments: []string{"--log-level=debug-4"}, fails: "log-level"},
		"no workers":           {arguments: []string{"--max-concurrent-reconciles=0"}, fails: "at least 1"},
		"no resync":            {arguments: []string{"--resync-period=0"}, fails: "at least 1s"},
		"no retry period":      {arguments: []string{"--leader-elect-retry-period=0"}, fails: "positive"},
		"long retry period":    {arguments: []string{"--leader-elect-retry-period=9s"}, fails: "1.2 times"},
		"short lease":          {arguments: []string{"--leader-elect-lease-duration=10s"}, fails: "must exceed"},
		"fractional lease":     {arguments: []string{"--leader-elect-lease-duration=10.5s"}, fails: "whole number"},
	} {
		t.Run(name, func(t *testing.T) {
			var got manager.Options
			flags := flag.NewFlagSet("test", flag.ContinueOnError)
			flags.SetOutput(io.Discard)
			got.Bind(flags, "cluster.example.io")
			err := flags.Parse(c.arguments)
			if err == nil {
				err = got.Validate()
			}

			if c.fails != "" {
				if err == nil || !strings.Contains(err.Error(), c.fails) {
					t.Fatalf("error %v, want one with %q", err, c.fails)
				}
				return
			}

			want := defaults
			c.want(&want)
			diff := cmp.Diff(want, got, cmpopts.EquateEmpty(), cmpopts.IgnoreFields(want, "Registry"))
			if diff != "" {
				t.Errorf("mismatch (-want +got):\n%s", diff)
			}
			if err != nil {
				t.Errorf("err = %v, want nil", err)
			}
		})
	}
}

func TestRateLimiter(t *testing.T) {
	limiter := manager.RateLimiter()
	one := reconcile.Request{}
	var got []time.Duration
	for range 10 {
		got = append(got, limiter.When(one))
	}

	want := []time.Duration{
		250 * time.Millisecond, 500 * time.Millisecond, time.Second, 2 * time.Second, 4 * time.Second,
		8 * time.Second, 16 * time.Second, 32 * time.Second, time.Minute, time.Minute,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// The metrics server would otherwise fall back to a self-signed certificate silently.
func TestNewRefusesAMissingCertificate(t *testing.T) {
	for missing, present := range map[string]string{"tls.crt": "tls.key", "tls.key": "tls.crt"} {
		folder := t.TempDir()
		if err := os.WriteFile(filepath.Join(folder, present), nil, 0o600); err != nil {
			t.Fatal(err)
		}

		_, err := manager.New(&rest.Config{}, manager.Options{MetricsCertDir: folder})
		if err == nil || !strings.Contains(err.Error(), missing) {
			t.Errorf("without %s: error %v", missing, err)
		}
	}
}
