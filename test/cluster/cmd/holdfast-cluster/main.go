//go:build linux

// Command holdfast-cluster manages multi-node Kubernetes clusters on the local host.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/test/cluster"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := command().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "holdfast-cluster:", err)
		os.Exit(1)
	}
}

func command() *cobra.Command {
	root := &cobra.Command{
		Use:   "holdfast-cluster",
		Short: "Run a multi-node Kubernetes cluster on this Linux host",
		Long: `Run a multi-node Kubernetes cluster on this Linux host, without a container engine or registry.
Requires root. The host's links, routes, firewall and sysctls are not modified.

Environment:
  HOLDFAST_STATE       directory for cluster state (default /var/lib/holdfast/clusters)
  HOLDFAST_CACHE       directory for tools (default "holdfast" in the user's cache directory)
  HOLDFAST_KUBERNETES  Kubernetes version, such as 1.37
  HOLDFAST_PREBUILT    set to 0 to build all tools from source
  HOLDFAST_DIE_AFTER   for cleanup tests: the phase after which "up" kills itself, one of
                       ` + strings.Join(cluster.Phases(), ", "),
		SilenceUsage: true, SilenceErrors: true,
	}

	name := root.PersistentFlags().String("name", cluster.DefaultName, "the cluster's name")
	root.AddCommand(up(name), down(name), status(name), kubeconfig(name), loadImage(name), node(name), damage(name))
	return root
}

func up(name *string) *cobra.Command {
	var config cluster.Config
	var replace bool
	c := &cobra.Command{
		Use:   "up",
		Args:  cobra.NoArgs,
		Short: "Start the cluster, without any operators",
		RunE: func(c *cobra.Command, _ []string) error {
			if opened, err := cluster.Open(*name); err == nil && opened.Started() && !replace {
				return fmt.Errorf("cluster %s is already running: remove it first, or pass --replace to delete it and its data",
					*name)
			}
			config.Name = *name
			config.Progress = c.ErrOrStderr()
			syscall.Umask(0o022) // the user who ran sudo must be able to reach the cluster's UserDir
			created, err := cluster.Up(c.Context(), config)
			if err != nil {
				return err
			}
			if err := created.HandOver(); err != nil {
				return err
			}
			fmt.Fprintf(c.OutOrStdout(), "Kubernetes %s is up. Next:\n  export KUBECONFIG=%s\n  %s/kubectl get nodes\n",
				created.KubernetesVersion(), created.UserKubeconfig(), created.UserDir())
			return nil
		},
	}

	c.Flags().BoolVar(&replace, "replace", false, "delete a running cluster of the same name, including its data")
	c.Flags().IntVar(&config.Nodes, "nodes", cluster.DefaultNodes, "the number of nodes")
	c.Flags().DurationVar(&config.NodeMonitorGrace, "node-monitor-grace", 0,
		"time without heartbeats after which a node is NotReady (default 50s, minimum 4s)")
	c.Flags().BoolVar(&config.VolumeDisks, "volume-disks", false, "put the volumes on loop devices, for node cut-power")
	c.Flags().BoolVar(&config.Hardened, "hardened", false, "use the hardened profile, which README.md describes")
	c.Flags().StringArrayVar(&config.Images, "image", nil, "an OCI archive to load into every node (repeat for more)")
	return c
}

func down(name *string) *cobra.Command {
	return &cobra.Command{
		Use: "down", Args: cobra.NoArgs,
		Short: "Remove the cluster and its data",
		RunE:  func(c *cobra.Command, _ []string) error { return cluster.Down(c.Context(), *name) },
	}
}

func status(name *string) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Args:  cobra.NoArgs,
		Short: "Show the nodes",
		RunE: withCluster(name, func(c *cobra.Command, opened *cluster.Cluster, _ []string) error {
			nodes, err := opened.Status(c.Context())
			if err != nil {
				return err
			}
			fmt.Fprintf(c.OutOrStdout(), "Kubernetes %s, kubeconfig %s, logs %s\n", opened.KubernetesVersion(),
				opened.Kubeconfig(), opened.Logs())
			out := tabwriter.NewWriter(c.OutOrStdout(), 0, 0, 2, ' ', 0)
			fmt.Fprintln(out, "NODE\tPOWER\tNETWORK\tREADY\tPID")

			for _, n := range nodes {
				power := "off"
				network := "-"
				pid := "-"
				if n.Running {
					power = "on"
					network = "joined"
					pid = fmt.Sprint(n.PID)
				}
				if n.Cut != "" {
					network = "cut " + string(n.Cut)
				}
				fmt.Fprintf(out, "%s\t%s\t%s\t%s\t%s\n", n.Name, power, network, n.Ready, pid)
			}
			return out.Flush()
		}),
	}
}

