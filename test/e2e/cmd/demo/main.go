//go:build linux

// Command demo runs the operators on a local Kubernetes cluster, changes NATS and Garage under load, and
// verifies every acknowledged write. It removes the cluster afterwards.
//
// By default a Node joins a Garage pool whose Pods have a sidecar, and a NATS server leaves its cluster. Each change is
// followed by a power cut of all server nodes. -system selects a longer tour:
//   - nats: a memory change, an upgrade during which a Kubernetes node loses power, and a balancer.
//   - garage: a Node joins the pool, and another Node is drained.
//   - rook: the replacement of a failed OSD disk in a real Ceph cluster, on one Kubernetes node.
//   - backup: a backup of NATS and Garage under load, their deletion, and a restore, on one Kubernetes node.
//
// With -platform-kubeconfig, it checks an existing cluster instead, for "make check-platform".
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
	"github.com/holdfast-dev/holdfast/tools/toolbox/progress"
)

const clusterName = "demo"

var errNoCluster = errors.New("starting the local cluster")

// reporter shows the progress. The output of tools goes to standard error, which "make demo" writes to a log.
var reporter = progress.New(os.Stdout, time.Now(), progress.DemoBuildSteps, progress.DemoSteps)

func main() {
	system := flag.String("system", "", "run the long tour of one system: nats, garage, rook or backup")
	started := flag.Int64("started", time.Now().Unix(), "Unix time at which compiling this command began")
	check := platformFlags()
	flag.Parse()
	start := time.Unix(*started, 0)
	if check.kubeconfig != "" {
		if err := check.run(*system, start); err != nil {
			fmt.Println("FAILED:", err)
			os.Exit(1)
		}
		return
	}
	reporter = progress.New(os.Stdout, start, progress.DemoBuildSteps, progress.DemoSteps)

	err := run(*system, &summary{stages: []stage{{name: "downloading and compiling", duration: time.Since(start)}}})
	if err == nil {
		return
	}
	fmt.Println("demo:", err)
	if errors.Is(err, errNoCluster) {
		os.Exit(progress.DemoExitNoCluster)
	}
	os.Exit(1)
}

// tours has the demo for each value of -system. Each runs three steps.
var tours = map[string]func(context.Context, *summary) error{
	"":            shortDemo,
	images.NATS:   part{title: "NATS", namespace: natsNamespace, system: natsSystem, run: tourNATS}.tour,
	images.Garage: part{title: "Garage", namespace: garageNamespace, system: garageSystem, run: tourGarage}.tour,
	images.Rook:   tourRook,
	images.Backup: tourBackup,
}

func run(system string, s *summary) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	tour, known := tours[system]
	if !known {
		return fmt.Errorf("unknown system %q: choose nats, garage, rook or backup", system)
	}
	// A second demo would replace this one's cluster. An abstract socket is a lock that leaves no file behind.
	lock, err := net.Listen("unix", "@holdfast-demo")
	if err != nil {
		return errors.New("another demo is running on this host: wait for it or interrupt it")
	}
	defer lock.Close()

	err = tour(ctx, s)
	downErr := s.measure("removing the cluster", func() error { return framework.Down(clusterName) })
	if ctx.Err() != nil {
		return errors.Join(errors.New("interrupted"), downErr)
	}
	if errors.Is(err, errNoCluster) {
		if downErr == nil {
			return err
		}
		logf("%v", err)
		return downErr // no other demo may start on what is left
	}
	return errors.Join(err, downErr, s.write(os.Stdout))
}

// part is the demo of one system.
type part struct {
	title, namespace string
	system           framework.System
	run              func(context.Context, *framework.Env) error
}

// shortDemo changes Garage and then NATS. It builds the images in the background, in the order of their use. Garage
// comes first because it has less to compile, and its waits leave the CPUs free for the rest.
func shortDemo(ctx context.Context, s *summary) error {
	nats := part{title: "NATS", namespace: natsNamespace, system: natsSystem, run: s.shrinkNATS}
	garage := part{title: "Garage", namespace: garageNamespace, system: garageSystem, run: s.growGarage}
	box, err := toolbox.New(".", os.Stderr)
	if err != nil {
		return err
	}
	box.Warnings = os.Stdout

	ctx, cancel := context.WithCancel(ctx)
	var building sync.WaitGroup
	defer building.Wait()
	defer cancel()
	building.Go(func() {
		refs := slices.Concat(garage.system.Images(box), []string{images.Testbox, images.Ledger}, nats.system.Images(box))
		_, _ = framework.BuildImages(ctx, box, refs...) // the step that needs a failed image reports the error
	})

	env, err := s.startCluster(ctx, nats.system, garage.system)
	if err != nil {
		return err
	}

	for _, p := range []part{garage, nats} {
		err := s.measure("changing "+p.title+" under load, and cutting its power", func() error {
			logf("building the images and installing the operator")
			if err := p.prepare(ctx, env); err != nil {
				return err
			}
			return p.runOrExplain(ctx, env)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// tour runs the part alone.
func (p part) tour(ctx context.Context, s *summary) error {
	env, err := s.startCluster(ctx, p.system)
	if err != nil {
		return err
	}
	err = s.measure("building the images and installing the operator", func() error { return p.prepare(ctx, env) })
	if err != nil {
		return err
	}
	return s.measure("changing "+p.title+" under load", func() error { return p.runOrExplain(ctx, env) })
}

// runOrExplain runs the part. After a failure, it prints the evidence that is about to be removed with the cluster.
func (p part) runOrExplain(ctx context.Context, env *framework.Env) error {
	err := p.run(ctx, env)
	if err != nil && ctx.Err() == nil {
		printDiagnostics(ctx, env, p.namespace)
	}
	return err
}

func (s *summary) startCluster(ctx context.Context, systems ...framework.System) (*framework.Env, error) {
	config := cluster.Config{Name: clusterName, Nodes: len(serverNodes) + 1, VolumeDisks: true, Progress: os.Stderr}
	var env *framework.Env
	err := s.measure("starting Kubernetes", func() (err error) {
		env, err = framework.Up(ctx, config, systems...)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoCluster, err)
	}
	_, err = env.Kubectl(ctx, "cordon", clientNode)
	return env, err
}

func (p part) prepare(ctx context.Context, env *framework.Env) error {
	if err := env.Use(ctx, p.system); err != nil {
		return err
	}
	return env.Client.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: p.namespace}})
}

// logf reports an event of the current step.
func logf(format string, args ...any) { reporter.Printf(format, args...) }
