package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// PauseImage is the default sandbox image of containerd 2.4.2.
const PauseImage = "registry.k8s.io/pause:3.10.2"

// searchPath is the default PATH plus "/", where the binaries are. Probes and preStop hooks call them by name.
const searchPath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/"

// releaseLargeBuffers makes glibc return freed buffers of 1 MiB or more to the kernel. Otherwise Garage keeps those of
// each admin token hash, and exceeds a memory limit of 512 MiB while idle. The upstream image uses musl instead.
const releaseLargeBuffers = "MALLOC_MMAP_THRESHOLD_=1048576"

// Image groups. GarageFastClock holds the short-delay Garage build and the operator with an accelerated clock.
const (
	NATS            = "nats"
	Garage          = "garage"
	GarageFastClock = "garage-fast-clock"
	Rook            = "rook"
	Backup          = "backup"
)

// source describes a single-binary image, built from a tool or from a package of this repository.
type source struct {
	ref string
	// tool is the toolbox name, or empty for a package of this repository.
	tool string
	// module is the module directory relative to the repository, and pkg the main package relative to the module.
	module, pkg string
	// program is the binary's name in the image root. It is the entrypoint unless command is set.
	program string
	// launcher is another program of the tool and its arguments. If it is set, it is the entrypoint.
	launcher []string
	// command is set if the upstream image has a CMD and no ENTRYPOINT.
	command []string
	// env has further environment variables, as "NAME=value".
	env   []string
	user  string
	ports []string
	// system is the image's group, or empty if every group needs it.
	system string
	// arch is the target GOARCH. It defaults to the host's.
	arch string
}

// sources lists the images that can be built from source.
func sources() []source {
	const unprivileged = "65532:65532"
	list := []source{
		{ref: PauseImage, module: "test/cluster", pkg: "images/pause", program: "pause", user: "65535:65535"},
		{
			ref: Exporter, tool: toolbox.NATSExporter, program: toolbox.NATSExporter,
			ports: []string{"7777/tcp"}, system: NATS,
		},
		{
			ref: Testbox, module: "test/cluster", pkg: "images/testbox", program: "testbox", user: unprivileged,
		},
		{
			ref: "holdfast.dev/nats-cluster-controller:dev", module: ".", pkg: "cmd/nats-cluster-controller",
			program: "nats-cluster-controller", user: unprivileged, system: NATS,
		},
		{
			ref: "holdfast.dev/nats-auth-controller:dev", module: ".", pkg: "cmd/nats-auth-controller",
			program: "nats-auth-controller", user: unprivileged, system: NATS,
		},
		{
			ref: "holdfast.dev/nats-jetstream-controller:dev", module: ".", pkg: "cmd/nats-jetstream-controller",
			program: "nats-jetstream-controller", user: unprivileged, system: NATS,
		},
		{
			ref: "holdfast.dev/garage-operator:dev", module: ".", pkg: "cmd/garage-operator",
			program: "garage-operator", user: unprivileged, system: Garage,
		},
		{
			ref: "holdfast.dev/garage-operator:fast", module: "test/e2e", pkg: "cmd/fast-garage-operator",
			program: "garage-operator", user: unprivileged, system: GarageFastClock,
		},
		{
			ref: ShortDelayGarage(), tool: toolbox.GarageShortDelay, env: []string{releaseLargeBuffers},
			program: "garage", command: []string{"/garage", "server"}, system: GarageFastClock,
		},
		{
			ref: "holdfast.dev/rook-osd-controller:dev", module: ".", pkg: "cmd/rook-osd-controller",
			program: "rook-osd-controller", user: unprivileged, system: Rook,
		},
		{
			ref: "holdfast.dev/backup-controller:dev", module: ".", pkg: "cmd/backup-controller",
			program: "backup-controller", user: unprivileged, system: Backup,
		},
		{
			ref: BackupAgent, module: ".", pkg: "cmd/backup-agent", program: "backup-agent", user: unprivileged,
			system: Backup,
		},
		{ref: Ledger, module: "test/ledger", pkg: "cmd/ledger", program: "ledger", user: unprivileged},
	}

	for _, version := range toolbox.NATSServers {
		list = append(list, source{
			ref: NATSServer(version), tool: toolbox.NATSServer(version), program: "nats-server",
			ports: []string{"4222/tcp", "6222/tcp", "8222/tcp"}, system: NATS,
		})
	}

	for _, version := range toolbox.GarageServers {
		list = append(list, garageSource(version))
	}
	return list
}

