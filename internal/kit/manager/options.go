package manager

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/redact"
)

const (
	// The lease timings determine how fast a standby becomes leader, and when a leader pauses. Safety does not depend on
	// them, because a request can arrive after any lease (see docs/adr/0005-status-as-journal.md).
	defaultLeaseDuration = 15 * time.Second
	defaultRenewDeadline = 10 * time.Second
	defaultRetryPeriod   = 2 * time.Second

	// Reconciles mostly wait on the network. Several workers keep one slow cluster from delaying the others.
	defaultMaxConcurrentReconciles = 8
	defaultResyncPeriod            = time.Minute
)

// Options configure an operator process. The program sets Scheme, FieldOwner, Cached and AccessProbe. Bind registers
// flags for the other fields.
type Options struct {
	// Scheme must include every kind that the controller reads or writes.
	Scheme *runtime.Scheme
	// FieldOwner is the controller's field owner and its user agent.
	FieldOwner string
	// Cached lists the kinds to watch and their label selectors. Other kinds are never cached and must be read through
	// the manager's API reader.
	Cached map[client.Object]cache.ByObject
	// AccessProbe is a resource that the controller's role may list. It detects inaccessible WatchNamespaces, and
	// defaults to ConfigMaps.
	AccessProbe schema.GroupResource
	// Registry receives the metrics. Bind sets it to the registry that the metrics server reads.
	Registry prometheus.Registerer

	// MetricsAddress is the HTTPS address for metrics, or "0" to disable them. Clients need RBAC permission to get
	// /metrics.
	MetricsAddress string
	// MetricsCertDir contains tls.crt and tls.key. If empty, a self-signed certificate is used.
	MetricsCertDir string
	// ProbeAddress is where /healthz and /readyz are served over HTTP.
	ProbeAddress string
	// LeaderElection ensures that only one replica reconciles.
	LeaderElection bool
	// LeaderElectionID is the name of the Lease.
	LeaderElectionID string
	// LeaderElectionNamespace is the namespace of the Lease. It defaults to the Pod's namespace.
	LeaderElectionNamespace string
	// LeaseDuration is how long a standby waits after the last renewal before it acquires the Lease.
	LeaseDuration time.Duration
	// RenewDeadline is how long the leader tries to renew the Lease before it pauses.
	RenewDeadline time.Duration
	// RetryPeriod is the interval between attempts to acquire or renew the Lease.
	RetryPeriod time.Duration
	// MaxConcurrentReconciles is the number of objects that each controller reconciles in parallel in one lane.
	MaxConcurrentReconciles int
	// ResyncPeriod is the interval between reconciles of a healthy, unchanged object.
	ResyncPeriod time.Duration
	// WatchNamespaces restricts the operator to these namespaces. Empty means all namespaces.
	WatchNamespaces []string
	// LogLevel is the lowest level that is logged.
	LogLevel slog.Level
	// OwnerID names the installation in ownership markers. BindOwnerID registers its flag.
	OwnerID owner.ID
}

// Bind registers the common flags and sets the fields to their defaults. leaseName is the default Lease name.
// MaxConcurrentReconciles and ResyncPeriod keep a value that is already set.
func (o *Options) Bind(flags *flag.FlagSet, leaseName string) {
	o.Registry = metrics.Registry
	flags.StringVar(&o.MetricsAddress, "metrics-bind-address", ":8080",
		"HTTPS address for metrics, or 0 to disable them; clients need RBAC permission to get /metrics")
	flags.StringVar(&o.MetricsCertDir, "metrics-cert-dir", "",
		"directory with tls.crt and tls.key for the metrics server (default: a self-signed certificate)")
	flags.StringVar(&o.ProbeAddress, "health-probe-bind-address", ":8081", "address of /healthz and /readyz")
	flags.BoolVar(&o.LeaderElection, "leader-elect", true, "enable leader election, so that only one replica reconciles")
	flags.StringVar(&o.LeaderElectionID, "leader-election-id", leaseName, "name of the leader election Lease")
	flags.StringVar(&o.LeaderElectionNamespace, "leader-election-namespace", "",
		"namespace of the leader election Lease (default: the Pod's namespace)")
	flags.DurationVar(&o.LeaseDuration, "leader-elect-lease-duration", defaultLeaseDuration,
		"how long a standby waits after the last Lease renewal before it becomes leader, in whole seconds")
	flags.DurationVar(&o.RenewDeadline, "leader-elect-renew-deadline", defaultRenewDeadline,
		"how long the leader tries to renew the Lease before it pauses")
	flags.DurationVar(&o.RetryPeriod, "leader-elect-retry-period", defaultRetryPeriod,
		"interval between attempts to acquire or renew the Lease")
	flags.IntVar(&o.MaxConcurrentReconciles, "max-concurrent-reconciles",
		cmp.Or(o.MaxConcurrentReconciles, defaultMaxConcurrentReconciles),
		"number of objects of one kind and namespace to reconcile in parallel")
	flags.DurationVar(&o.ResyncPeriod, "resync-period", cmp.Or(o.ResyncPeriod, defaultResyncPeriod),
		"interval between reconciles of a healthy, unchanged object")
	flags.Func("watch-namespaces", "comma-separated namespaces to watch (default: all)", func(list string) error {
		namespaces, err := parseNamespaces(list)
		o.WatchNamespaces = namespaces
		return err
	})
	flags.TextVar(&o.LogLevel, "log-level", slog.LevelInfo, "minimum log level: debug, info, warn or error")
}

