package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

const (
	pluginName = "kubectl-holdfast"
	// completionName is the program through which kubectl completes the plugin's arguments.
	completionName = "kubectl_complete-holdfast"
	// completionScript is that program in an archive. krew refuses an archive that contains a link.
	completionScript = "#!/bin/sh\nexec " + pluginName + " __complete \"$@\"\n"
)

// installPlugin builds the kubectl plugin into a directory.
func installPlugin(ctx context.Context, r *repo, args []string) error {
	set := flag.NewFlagSet("plugin", flag.ContinueOnError)
	dir := set.String("dir", "", "absolute path of the installation directory")
	version := set.String("version", "", "version that the plugin reports")
	if err := parse(set, args); err != nil {
		return err
	}
	if err := r.buildPlugin(ctx, *dir, strings.TrimPrefix(*version, "v")); err != nil {
		return err
	}
	if err := os.Symlink(pluginName, filepath.Join(*dir, completionName)); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}

	r.printf("Installed %s", filepath.Join(*dir, pluginName))
	if !slices.Contains(filepath.SplitList(os.Getenv("PATH")), *dir) {
		r.printf(`kubectl finds it after: export PATH="$PATH:%s"`, *dir)
	}
	return nil
}

// buildPlugin writes the plugin to dir. env is added to the compiler's environment.
func (r *repo) buildPlugin(ctx context.Context, dir, version string, env ...string) error {
	cmd := exec.CommandContext(ctx, "go", "build", "-o", filepath.Join(dir, pluginName),
		"-ldflags=-s -w -X "+rootModule+"/internal/kit/manager.version="+version, "./cmd/"+pluginName)
	cmd.Dir = r.path()
	cmd.Env = append(cmd.Environ(), env...)
	_, err := stdoutOf(cmd)
	return err
}

// archivePlugin packs the plugin in the directory staged, with its completion script and the license.
func (r *repo) archivePlugin(ctx context.Context, staged, archive string) error {
	if err := os.WriteFile(filepath.Join(staged, completionName), []byte(completionScript), 0o755); err != nil {
		return err
	}
	return r.run(ctx, ".", "tar", "-czf", archive, "LICENSE", "-C", staged, pluginName, completionName)
}

// packagePlugin writes one archive per platform to dir, and their krew manifest. platforms is comma-separated, and
// defaults to the host's.
func (r *repo) packagePlugin(ctx context.Context, dir, version, platforms, repositoryURL string) error {
	staged, err := os.MkdirTemp("", "holdfast-plugin-")
	defer os.RemoveAll(staged)
	if err := cmp.Or(err, os.MkdirAll(dir, 0o755)); err != nil {
		return err
	}

	var archives []pluginArchive
	for platform := range strings.SplitSeq(cmp.Or(platforms, runtime.GOOS+"/"+runtime.GOARCH), ",") {
		goos, goarch, valid := strings.Cut(platform, "/")
		if !valid {
			return fmt.Errorf("invalid platform %q in PLUGIN_PLATFORMS: use a form such as darwin/arm64", platform)
		}
		if err := r.buildPlugin(ctx, staged, version, "GOOS="+goos, "GOARCH="+goarch); err != nil {
			return err
		}
		archive := filepath.Join(dir, pluginArchiveName(version, platform))
		if err := r.archivePlugin(ctx, staged, archive); err != nil {
			return err
		}
		r.printf("Wrote %s", archive)
		archives = append(archives, pluginArchive{goos: goos, goarch: goarch, path: archive})
	}
	return writeKrewManifest(dir, repositoryURL, version, archives)
}

// pluginArchiveName returns the name of the plugin's archive for a platform such as "linux/amd64".
func pluginArchiveName(version, platform string) string {
	return fmt.Sprintf("%s-%s-%s.tgz", pluginName, version, strings.ReplaceAll(platform, "/", "-"))
}
