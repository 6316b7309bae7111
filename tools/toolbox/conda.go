package toolbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
)

// Conda describes a tool's conda-forge build.
type Conda struct {
	// Packages are "name=version" pins.
	Packages []string
	// PyPI are "name==version" pins of Python packages that conda-forge lacks, with all their dependencies. Packages
	// must include pip.
	PyPI []string
	// Dir is the directory of the binaries, relative to the installation prefix.
	Dir string
}

// InstallMicromamba is the shell command that installs micromamba.
const InstallMicromamba = `"${SHELL}" <(curl -L https://micro.mamba.pm/install.sh)`

// findConda returns the path of a conda client, or "" if there is none or prebuilt tools are disabled.
//
// The installer of micromamba does not add it to PATH. It defines a shell function and MAMBA_EXE, and sudo drops both,
// so the last resort is the installer's default directory in each of the home directories.
func findConda(homes ...string) string {
	if os.Getenv("HOLDFAST_PREBUILT") == "0" {
		return ""
	}
	candidates := []string{"micromamba", "mamba", "conda", os.Getenv("MAMBA_EXE")}
	for _, home := range homes {
		candidates = append(candidates, filepath.Join(home, ".local", "bin", "micromamba"))
	}
	for _, candidate := range candidates {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	return ""
}

// homeDirs returns the home directories of the current user and of the user who ran sudo, as far as they are known.
func homeDirs() []string {
	var homes []string
	if home, err := os.UserHomeDir(); err == nil {
		homes = append(homes, home)
	}
	if invoker, err := user.Lookup(os.Getenv("SUDO_USER")); err == nil {
		homes = append(homes, invoker.HomeDir)
	}
	return homes
}

// lacksPrebuilt reports whether conda-forge lacks the local cluster's tools for a platform. It is false for systems
// other than Linux, which run no local cluster and only install tools such as Helm.
func lacksPrebuilt(goos, goarch string) bool { return goos == "linux" && goarch != "amd64" }

func (b *Box) condaPrefix(c *Conda) string {
	pins := strings.Join(slices.Concat(c.Packages, c.PyPI), "+")
	return filepath.Join(b.Cache, "conda", strings.NewReplacer("==", "-", "=", "-").Replace(pins))
}

// installConda installs the packages and then creates dir as a link to their binaries. A conda prefix cannot be
// renamed, so the link is what marks the installation as complete.
func (b *Box) installConda(ctx context.Context, c *Conda, dir string) error {
	prefix := b.condaPrefix(c)
	if err := errors.Join(os.RemoveAll(prefix), os.RemoveAll(dir), os.MkdirAll(filepath.Dir(dir), 0o755)); err != nil {
		return err
	}

	// Installations share the package cache.
	unlock, err := lock(filepath.Join(b.Cache, "conda", ".lock"))
	if err != nil {
		return err
	}
	defer unlock()
	args := []string{"create", "--yes", "--prefix", prefix, "--override-channels", "--channel", "conda-forge"}
	cmd := exec.CommandContext(ctx, b.Conda, append(args, c.Packages...)...)
	cmd.Env = append(os.Environ(), "CONDA_PKGS_DIRS="+filepath.Join(b.Cache, "conda", "pkgs"))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("installing %s from conda-forge: %w\n%s\nSet HOLDFAST_PREBUILT=0 to build from source instead",
			strings.Join(c.Packages, " "), err, tail(out))
	}

	if err := installPyPI(ctx, prefix, c.PyPI); err != nil {
		return err
	}
	return os.Symlink(filepath.Join(prefix, c.Dir), dir)
}

// installPyPI adds Python packages to a conda prefix.
func installPyPI(ctx context.Context, prefix string, pins []string) error {
	if len(pins) == 0 {
		return nil
	}
	args := append([]string{"-m", "pip", "install", "--no-deps", "--no-cache-dir"}, pins...)
	out, err := exec.CommandContext(ctx, filepath.Join(prefix, "bin", "python"), args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("installing %s from PyPI: %w\n%s", strings.Join(pins, " "), err, tail(out))
	}
	return nil
}

// SuggestConda tells the user, once, that tools are built from source, and how to avoid that where it is possible. It
// prints nothing if prebuilt tools are in use.
func (b *Box) SuggestConda(out io.Writer) {
	if b.Prebuilt() {
		return
	}
	b.hint.Do(func() {
		advice := "To download prebuilt ones instead, install micromamba:\n  " + InstallMicromamba
		if b.preferSource {
			advice = "Prebuilt ones are available only for x86-64."
		}
		fmt.Fprintln(out, "Tools are built from source, which can take 30 minutes the first time.", advice)
	})
}
