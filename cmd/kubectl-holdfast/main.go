// Command kubectl-holdfast is the kubectl plugin for Garage, NATS and Rook clusters.
package main

import (
	"context"
	"os"
	"path/filepath"

	"github.com/go-logr/logr"
	"github.com/spf13/cobra"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/cli"
)

func main() {
	// The libraries also return the errors that they log.
	log.SetLogger(logr.Discard())
	klog.SetLogger(logr.Discard())

	args := os.Args[1:]
	// kubectl completes a plugin's arguments by running a program of this name.
	if filepath.Base(os.Args[0]) == "kubectl_complete-holdfast" {
		args = append([]string{cobra.ShellCompRequestCmd}, args...)
	}
	streams := genericiooptions.IOStreams{In: os.Stdin, Out: os.Stdout, ErrOut: os.Stderr}
	os.Exit(cli.Run(context.Background(), args, streams))
}
