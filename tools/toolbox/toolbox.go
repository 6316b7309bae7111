// Package toolbox provides the pinned third-party programs that make targets and tests use. A tool is prepared on
// first use and cached outside the checkout. It is installed from conda-forge when micromamba, mamba or conda is
// installed and a build exists there. Otherwise it is compiled from the module under tools/ that pins it. On Linux
// other than x86-64, only the tools that have no such module come from conda-forge.
//
// Environment:
//
//	HOLDFAST_CACHE       cache directory; defaults to "holdfast" in the user's cache directory
//	HOLDFAST_PREBUILT    set to 0 to build every tool from source
//	HOLDFAST_CONTAINERD  directory with containerd's binaries; defaults to a build of the pinned version
//	HOLDFAST_KUBERNETES  Kubernetes version, such as 1.37; defaults to the newest that needs no compilation
package toolbox

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
)

// Box prepares and locates tools.
type Box struct {
	// Root is the repository root.
	Root string
	// Cache is the directory that persists between runs.
	Cache string
	// Conda is the path of the conda client. If it is empty, every tool is built from source.
	Conda string
	// Progress receives a line when a tool's preparation starts and ends.
	Progress io.Writer
	// Warnings receives what the user must see even if Progress goes to a log.
	Warnings io.Writer

	kubernetes string
	// preferSource limits the conda client to the tools that have no source build.
	preferSource bool
	hint         sync.Once
	// replaced has the names of the tools whose fallback is in use.
	replaced sync.Map
}

// New returns the Box for the repository that contains dir, configured from the environment.
func New(dir string, progress io.Writer) (*Box, error) {
	root, err := findRoot(dir)
	if err != nil {
		return nil, err
	}
	b := &Box{
		Root:         root,
		Cache:        os.Getenv("HOLDFAST_CACHE"),
		Conda:        findConda(homeDirs()...),
		Progress:     progress,
		Warnings:     os.Stderr,
		preferSource: lacksPrebuilt(runtime.GOOS, runtime.GOARCH),
	}

	if b.Cache == "" {
		base, err := os.UserCacheDir()
		if err != nil {
			return nil, fmt.Errorf("finding a cache directory: %w; set HOLDFAST_CACHE", err)
		}
		b.Cache = filepath.Join(base, "holdfast")
	}

	if wanted := strings.TrimPrefix(os.Getenv("HOLDFAST_KUBERNETES"), "v"); wanted != "" {
		known := append(slices.Clone(PrebuiltKubernetes), SourceKubernetes)
		i := slices.IndexFunc(known, func(v string) bool { return strings.HasPrefix(v+".", wanted+".") })
		if i < 0 {
			return nil, fmt.Errorf("unknown Kubernetes version %q: choose one of %s", wanted, strings.Join(known, ", "))
		}
		b.kubernetes = known[i]
	}
	return b, nil
}

// Prebuilt reports whether conda-forge builds are used instead of source builds.
func (b *Box) Prebuilt() bool { return b.hasConda() && !b.preferSource }

func (b *Box) hasConda() bool { return b.Conda != "" }

// KubernetesVersion returns the selected Kubernetes version, such as "1.34.3".
func (b *Box) KubernetesVersion() string {
	switch {
	case b.kubernetes != "":
		return b.kubernetes
	case b.Prebuilt():
		return Newest(PrebuiltKubernetes)
	}
	return SourceKubernetes
}

// resolve returns the named tool. Its Conda field is nil if it has to be built from source.
func (b *Box) resolve(name string) (Tool, error) {
	if name == Kubernetes {
		name = KubernetesAt(b.KubernetesVersion())
	}
	tools := Tools()
	i := slices.IndexFunc(tools, func(t Tool) bool { return t.Name == name })
	if i < 0 {
		return Tool{}, fmt.Errorf("unknown tool %q", name)
	}
	tool := tools[i]

	// The prebuilt etcd is much older than the one that the source build of Kubernetes is released with.
	needsNewEtcd := name == "etcd" && b.KubernetesVersion() == SourceKubernetes
	if !b.hasConda() || needsNewEtcd || b.preferSource && tool.hasSource() {
		tool.Conda = nil
	}
	if tool.Conda == nil && !tool.hasSource() {
		return Tool{}, fmt.Errorf("%s is only available from conda-forge: unset HOLDFAST_PREBUILT and "+
			"install micromamba with: %s", name, InstallMicromamba)
	}
	installsRust := tool.Crate != nil && b.hasConda()
	if tool.Conda != nil || installsRust {
		tool.Needs = nil
	}
	return tool, nil
}

