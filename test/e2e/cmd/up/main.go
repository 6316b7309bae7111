//go:build linux

// Command up starts a local Kubernetes cluster with both operators installed and the images of the quickstart
// samples loaded. The cluster keeps running until "make down".
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
)

const nextSteps = `
Kubernetes %s is running with the operators. The default Garage image is %s.

  export KUBECONFIG=%s
  export PATH=%s:$PATH
  kubectl apply -f config/samples/quickstart.yaml -f config/samples/garage-quickstart.yaml
  kubectl wait natscluster/demo garagecluster/garage --for=condition=Ready --timeout=5m

Remove the cluster with: %s
`

// fromSource is the value of -garage that selects the newest Garage instead of a prebuilt one.
const fromSource = "source"

func main() {
	config := cluster.Config{Progress: os.Stdout}
	flag.StringVar(&config.Name, "name", cluster.DefaultName, "cluster name")
	flag.IntVar(&config.Nodes, "nodes", cluster.DefaultNodes, "number of Kubernetes nodes")
	flag.BoolVar(&config.Hardened, "hardened", false, "use the hardened profile; see test/cluster/README.md")
	replace := flag.Bool("replace", false, "delete a running cluster of the same name, including its data")
	system := flag.String("system", "", "backup also installs the backup controller")
	build := flag.String("garage", "", "source compiles the newest Garage, which drains need")
	flag.Parse()
	if err := run(config, *system, *build, *replace); err != nil {
		fmt.Fprintln(os.Stderr, "up:", err)
		os.Exit(1)
	}
}

func run(config cluster.Config, system, build string, replace bool) error {
	if system != "" && system != images.Backup {
		return fmt.Errorf("unknown system %q: choose backup, or none", system)
	}
	if build != "" && build != fromSource {
		return fmt.Errorf("unknown Garage build %q: choose %s, or none", build, fromSource)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	down := "make down"
	if os.Getenv("SUDO_UID") != "" {
		down = `sudo env "PATH=$PATH" ` + down
	}
	if config.Name != cluster.DefaultName {
		down += " ARGS=--name=" + config.Name
	}
	if existing, err := cluster.Open(config.Name); err == nil && existing.Started() && !replace {
		return fmt.Errorf("cluster %s is already running with KUBECONFIG=%s; to start over, first run: %s",
			config.Name, existing.UserKubeconfig(), down)
	}
	nats := framework.NATSWithAllControllers()
	garage := framework.GarageQuick()
	if build == fromSource {
		garage = framework.Garage()
	}
	syscall.Umask(0o022) // the user who ran sudo must be able to reach the cluster's UserDir
	env, err := framework.Up(ctx, config, nats, garage)
	if err != nil {
		return err
	}
	fmt.Println("building the kubectl plugin")
	if err := handOver(ctx, env); err != nil {
		return err
	}
	fmt.Println("building the images and installing the operators")
	systems := []framework.System{nats, garage.WithDefaultImage(env.Box)}
	if system == images.Backup {
		systems = append(systems, framework.Backup())
	}
	for _, one := range systems {
		if err := env.Use(ctx, one); err != nil {
			return err
		}
	}
	if err := env.LoadImages(ctx, images.Ledger); err != nil { // for "make check-platform"
		return err
	}

	c := env.Cluster
	image := garage.GarageImage(env.Box)
	fmt.Printf(nextSteps, c.KubernetesVersion(), image, c.UserKubeconfig(), c.UserDir(), down)
	return nil
}

// handOver gives the kubeconfig, kubectl and the plugin to the user who ran sudo.
func handOver(ctx context.Context, env *framework.Env) error {
	dir, err := os.MkdirTemp("", "holdfast-plugin-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if _, err := env.BuildPlugin(ctx, dir); err != nil {
		return err
	}
	return env.Cluster.HandOver(filepath.Join(dir, "kubectl-holdfast"))
}
