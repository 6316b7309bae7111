//go:build linux && e2e

package images

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// An image of a dynamic program must hold all that the program needs: it is run here with the image's files
// as its root, by a user who owns none of them.
func TestDynamicProgramRunsInItsImage(t *testing.T) {
	program, err := exec.LookPath("ls")
	if err != nil {
		t.Fatal(err)
	}
	archive, err := FromBinary(t.TempDir(), "test.example/tools/ls:1", program)
	if err != nil {
		t.Fatal(err)
	}
	img := open(t, archive)
	config, err := img.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	root := unpack(t, img)
	cmd := &exec.Cmd{
		Path: config.Config.Entrypoint[0], Args: []string{"ls", "/"}, Env: config.Config.Env, Dir: config.Config.WorkingDir,
		SysProcAttr: &syscall.SysProcAttr{Chroot: root, Credential: &syscall.Credential{Uid: 1000, Gid: 1000}},
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("run in the image (this test needs root for chroot): %v\n%s", err, out)
	}
	if !strings.Contains(string(out), "ls\n") {
		t.Errorf("the root of the image holds %q, not the program", out)
	}
}
