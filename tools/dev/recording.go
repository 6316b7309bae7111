package main

import (
	"context"
	"flag"
	"path/filepath"
)

// recorder pins the PyPI package that records a terminal as an animated SVG.
const recorder = "termtosvg-ng==1.4.1"

// recordingCommand records the README's animation on the local cluster.
func recordingCommand(ctx context.Context, r *repo, args []string) error {
	if err := parse(flag.NewFlagSet("recording", flag.ContinueOnError), args); err != nil {
		return err
	}
	uvx, err := r.box.Program(ctx, "uv", "uvx")
	if err != nil {
		return err
	}
	return r.run(ctx, ".", "env", "UV_CACHE_DIR="+filepath.Join(r.box.Cache, "uv"),
		"bash", "tools/dev/recording.sh", uvx, "--from", recorder, "termtosvg")
}
