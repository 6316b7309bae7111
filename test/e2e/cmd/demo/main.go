//go:build linux

// Command demo runs the operators on a local Kubernetes cluster, changes NATS and Garage under load, and
// verifies every acknowledged write. It removes the cluster afterwards.
//
// By default each system gets one rolling restart, and a power cut of all its nodes. -system selects a longer tour:
//   - nats: a memory change, then an upgrade during which a Kubernetes node loses power.
//   - garage: an upgrade, a fourth node, and a drain that is canceled. Garage is compiled from source.
//   - rook: the replacement of a failed OSD disk in a real Ceph cluster, on one Kubernetes node.
//   - backup: a backup of NATS and Garage under load, their deletion, and a restore, on one Kubernetes node.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
)

const clusterName = "demo"

// part is the demo of one system.
type part struct {
	title, namespace string
	system           framework.System
	run              func(context.Context, *framework.Env) error
}

var start = time.Now()

func main() {
	system := flag.String("system", "", "run the long tour of one system: nats, garage, rook or backup")
	started := flag.Int64("started", 0, "Unix time at which compiling this command began, for the timing summary")
	flag.Parse()
	var s summary
	if *started > 0 {
		start = time.Unix(*started, 0)
		s.stages = []stage{{"compiling the demo", time.Since(start)}}
	}
	if err := run(*system, &s); err != nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		os.Exit(1)
	}
}

func run(system string, s *summary) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	parts, known := map[string][]part{
		"": {
			{"NATS", namespace, framework.NATS().With("jetstream"), s.restartNATS},
			{"Garage", garageNamespace, framework.GarageQuick(), s.restartGarage},
		},
		"nats":   {{"NATS", namespace, framework.NATS().With("jetstream"), tourNATS}},
		"garage": {{"Garage", garageNamespace, framework.Garage(), tourGarage}},
	}[system]
	tour := map[string]func(context.Context, *summary) error{images.Rook: tourRook, images.Backup: tourBackup}[system]
	if !known && tour == nil {
		return fmt.Errorf("unknown system %q: choose nats, garage, rook or backup", system)
	}
	// A second demo would replace this one's cluster. An abstract socket is a lock that leaves no file behind.
	lock, err := net.Listen("unix", "@holdfast-demo")
	if err != nil {
		return errors.New("another demo is running on this host: wait for it or interrupt it")
	}
	defer lock.Close()
	if tour != nil {
		err = tour(ctx, s)
	} else {
		err = runParts(ctx, parts, s)
	}
	downErr := s.measure("removing the cluster", func() error { return framework.Down(clusterName) })
	return errors.Join(err, downErr, s.write(os.Stdout))
}

func runParts(ctx context.Context, parts []part, s *summary) error {
	systems := make([]framework.System, 0, len(parts))
	for _, p := range parts {
		systems = append(systems, p.system)
	}
	var env *framework.Env
	if err := s.measure("preparing tools and starting Kubernetes", func() (err error) {
		config := cluster.Config{Name: clusterName, Nodes: len(serverNodes) + 1, VolumeDisks: true, Progress: os.Stdout}
		if env, err = framework.Up(ctx, config, systems...); err == nil {
			_, err = env.Kubectl(ctx, "cordon", clientNode)
		}
		return err
	}); err != nil {
		return err
	}
	for _, p := range parts {
		prepare := func() error { return p.prepare(ctx, env) }
		if err := s.measure(p.title+": building images and installing the operator", prepare); err != nil {
			return err
		}
		if err := s.measure(p.title+": running under load", func() error { return p.run(ctx, env) }); err != nil {
			return err
		}
	}
	return nil
}

func (p part) prepare(ctx context.Context, env *framework.Env) error {
	if err := env.Use(ctx, p.system); err != nil {
		return err
	}
	if err := env.LoadImages(ctx, images.Ledger); err != nil {
		return err
	}
	return env.Client.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: p.namespace}})
}

// logf prints a line prefixed with the elapsed time.
func logf(format string, args ...any) {
	fmt.Printf("%5.0fs  %s\n", time.Since(start).Seconds(), fmt.Sprintf(format, args...))
}