// onRequest lists the images that are built only by name, because they need a conda client or take long to compile.
func onRequest() []source {
	const plugin = "velero-plugin-for-aws"
	list := []source{
		garageSource(toolbox.PrebuiltGarage),
		{ref: LocalPath, tool: toolbox.LocalPath, program: "local-path-provisioner"},
		{ref: Velero, tool: toolbox.Velero, program: "velero"},
		{
			ref: VeleroPlugin, tool: toolbox.Velero, program: plugin,
			launcher: []string{"cp-plugin", "/" + plugin, "/target/" + plugin},
		},
	}
	for _, controller := range FluxControllers {
		list = append(list, source{ref: Flux(controller), tool: toolbox.Flux, program: controller, user: "65534:65534"})
	}
	return list
}

func garageSource(version string) source {
	return source{
		ref: GarageServer(version), tool: toolbox.GarageServer(version), program: "garage",
		command: []string{"/garage", "server"}, env: []string{releaseLargeBuffers}, system: Garage,
	}
}

// Of returns the references of the images in the given groups, including those shared by all groups.
func Of(systems ...string) []string {
	return names(slices.DeleteFunc(sources(), func(s source) bool {
		return s.system != "" && !slices.Contains(systems, s.system)
	}))
}

// Pause builds the sandbox image in the box's cache and returns the archive's path.
func Pause(ctx context.Context, box *toolbox.Box) (string, error) {
	paths, err := Build(ctx, box, filepath.Join(box.Cache, "images"), PauseImage)
	if err != nil {
		return "", err
	}
	return paths[0], nil
}

// Build writes one archive per reference to dir and returns the paths in order. Up-to-date archives are kept. Without
// references it builds all images, skipping those whose main package is missing from the checkout.
func Build(ctx context.Context, box *toolbox.Box, dir string, refs ...string) ([]string, error) {
	return BuildFor(ctx, box, "", dir, refs...)
}

// BuildFor is like Build for the given GOARCH. Only this repository's own programs can be cross-compiled.
func BuildFor(ctx context.Context, box *toolbox.Box, arch, dir string, refs ...string) ([]string, error) {
	wanted := sources()
	all := append(sources(), onRequest()...)
	if len(refs) > 0 {
		wanted = nil
	}

	for _, ref := range refs {
		i := slices.IndexFunc(all, func(s source) bool { return s.ref == ref })
		if i < 0 {
			return nil, fmt.Errorf("unknown image %q; choose from %s", ref, strings.Join(names(all), ", "))
		}
		wanted = append(wanted, all[i])
	}

	var paths []string
	for _, s := range wanted {
		s.arch = arch
		program, err := s.binary(ctx, box)
		if errors.Is(err, fs.ErrNotExist) && len(refs) == 0 {
			fmt.Fprintf(box.Progress, "skipping image %s: %v\n", s.ref, err)
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("image %s: %w", s.ref, err)
		}
		path, err := s.write(dir, program)
		if err != nil {
			return nil, err
		}
		paths = append(paths, path)
	}
	return paths, nil
}

// Retag builds the image ref under another tag in dir, and returns the archive's path.
func Retag(ctx context.Context, box *toolbox.Box, dir, ref, tag string) (string, error) {
	for _, s := range sources() {
		if s.ref != ref {
			continue
		}
		program, err := s.binary(ctx, box)
		if err != nil {
			return "", fmt.Errorf("image %s: %w", ref, err)
		}
		s.ref = ref[:strings.LastIndex(ref, ":")+1] + tag
		return s.write(dir, program)
	}
	return "", fmt.Errorf("unknown image %q", ref)
}