// Check ensures the host prerequisites of the named tools that are not cached yet, as EnsureNeeds does. Call it
// before any long build, so that a missing prerequisite is reported at once.
func (b *Box) Check(ctx context.Context, names ...string) error {
	var needs []Need
	for _, name := range names {
		tool, err := b.resolve(name)
		if err != nil {
			return err
		}
		dir, err := b.dir(ctx, tool)
		if err != nil {
			return err
		}
		if !isDir(dir) {
			needs = append(needs, tool.Needs...)
		}
	}
	return EnsureNeeds(ctx, b.Progress, needs...)
}

// Bin prepares the tool unless it is cached, and returns the directory of its binaries. See Tool.Fallback for the
// case in which it returns another tool's.
func (b *Box) Bin(ctx context.Context, name string) (string, error) {
	if dir := os.Getenv(ContainerdVariable); name == "containerd" && dir != "" {
		return dir, nil
	}
	tool, err := b.resolve(name)
	if err != nil {
		return "", err
	}
	dir, err := b.dir(ctx, tool)
	if err == nil && !isDir(dir) {
		if b.needsFallback(ctx, tool) {
			return b.Bin(ctx, tool.Fallback)
		}
		err = b.prepare(ctx, tool, dir)
	}
	if err != nil {
		return "", err
	}

	// Prebuilt binaries find their shared libraries relative to their real location.
	return filepath.EvalSymlinks(dir)
}

// Program prepares the tool unless it is cached, and returns the path of one of its binaries.
func (b *Box) Program(ctx context.Context, tool, program string) (string, error) {
	dir, err := b.Bin(ctx, tool)
	return filepath.Join(dir, program), err
}

// NATSVersion prepares a version of nats-server, and returns the version that runs under that name: the same one, or
// FallbackNATSServer.
func (b *Box) NATSVersion(ctx context.Context, version string) (string, error) {
	if _, err := b.Bin(ctx, NATSServer(version)); err != nil {
		return "", err
	}
	if _, replaced := b.replaced.Load(NATSServer(version)); replaced {
		return FallbackNATSServer, nil
	}
	return version, nil
}

func (b *Box) prepare(ctx context.Context, tool Tool, dir string) error {
	unlock, err := lock(filepath.Join(b.Cache, "tools", strings.ReplaceAll(tool.Name, "/", "-")+".lock"))
	if err != nil {
		return err
	}
	defer unlock()
	if isDir(dir) { // another process prepared it while this one waited for the lock
		return nil
	}
	if err := EnsureNeeds(ctx, b.Progress, tool.Needs...); err != nil {
		return err
	}
	b.SuggestConda(b.Progress)
	start := time.Now()

	if tool.Conda != nil {
		fmt.Fprintf(b.Progress, "installing %s from conda-forge\n", tool.Name)
		err = b.installConda(ctx, tool.Conda, dir)
	} else {
		fmt.Fprintf(b.Progress, "building %s from source\n", tool.Name)
		err = b.build(ctx, tool, dir)
	}

	if err == nil {
		fmt.Fprintf(b.Progress, "%s ready after %s\n", tool.Name, time.Since(start).Round(time.Second))
	}
	return err
}

// dir returns the cache entry of a resolved tool. The entry exists only once the tool is complete.
func (b *Box) dir(ctx context.Context, tool Tool) (string, error) {
	if tool.Conda != nil {
		return filepath.Join(b.Cache, "tools", tool.Name, filepath.Base(b.condaPrefix(tool.Conda))), nil
	}
	key, err := b.buildKey(ctx, tool)
	return filepath.Join(b.Cache, "tools", tool.Name, key), err
}