// BindOwnerID registers the flag of OwnerID, for a program that records ownership.
func (o *Options) BindOwnerID(flags *flag.FlagSet) {
	o.OwnerID = owner.DefaultID
	flags.Var(&o.OwnerID, "owner-id",
		"name of this installation in ownership markers; a recreated resource reclaims only what has the same ID")
}

// Validate returns an error if a parsed flag is out of range or the lease timings are inconsistent.
func (o *Options) Validate() error {
	switch {
	case o.MaxConcurrentReconciles < 1:
		return errors.New("--max-concurrent-reconciles must be at least 1")
	case o.ResyncPeriod < time.Second:
		return errors.New("--resync-period must be at least 1s")
	case o.LogLevel < slog.LevelDebug:
		// At higher verbosity, client-go logs the bodies of requests and responses, including Secrets.
		return errors.New("--log-level must be debug, info, warn or error")
	case o.RetryPeriod <= 0:
		return errors.New("--leader-elect-retry-period must be positive")
	case float64(o.RenewDeadline) <= leaderelection.JitterFactor*float64(o.RetryPeriod):
		return fmt.Errorf("--leader-elect-renew-deadline must exceed %g times --leader-elect-retry-period",
			leaderelection.JitterFactor)
	case o.LeaseDuration%time.Second != 0:
		// The Lease stores seconds. Rounding down could make it expire before the renew deadline.
		return errors.New("--leader-elect-lease-duration must be a whole number of seconds")
	case o.LeaseDuration <= o.RenewDeadline:
		return errors.New("--leader-elect-lease-duration must exceed --leader-elect-renew-deadline")
	}
	return nil
}

// ManagerOptions implements a part of Program, for the types that embed Options.
func (o *Options) ManagerOptions() *Options { return o }

// Controller returns the worker count and backoff for one controller.
func (o *Options) Controller() controller.Options {
	return controller.Options{MaxConcurrentReconciles: o.MaxConcurrentReconciles, RateLimiter: RateLimiter()}
}

// parseNamespaces rejects invalid names. An empty entry would watch all namespaces, and a wildcard would watch none.
func parseNamespaces(list string) ([]string, error) {
	if list == "" {
		return nil, nil
	}

	namespaces := strings.Split(list, ",")
	for i, namespace := range namespaces {
		namespaces[i] = strings.TrimSpace(namespace)
		if problems := validation.IsDNS1123Label(namespaces[i]); len(problems) > 0 {
			return nil, fmt.Errorf("%q is not a namespace: %s", namespace, strings.Join(problems, ", "))
		}
	}

	slices.Sort(namespaces)
	return slices.Compact(namespaces), nil
}

// StartLogging sends all logs of the process to standard error, as one JSON object per line.
func (o *Options) StartLogging() {
	options := &slog.HandlerOptions{Level: o.LogLevel, ReplaceAttr: redactAttr}
	logger := logr.FromSlogHandler(slog.NewJSONHandler(os.Stderr, options))
	log.SetLogger(logger)
	klog.SetLogger(logger)
}

// redactAttr removes credentials from the message and from every string or error of a log line.
func redactAttr(_ []string, attr slog.Attr) slog.Attr {
	switch value := attr.Value.Any().(type) {
	case string:
		return slog.String(attr.Key, redact.Text(value))
	case error:
		return slog.String(attr.Key, redact.Text(fmt.Sprint(value)))
	}
	return attr
}

// Parse reads the command line, which must contain only flags.
func Parse(flags *flag.FlagSet, args []string) error {
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("unknown argument %q", flags.Arg(0))
	}
	return nil
}