func kubeconfig(name *string) *cobra.Command {
	return &cobra.Command{
		Use: "kubeconfig", Args: cobra.NoArgs,
		Short: "Print the path of the cluster's kubeconfig",
		RunE: withCluster(name, func(c *cobra.Command, opened *cluster.Cluster, _ []string) error {
			fmt.Fprintln(c.OutOrStdout(), opened.Kubeconfig())
			return nil
		}),
	}
}

func loadImage(name *string) *cobra.Command {
	return &cobra.Command{
		Use: "load-image ARCHIVE...", Args: cobra.MinimumNArgs(1),
		Short: "Load OCI image archives into every running node",
		RunE: withCluster(name, func(c *cobra.Command, opened *cluster.Cluster, archives []string) error {
			for _, archive := range archives {
				if err := opened.LoadImage(c.Context(), archive); err != nil {
					return err
				}
			}
			return nil
		}),
	}
}

func node(name *string) *cobra.Command {
	c := &cobra.Command{Use: "node", Short: "Stop, start, kill, destroy, disconnect or reconnect a node"}
	subcommand := func(use, short string, do func(*cluster.Cluster, context.Context, string) error) *cobra.Command {
		return &cobra.Command{
			Use: use + " NODE", Short: short, Args: cobra.ExactArgs(1),
			RunE: withCluster(name, func(c *cobra.Command, opened *cluster.Cluster, args []string) error {
				return do(opened, c.Context(), args[0])
			}),
		}
	}

	direction := ""
	cut := subcommand("cut", "Disconnect a node from the network, leaving its processes running",
		func(opened *cluster.Cluster, ctx context.Context, node string) error {
			return opened.CutNode(ctx, node, cluster.Direction(direction))
		})
	cut.Flags().StringVar(&direction, "direction", string(cluster.CutBoth), `traffic to drop: "in", "out" or "both"`)

	c.AddCommand(
		subcommand("stop", "Shut a node down cleanly", (*cluster.Cluster).StopNode),
		subcommand("start", "Start a stopped node", (*cluster.Cluster).StartNode),
		subcommand("kill", "Kill every process on a node, keeping unflushed writes", (*cluster.Cluster).KillNode),
		subcommand("destroy", "Kill a node, erase its volumes and delete its Node", (*cluster.Cluster).DestroyNode),
		&cobra.Command{
			Use: "cut-power NODE...", Short: "Kill nodes at once and discard unflushed writes", Args: cobra.MinimumNArgs(1),
			RunE: withCluster(name, func(c *cobra.Command, opened *cluster.Cluster, nodes []string) error {
				return opened.CutPower(c.Context(), nodes...)
			}),
		},
		cut,
		subcommand("join", "Reconnect a node after cut", (*cluster.Cluster).JoinNode),
	)
	return c
}

func damage(name *string) *cobra.Command {
	var namespace string
	c := &cobra.Command{
		Use: "damage PVC PATTERN", Args: cobra.ExactArgs(2),
		Short: "Invert one byte in the first file of a volume that matches the pattern",
		RunE: withCluster(name, func(c *cobra.Command, opened *cluster.Cluster, args []string) error {
			file, err := opened.DamageVolume(c.Context(), namespace, args[0], args[1])
			if err != nil {
				return err
			}
			fmt.Fprintln(c.OutOrStdout(), "Inverted one byte of", file)
			return nil
		}),
	}
	c.Flags().StringVarP(&namespace, "namespace", "n", "default", "the PVC's namespace")
	return c
}

// commandTimeout bounds commands on an existing cluster.
const commandTimeout = 10 * time.Minute

func withCluster(
	name *string, do func(*cobra.Command, *cluster.Cluster, []string) error,
) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		if os.Geteuid() != 0 {
			return errors.New("this command requires root")
		}
		opened, err := cluster.Open(*name)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(c.Context(), commandTimeout)
		defer cancel()
		c.SetContext(ctx)
		return do(c, opened, args)
	}
}
