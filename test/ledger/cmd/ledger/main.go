// Command ledger runs a NATS or S3 workload and verifies that no acknowledged write is lost. It can also print the
// report of a running ledger.
//
//	ledger nats --url nats://demo:4222 --name demo --http :8090
//	ledger s3 --url http://demo:3900 --members http://demo-0.demo:3900,http://demo-1.demo:3900 --bucket demo
//	ledger report --url http://127.0.0.1:8090
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/ledger/natsload"
	"github.com/holdfast-dev/holdfast/test/ledger/run"
	"github.com/holdfast-dev/holdfast/test/ledger/s3load"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := command(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "ledger:", err)
		stop()
		os.Exit(1)
	}
}

func command(ctx context.Context, args []string) error {
	if len(args) > 0 {
		switch args[0] {
		case "nats":
			return runNATS(ctx, args[1:])
		case "s3":
			return runS3(ctx, args[1:])
		case "report":
			return report(ctx, args[1:])
		}
	}
	return errors.New("usage: ledger nats|s3|report [flags]")
}

func runNATS(ctx context.Context, args []string) error {
	config := natsload.Config{}
	o := newOptions("ledger nats", &config.Config, "messages", "stream and bucket names", 10)
	o.flags.StringVar(&config.URL, "url", os.Getenv("NATS_URL"), "NATS URLs, comma separated (default $NATS_URL)")
	o.flags.StringVar(&config.Access, "access", "", "directory with optional user.creds, ca.crt, tls.crt and tls.key")
	o.flags.IntVar(&config.Streams, "streams", 5, "number of streams")
	o.flags.IntVar(&config.Replicas, "replicas", 3, "replicas of each stream and of the bucket; 1 for a standalone server")
	o.flags.DurationVar(&config.Duplicates, "duplicates", 0, "duplicate window; must outlast outages (default 5m)")
	o.flags.IntVar(&config.Counters, "counters", 2, "number of key-value counters, each with two writers; 0 disables them")
	o.flags.BoolVar(&config.AllKinds, "all-kinds", false,
		"also verify a work queue, an Interest stream, a mirror, keys with history and a parked consumer")
	o.flags.BoolVar(&config.Habits.Enabled, "habits", false, "also use and edit other streams, as real applications do")
	o.flags.Uint64Var(&config.Habits.Seed, "seed", 1, "seed of the random edits of --habits")
	o.flags.DurationVar(&config.Habits.Rest, "rest", time.Minute, "how long --habits leaves an edited stream alone")
	o.flags.BoolVar(&config.Habits.Fragile, "fragile", false, "let --habits use memory streams and single replicas")
	o.flags.StringVar(&config.Habits.MQTT, "mqtt", "", "MQTT URLs for --habits, comma separated, such as tcp://demo:1883")
	return o.run(ctx, args, func(log *slog.Logger) (*run.Runner, error) { return natsload.New(config, log) })
}

func runS3(ctx context.Context, args []string) error {
	config := s3load.Config{}
	o := newOptions("ledger s3", &config.Config, "writes", "keys", 5)
	o.flags.StringVar(&config.URL, "url", os.Getenv("S3_URL"),
		"comma-separated write endpoints, used round-robin (default $S3_URL)")
	o.flags.StringVar(&config.Members, "members", os.Getenv("S3_MEMBERS"),
		"comma-separated read endpoints; every resolved address is verified (default $S3_MEMBERS, or --url)")
	o.flags.StringVar(&config.Access, "access", "",
		"directory with access-key-id, secret-access-key and optional ca.crt (default: AWS environment variables)")
	o.flags.StringVar(&config.Bucket, "bucket", "ledger", "bucket, which must exist")
	o.flags.StringVar(&config.Region, "region", "garage", "region that requests are signed for")
	o.flags.IntVar(&config.Writers, "writers", 4, "number of writers")
	o.flags.IntVar(&config.Keys, "keys", 1000, "maximum number of keys per writer")
	o.flags.IntVar(&config.First, "first", 0, "number of keys that each writer creates before --rate applies")
	o.flags.BoolVar(&config.SDKDefaults, "sdk-defaults", false,
		"write and read through --url with the default retries and timeouts of the SDK and its download manager")
	o.flags.BoolVar(&config.Habits, "habits", false,
		"also leave uploads unfinished, delete in batches and expire objects; needs the owner permission")
	return o.run(ctx, args, func(log *slog.Logger) (*run.Runner, error) { return s3load.New(config, log) })
}

func report(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("ledger report", flag.ExitOnError)
	url := flags.String("url", "http://127.0.0.1:8090", "HTTP endpoint of the ledger")
	if err := flags.Parse(args); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	r, err := ledger.Client{BaseURL: *url}.Report(ctx)
	if err != nil {
		return err
	}
	return ledger.WriteTable(os.Stdout, r)
}

// options has the flags shared by both workloads.
type options struct {
	flags            *flag.FlagSet
	config           *run.Config
	rate             *float64
	address, journal *string
	debug            *bool
}

func newOptions(name string, config *run.Config, unit, names string, rate float64) *options {
	flags := flag.NewFlagSet(name, flag.ExitOnError)
	flags.StringVar(&config.Name, "name", "ledger", "prefix of the "+names)
	flags.IntVar(&config.Minimum, "minimum", 100, unit+" that must be acknowledged during each change")
	flags.DurationVar(&config.Bound, "bound", 5*time.Minute, "timeout for each phase of the final verification")
	return &options{
		flags: flags, config: config,
		rate:    flags.Float64("rate", rate, unit+" per second and writer"),
		address: flags.String("http", ":8090", "address of the HTTP endpoint"),
		journal: flags.String("journal", "", "optional file that logs one line per acknowledgement"),
		debug:   flags.Bool("debug", false, "log each failed request"),
	}
}

// run runs a workload and its endpoint until one of them fails or ctx ends.
func (o *options) run(ctx context.Context, args []string, begin func(*slog.Logger) (*run.Runner, error)) error {
	if err := o.flags.Parse(args); err != nil {
		return err
	}
	if *o.rate <= 0 {
		return errors.New("--rate must be above zero")
	}
	o.config.Interval = time.Duration(float64(time.Second) / *o.rate)

	if *o.journal != "" {
		file, err := os.OpenFile(*o.journal, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return fmt.Errorf("open the journal: %w", err)
		}
		defer file.Close()
		o.config.Journal = file
	}

	level := slog.LevelInfo
	if *o.debug {
		level = slog.LevelDebug
	}
	runner, err := begin(slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level})))
	if err != nil {
		return err
	}
	return serve(ctx, runner, *o.address)
}

func serve(ctx context.Context, runner *run.Runner, address string) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("serve HTTP: %w", err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	server := &http.Server{Handler: runner.Handler(), ReadHeaderTimeout: 5 * time.Second}
	go func() { cancel(server.Serve(listener)) }()
	defer server.Close()
	if err := runner.Run(ctx); err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		return fmt.Errorf("serve HTTP: %w", cause)
	}
	return nil
}
