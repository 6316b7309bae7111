package toolbox

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Debian returns a cached directory with packages of a Debian suite and their dependencies. It needs root. variant is
// "essential" for a working system, or "extract" to unpack the packages without configuring them.
func (b *Box) Debian(ctx context.Context, suite, variant string, packages ...string) (string, error) {
	include := strings.Join(packages, ",")
	dir := filepath.Join(b.Cache, "debian", fmt.Sprintf("%s-%s-%.4x", suite, variant, sha256.Sum256([]byte(include))))
	unlock, err := lock(dir + ".lock")
	if err != nil {
		return "", err
	}
	defer unlock()
	if isDir(dir) {
		return dir, nil
	}
	bootstrap := Need{Command: "mmdebstrap", Package: "mmdebstrap debian-archive-keyring"}
	if err := EnsureNeeds(ctx, b.Progress, bootstrap); err != nil {
		return "", err
	}
	fmt.Fprintf(b.Progress, "installing from Debian %s: %s\n", suite, include)
	part := dir + ".part"
	if err := os.RemoveAll(part); err != nil {
		return "", err
	}

	// mmdebstrap ignores the host's configuration of apt, which says whether its mirror is a snapshot of an earlier day.
	dates, err := exec.CommandContext(ctx, "apt-config", "dump", "Acquire::Check-Valid-Until").Output()
	if err != nil {
		return "", fmt.Errorf("apt-config: %w", err)
	}

	validity := cmp.Or(strings.TrimSpace(string(dates)), `Acquire::Check-Valid-Until "true";`)

	// The mount namespace ensures that an interrupted run leaves nothing mounted.
	cmd := exec.CommandContext(ctx, "unshare", "--mount", "mmdebstrap", "--mode=root", "--variant="+variant,
		"--format=directory", "--dpkgopt=force-unsafe-io", "--dpkgopt=path-exclude=/usr/share/doc/*",
		"--dpkgopt=path-exclude=/usr/share/locale/*", "--aptopt="+validity,
		"--include="+include, suite, part, "http://deb.debian.org/debian")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("mmdebstrap: %w\n%s", err, tail(out))
	}
	return dir, os.Rename(part, dir)
}
