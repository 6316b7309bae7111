//go:build linux

// Package guest runs a test in a QEMU virtual machine with Debian's x86-64 kernel, for features that the host's kernel
// may lack. The guest uses cgroup v2. Software emulation works on any host, but is slow.
package guest

import (
	"bytes"
	_ "embed"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// Suite is the Debian release that provides QEMU and the kernel.
const Suite = "trixie"

// variable holds the name of the test in the guest.
const variable = "HOLDFAST_GUEST"

//go:embed init.sh
var initScript []byte

// Config describes a guest.
type Config struct {
	// RootFS is the directory of a Debian system with kmod, udev, mount and iproute2. Run does not modify it.
	RootFS string
	// Files maps paths in the guest to files or directories of the host. A file becomes executable.
	Files map[string]string
	// Disks are the serial numbers of blank 8 GiB disks.
	Disks []string
	// Tap, if set, backs the network interface eth0, which has the address MAC.
	Tap *os.File
	MAC string
}

// Inside reports whether the test is running in the guest.
func Inside() bool { return os.Getenv(variable) != "" }

// Run boots a guest and runs the calling top-level test again in it. It fails the test if that run fails.
func Run(t *testing.T, box *toolbox.Box, config Config) {
	t.Helper()
	var console bytes.Buffer
	must.Succeed(t, command(t, box, config, io.MultiWriter(&console, t.Output())).Run())
	if out := console.String(); !strings.Contains(out, "--- PASS: "+t.Name()) ||
		!strings.Contains(out, "guest exit code 0") {
		t.Fatal("the test failed in the guest")
	}
}

// Start is like Run, but returns at once and ignores the result. The guest ends with the test.
func Start(t *testing.T, box *toolbox.Box, config Config) {
	t.Helper()
	qemu := command(t, box, config, t.Output())
	// The kernel kills QEMU when the thread that started it exits, which Cluster.Dial does to any free thread.
	runtime.LockOSThread()
	must.Succeed(t, qemu.Start())
	t.Cleanup(func() { _ = qemu.Wait() })
}

func command(t *testing.T, box *toolbox.Box, config Config, console io.Writer) *exec.Cmd {
	t.Helper()
	must.Succeed(t, toolbox.EnsureNeeds(t.Context(), t.Output(), toolbox.Need{Command: "mkfs.ext4", Package: "e2fsprogs"}))
	vm, err := box.Debian(t.Context(), Suite, "extract", "qemu-system-x86", "linux-image-cloud-amd64", "busybox-static")
	must.Succeed(t, err)
	dir := t.TempDir()
	writeRootDisk(t, config, vm, dir+"/root")
	writeInitramfs(t, vm, dir+"/initramfs")

	libraries := vm + "/usr/lib/x86_64-linux-gnu"
	qemu := exec.CommandContext(t.Context(), libraries+"/ld-linux-x86-64.so.2", "--library-path", libraries,
		vm+"/usr/bin/qemu-system-x86_64", "-L", vm+"/usr/share/qemu", "-L", vm+"/usr/share/seabios",
		"-nodefaults", "-display", "none", "-serial", "stdio", "-no-reboot",
		"-accel", "tcg,thread=multi", "-cpu", "Westmere", "-smp", "2", "-m", "4096",
		"-kernel", sh(t, "ls %q/boot/vmlinuz-*", vm), "-initrd", dir+"/initramfs",
		// Without address randomization, QEMU can reuse translated code across processes. The TSC is the only clock
		// that is cheap to emulate.
		"-append", "console=ttyS0 quiet panic=-1 mitigations=off norandmaps tsc=reliable clocksource=tsc "+
			"init_on_alloc=0 net.ifnames=0 "+variable+"="+t.Name())

	for _, serial := range append([]string{"root"}, config.Disks...) {
		file := filepath.Join(dir, serial)
		sh(t, "truncate --size=8G %q", file)
		qemu.Args = append(qemu.Args, "-drive", fmt.Sprintf("if=none,id=%s,format=raw,cache=unsafe,file=%s", serial, file),
			"-device", fmt.Sprintf("virtio-blk-pci,drive=%[1]s,serial=%[1]s", serial))
	}

	if config.Tap != nil {
		qemu.ExtraFiles = []*os.File{config.Tap}
		qemu.Args = append(qemu.Args, "-netdev", "tap,id=net,fd=3",
			"-device", "virtio-net-pci,netdev=net,romfile=,mac="+config.MAC)
	}
	qemu.Stdout = console
	qemu.Stderr = console
	qemu.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return qemu
}

// writeRootDisk writes an ext4 image with the root file system, the files, the kernel modules and the test binary.
func writeRootDisk(t *testing.T, config Config, vm, target string) {
	t.Helper()
	self, err := os.Executable()
	must.Succeed(t, err)
	root := target + ".files"
	add := func(path, source string) {
		sh(t, `if [ -f %[1]q ]; then install -D %[1]q %[2]q; else mkdir -p %[2]q; cp --archive -T %[1]q %[2]q; fi`,
			source, root+path)
	}
	add("", config.RootFS)
	add("/test", self)
	add("/usr/lib/modules", vm+"/usr/lib/modules")
	for path, source := range config.Files {
		add(path, source)
	}
	sh(t, "chroot %[1]q /usr/sbin/depmod $(ls %[1]q/usr/lib/modules)", root)
	sh(t, "mkfs.ext4 -q -d %[1]q %[2]q 8G; rm -r %[1]q", root, target)
}

func writeInitramfs(t *testing.T, vm, target string) {
	t.Helper()
	dir := t.TempDir()
	must.Succeed(t, os.WriteFile(dir+"/init", initScript, 0o755))
	sh(t, `cd %q; cp %[2]q/usr/bin/busybox $(find %[2]q/usr/lib/modules -name virtio_blk.ko.xz) .
		./busybox unxz *.xz; find . | ./busybox cpio -o -H newc >%q`, dir, vm, target)
}

// sh runs a shell script and returns its trimmed standard output.
func sh(t *testing.T, format string, args ...any) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "bash", "-ec", fmt.Sprintf(format, args...))
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}
