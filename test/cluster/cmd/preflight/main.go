//go:build linux

// Command preflight checks that this host can run the local cluster and prepare its tools. It compiles in seconds,
// so make runs it before the commands that take minutes to compile.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"

	"github.com/holdfast-dev/holdfast/test/cluster/internal/layout"
	"github.com/holdfast-dev/holdfast/test/cluster/internal/preflight"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

func main() {
	system := flag.String("system", "", "check for the long demo of this system: nats, garage, rook or backup")
	flag.Parse()
	if err := run(context.Background(), *system); err != nil {
		fmt.Fprintln(os.Stderr, "preflight:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, system string) error {
	if !slices.Contains([]string{"", "nats", "garage", "rook", "backup"}, system) {
		return fmt.Errorf("unknown system %q: choose nats, garage, rook or backup", system)
	}
	dir, err := layout.Root()
	if err != nil {
		return err
	}
	if err := preflight.Check(ctx, dir, 1, os.Stderr); err != nil {
		return err
	}
	box, err := toolbox.New(".", os.Stderr)
	if err != nil {
		return err
	}
	tools := preflight.Tools()
	if slices.Contains([]string{"", "garage", "backup"}, system) && !box.Prebuilt() {
		tools = append(tools, toolbox.GarageServer(toolbox.Newest(toolbox.GarageServers)))
	}
	return box.Check(ctx, tools...)
}
