package toolbox

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// build compiles the tool in a temporary directory and renames that to dir, so dir is never incomplete.
func (b *Box) build(ctx context.Context, tool Tool, dir string) error {
	tmp := dir + ".part"
	if err := errors.Join(os.RemoveAll(tmp), os.MkdirAll(tmp, 0o755)); err != nil {
		return err
	}
	builder := b.buildGo
	if tool.Crate != nil {
		builder = b.buildCrate
	}
	if err := builder(ctx, tool, tmp); err != nil {
		return err
	}
	for link, program := range tool.Links {
		if err := os.Symlink(program, filepath.Join(tmp, link)); err != nil {
			return err
		}
	}
	return os.Rename(tmp, dir)
}

// buildGo compiles with the compiler flags in GOFLAGS, so that tools and tests share the build cache.
func (b *Box) buildGo(ctx context.Context, tool Tool, tmp string) error {
	for _, program := range slices.Sorted(maps.Keys(tool.Programs)) {
		args := append([]string{"build", "-mod=readonly", "-buildvcs=false"}, buildFlags(tool)...)
		cmd := b.goCommand(ctx, tool, append(args, "-o", filepath.Join(tmp, program), tool.Programs[program])...)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("building %s of tools/%s: %w\n%s", program, tool.Name, err, tail(out))
		}
	}
	return nil
}

// goCommand returns a go command that runs in the tool's module.
func (b *Box) goCommand(ctx context.Context, tool Tool, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = filepath.Join(b.Root, tool.SourceDir())
	cmd.Env = append(os.Environ(), "GOWORK=off", "CGO_ENABLED=0")
	if tool.CGO {
		cmd.Env = append(cmd.Env, "CGO_ENABLED=1")
	}
	if tool.Fallback != "" {
		cmd.Env = append(cmd.Env, "GOTOOLCHAIN=auto")
	}
	return cmd
}

// needsFallback downloads the Go toolchain of a tool that has a fallback, and reports whether that failed. It announces
// a failure once, and does not try again, so that one run uses one version.
func (b *Box) needsFallback(ctx context.Context, tool Tool) bool {
	if tool.Fallback == "" {
		return false
	}
	if _, failed := b.replaced.Load(tool.Name); failed {
		return true
	}
	out, err := b.goCommand(ctx, tool, "version").CombinedOutput()
	if err == nil || ctx.Err() != nil {
		return false
	}

	b.replaced.Store(tool.Name, true)
	fmt.Fprintf(b.Warnings, "warning: using %s in place of %s, whose Go toolchain could not be downloaded:\n%s",
		tool.Fallback, tool.Name, tail(out))
	return true
}

func buildFlags(tool Tool) []string {
	linker := []string{"-s", "-w"}
	for _, name := range slices.Sorted(maps.Keys(tool.Vars)) {
		linker = append(linker, "-X", name+"="+tool.Vars[name])
	}
	flags := []string{"-trimpath", "-ldflags", strings.Join(linker, " ")}
	if len(tool.Tags) > 0 {
		flags = append(flags, "-tags", strings.Join(tool.Tags, ","))
	}
	for _, pattern := range tool.Optimized {
		flags = append(flags, "-gcflags="+pattern+"=-dwarf=false")
	}
	return flags
}

// buildKey returns a hash of all inputs of a source build.
func (b *Box) buildKey(ctx context.Context, tool Tool) (string, error) {
	toolchain, err := exec.CommandContext(ctx, "go", "env", "GOVERSION", "GOOS", "GOARCH").Output()
	if err != nil {
		return "", fmt.Errorf("querying the Go version: %w", err)
	}
	if strings.Contains(os.Getenv("GOFLAGS"), "-gcflags") { // so that a benchmark never reuses the build of a test
		toolchain = append(toolchain, "unoptimized"...)
	}
	sum := sha256.New()
	if c := tool.Crate; c != nil {
		toolchain = fmt.Appendf(nil, "%q %q %+v", profile, buildCargo(*c), c.Patches)
	}
	fmt.Fprintf(sum, "%s %q %v", toolchain, buildFlags(tool), tool.CGO)

	err = filepath.WalkDir(filepath.Join(b.Root, tool.SourceDir()), func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		fmt.Fprintf(sum, "%s %d\n%s", e.Name(), len(content), content)
		return err
	})
	return hex.EncodeToString(sum.Sum(nil))[:16], err
}

func findRoot(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	for ; err == nil; dir = filepath.Dir(dir) {
		if isDir(filepath.Join(dir, "tools", "toolbox")) {
			return dir, nil
		}
		if dir == filepath.Dir(dir) {
			return "", errors.New("not inside the repository: no parent directory contains tools/toolbox")
		}
	}
	return "", err
}

// lock takes an exclusive file lock and returns the function that releases it.
func lock(path string) (func(), error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(fmt.Errorf("locking %s: %w", path, err), f.Close())
	}
	return func() { _ = f.Close() }, nil
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// tail returns the last 4000 bytes of a command's output, where a failed build prints its error.
func tail(out []byte) []byte { return out[max(0, len(out)-4000):] }
