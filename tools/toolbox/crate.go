package toolbox

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// A Crate is a Rust program. The tool's source directory holds a package that depends on the crate: Cargo.toml selects
// the features and Cargo.lock pins every dependency.
type Crate struct {
	// Name and Version identify the published crate.
	Name, Version string
	// Optimized lists the dependencies that are compiled with full optimization.
	Optimized []string
	// Patches are applied before the build, at most one per dependency.
	Patches []Patch
}

// A Patch replaces text in a dependency that has the same version as the program.
type Patch struct {
	// Old must occur exactly once in File of Crate, and is replaced by New.
	Crate, File, Old, New string
}

// buildCrate builds the crate's binary into tmp. All builds of a crate share one target directory, so common
// dependencies are compiled once. That directory is large and is removed after the last build.
func (b *Box) buildCrate(ctx context.Context, tool Tool, tmp string) error {
	crate := *tool.Crate
	work := filepath.Join(b.Cache, "tools", crate.Name, "build")
	unlock, err := lock(work + ".lock")
	if err != nil {
		return err
	}
	defer unlock()
	pinned := filepath.Join(work, "pinned")
	err = errors.Join(
		os.RemoveAll(pinned),
		os.CopyFS(pinned, os.DirFS(filepath.Join(b.Root, tool.SourceDir()))),
		b.cargo(ctx, pinned, "fetch", "--locked"),
	)
	if err == nil {
		err = b.buildPatched(ctx, crate, work, filepath.Join(tmp, crate.Name))
	}
	if left, unknown := b.otherBuildsPending(ctx, tool); err != nil || unknown != nil || left {
		return errors.Join(err, unknown)
	}
	return os.RemoveAll(work)
}

// otherBuildsPending reports whether another build of the same crate is not cached yet.
func (b *Box) otherBuildsPending(ctx context.Context, built Tool) (bool, error) {
	for _, tool := range Tools() {
		if tool.Crate == nil || tool.Crate.Name != built.Crate.Name || tool.Name == built.Name {
			continue
		}
		if dir, err := b.dir(ctx, tool); err != nil || !isDir(dir) {
			return true, err
		}
	}
	return false, nil
}

func (b *Box) buildPatched(ctx context.Context, crate Crate, work, program string) error {
	// Patches change the lock file, so --locked cannot be used. Offline mode keeps every other pin.
	args := []string{"--offline"}
	for _, change := range crate.Patches {
		changed := filepath.Join(work, change.Crate)
		if err := errors.Join(os.RemoveAll(changed), change.apply(crate, changed)); err != nil {
			return err
		}
		args = append(args, "--config", fmt.Sprintf("patch.crates-io.%s.path=%q", change.Crate, changed))
	}
	return b.buildProgram(ctx, crate, work, program, args...)
}

// buildProgram runs cargo and moves the binary to program.
func (b *Box) buildProgram(ctx context.Context, crate Crate, work, program string, more ...string) error {
	target := filepath.Join(work, "target")
	args := append(buildCargo(crate), "--target-dir", target)
	if err := b.cargo(ctx, filepath.Join(work, "pinned"), append(args, more...)...); err != nil {
		return err
	}
	return os.Rename(filepath.Join(target, "release", crate.Name), program)
}

// buildCargo returns the cargo arguments that do not depend on the build directory.
func buildCargo(crate Crate) []string {
	args := []string{"build", "--release", "--package", crate.Name, "--bin", crate.Name}
	for _, hot := range crate.Optimized {
		args = append(args, "--config", "profile.release.package."+hot+".opt-level=3")
	}
	return args
}

// profile selects light optimization, which builds in two thirds of the time.
var profile = []string{
	"CARGO_PROFILE_RELEASE_OPT_LEVEL=1", "CARGO_PROFILE_RELEASE_LTO=off", "CARGO_PROFILE_RELEASE_STRIP=true",
}

// minimumRust is the oldest minor version of Rust 1 that compiles the crates.
const minimumRust = 91

// cargoCommand returns the host's cargo if that is recent and has a C compiler, and otherwise conda-forge's.
func (b *Box) cargoCommand(ctx context.Context, args ...string) (*exec.Cmd, error) {
	program, err := exec.LookPath("cargo")
	if err != nil {
		program = filepath.Join(cargoHome(), "bin", "cargo")
	}
	var minor int
	version, _ := exec.CommandContext(ctx, program, "--version").Output()
	_, _ = fmt.Sscanf(string(version), "cargo 1.%d", &minor)
	if isUsable := minor >= minimumRust && (Need{Command: "gcc"}).met(); isUsable || !b.hasConda() {
		return exec.CommandContext(ctx, program, args...), nil
	}
	bin, err := b.Bin(ctx, rust)
	if err != nil {
		return nil, err
	}
	compilers, _ := filepath.Glob(filepath.Join(bin, "*-conda-linux-gnu-cc"))
	if len(compilers) != 1 {
		return nil, fmt.Errorf("%s has the C compilers %v, want one", bin, compilers)
	}
	prefix := strings.TrimSuffix(compilers[0], "cc")
	cmd := exec.CommandContext(ctx, filepath.Join(bin, "cargo"), args...)
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "RUSTFLAGS=-Clinker="+prefix+"cc",
		"CC="+prefix+"cc", "AR="+prefix+"ar", "RANLIB="+prefix+"ranlib", "NM="+prefix+"nm")
	return cmd, nil
}

// cargo runs cargo in dir.
func (b *Box) cargo(ctx context.Context, dir string, args ...string) error {
	cmd, err := b.cargoCommand(ctx, args...)
	if err != nil {
		return err
	}
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), profile...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("cargo %s in %s: %w\n%s", args[0], dir, err, tail(out))
	}
	return nil
}

// cargoHome returns cargo's home directory, or "" if the user has none.
func cargoHome() string {
	if home := os.Getenv("CARGO_HOME"); home != "" {
		return home
	}
	user, err := os.UserHomeDir()
	if err != nil {
		return ""
	}
	return filepath.Join(user, ".cargo")
}

// copyCrate copies a fetched crate's source to target.
func copyCrate(name, version, target string) error {
	pattern := filepath.Join(cargoHome(), "registry", "src", "*", name+"-"+version)
	found, err := filepath.Glob(pattern)
	if err != nil {
		return err
	}
	if len(found) == 0 {
		return fmt.Errorf("cargo has fetched no %s", pattern)
	}
	return os.CopyFS(target, os.DirFS(found[0]))
}

// apply copies the dependency to target and patches the copy.
func (c Patch) apply(crate Crate, target string) error {
	if err := copyCrate(c.Crate, crate.Version, target); err != nil {
		return err
	}
	file := filepath.Join(target, c.File)
	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if n := bytes.Count(content, []byte(c.Old)); n != 1 {
		return fmt.Errorf("%s %s has %q %d times in %s, not once: the patch is for another version", c.Crate,
			crate.Version, c.Old, n, c.File)
	}
	return os.WriteFile(file, bytes.Replace(content, []byte(c.Old), []byte(c.New), 1), 0o644)
}
