//go:build linux && e2e

package rooklvm_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/holdfast-dev/holdfast/test/e2e/realceph"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// runInGuest runs this test binary in a virtual machine that has no network, and only blank disks with the given
// serial numbers besides its root file system. Software emulation works on any host.
func runInGuest(t *testing.T, serials ...string) {
	t.Helper()
	box, err := toolbox.New(".", t.Output())
	must(t, err)
	must(t, toolbox.EnsureNeeds(t.Context(), t.Output(), toolbox.Need{Command: "mkfs.ext4", Package: "e2fsprogs"}))
	rootfs, err := realceph.RootFS(t.Context(), box, realceph.Stable)
	must(t, err)
	vm, err := box.Debian(t.Context(), realceph.Stable, "extract",
		"qemu-system-x86", "linux-image-cloud-amd64", "busybox-static")
	must(t, err)
	dir := t.TempDir()
	sh(t, "mkfs.ext4 -q -d %q %q 4G", rootfs, dir+"/root")
	writeInitramfs(t, box, vm, dir+"/initramfs")

	libraries := vm + "/usr/lib/x86_64-linux-gnu"
	qemu := exec.CommandContext(t.Context(), libraries+"/ld-linux-x86-64.so.2", "--library-path", libraries,
		vm+"/usr/bin/qemu-system-x86_64", "-L", vm+"/usr/share/qemu", "-L", vm+"/usr/share/seabios",
		"-nodefaults", "-display", "none", "-serial", "stdio", "-no-reboot",
		"-accel", "tcg,thread=multi", "-cpu", "Westmere", "-smp", "2", "-m", "4096",
		"-kernel", sh(t, "ls %q/boot/vmlinuz-*", vm), "-initrd", dir+"/initramfs",
		// Without address randomization, QEMU can reuse translated code across processes.
		"-append", "console=ttyS0 quiet panic=-1 mitigations=off norandmaps")
	for _, serial := range append([]string{"root"}, serials...) {
		file := filepath.Join(dir, serial)
		sh(t, "truncate --size=8G %q", file)
		qemu.Args = append(qemu.Args, "-drive", fmt.Sprintf("if=none,id=%s,format=raw,cache=unsafe,file=%s", serial, file),
			"-device", fmt.Sprintf("virtio-blk-pci,drive=%[1]s,serial=%[1]s", serial))
	}
	var console bytes.Buffer
	qemu.Stdout = io.MultiWriter(&console, t.Output())
	qemu.Stderr, qemu.SysProcAttr = qemu.Stdout, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, qemu.Run())
	if !strings.Contains(console.String(), "guest exit code 0") {
		t.Fatal("the test failed in the guest")
	}
}

func writeInitramfs(t *testing.T, box *toolbox.Box, vm, target string) {
	t.Helper()
	self, err := os.Executable()
	must(t, err)
	files := map[string]string{"/init": "testdata/init", "/busybox": vm + "/usr/bin/busybox", "/files/test": self}
	for path, source := range realceph.Files(box) {
		files["/files"+path] = source
	}
	for i, module := range []string{"virtio_blk", "xts", "dm-mod", "dm-crypt"} {
		files[fmt.Sprintf("/modules/%d.ko.xz", i)] = sh(t, "find %q/usr/lib/modules -name %s.ko.xz", vm, module)
	}
	dir := t.TempDir()
	for path, source := range files {
		sh(t, "install -D %q %q", source, dir+path)
	}
	sh(t, "cd %q; ./busybox unxz modules/*; find . | ./busybox cpio -o -H newc >%q", dir, target)
}

// sh runs a shell script and returns its trimmed standard output.
func sh(t *testing.T, format string, args ...any) string {
	t.Helper()
	out, err := run(t.Context(), "bash", "-ec", fmt.Sprintf(format, args...))
	must(t, err)
	return strings.TrimSpace(string(out))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