// FromBinary writes an image of a host binary and its shared libraries to dir, and returns the archive's path. ref must
// include a registry and a tag.
func FromBinary(dir, ref, binary string) (string, error) {
	if !strings.Contains(filepath.Base(ref), ":") || !strings.Contains(ref, "/") {
		return "", fmt.Errorf("image reference %q: include a registry and a tag, as in registry.example/name:tag", ref)
	}
	return source{ref: ref, program: filepath.Base(binary)}.write(dir, binary)
}

// Shell writes an image of the host's sh and a few file utilities to dir, and returns the archive's path. It stands in
// for busybox.
func Shell(dir, ref string) (string, error) {
	files := map[string]string{}
	programs := []string{"/bin/sh", "/bin/sed", "/bin/mkdir", "/bin/rm", "/bin/cp", "/bin/sync", "/usr/bin/diff"}
	for _, program := range programs {
		shared, err := libraries(program)
		if err != nil {
			return "", err
		}
		maps.Copy(files, shared)
		files[program] = program
	}
	config := v1.Config{Env: []string{searchPath, "LD_LIBRARY_PATH=" + strings.Join(dirsOf(files), ":")}, WorkingDir: "/"}
	return image{Ref: ref, Files: files, Config: config, Arch: runtime.GOARCH}.write(dir)
}

// FromRootFS writes an image of a root file system to dir, and returns the archive's path. The content of rootfs must
// never change. files maps additional image paths to host paths.
func FromRootFS(dir, ref, rootfs string, files map[string]string, entrypoint ...string) (string, error) {
	config := v1.Config{Entrypoint: entrypoint, Env: []string{searchPath}, WorkingDir: "/"}
	return image{Ref: ref, RootFS: rootfs, Files: files, Config: config, Arch: runtime.GOARCH}.write(dir)
}

// write archives the program and its shared libraries in dir, and returns the path.
func (s source) write(dir, program string) (string, error) {
	i := s.image(program)
	shared, err := libraries(program)
	if err != nil {
		return "", err
	}

	// Move the libraries of a conda prefix to a fixed path. A volume could hide the cache path, such as /tmp.
	for _, file := range sortedKeys(shared) {
		if s.tool != "" && filepath.Dir(file) == filepath.Join(program, "..", "..", "lib") {
			delete(shared, file)
			shared["/usr/local/lib/"+filepath.Base(file)] = file
		}
	}

	if len(shared) > 0 {
		maps.Copy(i.Files, shared)
		i.Config.Env = append(i.Config.Env, "LD_LIBRARY_PATH="+strings.Join(dirsOf(shared), ":"))
	}
	return i.write(dir)
}

func (s source) image(program string) image {
	entry := "/" + s.program
	config := v1.Config{Entrypoint: []string{entry}, Env: []string{searchPath}, WorkingDir: "/", User: s.user}
	config.Env = append(config.Env, s.env...)
	if s.command != nil {
		config.Entrypoint = nil
		config.Cmd = s.command
	}

	for _, port := range s.ports {
		if config.ExposedPorts == nil {
			config.ExposedPorts = map[string]struct{}{}
		}
		config.ExposedPorts[port] = struct{}{}
	}

	files := map[string]string{entry: program}
	if s.launcher != nil {
		config.Entrypoint = s.launcher
		files["/"+s.launcher[0]] = filepath.Join(filepath.Dir(program), s.launcher[0])
	}
	return image{Ref: s.ref, Files: files, Config: config, Arch: cmp.Or(s.arch, runtime.GOARCH)}
}

func names(list []source) []string {
	var out []string
	for _, s := range list {
		out = append(out, s.ref)
	}
	return out
}

// dirsOf returns the distinct directories of the files. The image has no linker cache, so it needs them in
// LD_LIBRARY_PATH.
func dirsOf(files map[string]string) []string {
	var dirs []string
	for _, file := range sortedKeys(files) {
		if folder := filepath.Dir(file); !slices.Contains(dirs, folder) {
			dirs = append(dirs, folder)
		}
	}
	return dirs
}
