// Package launcher starts Garage with its hard limit of open files.
//
// Under systemd, containerd 2 gives a container a soft limit of 1,024. Garage does not raise it, a Pod spec cannot, and
// Garage's image has no shell. An init container therefore copies the operator's binary into the Pod. That copy raises
// the limit, which needs no privilege, and replaces itself with Garage.
package launcher

import (
	"errors"
	"fmt"
	"io"
	"os"
)

// The operator's subcommands.
const (
	// InstallCommand takes the path to which it copies the binary.
	InstallCommand = "install-launcher"
	// LaunchCommand takes the command line to run.
	LaunchCommand = "launch"
)

// Handles reports whether the arguments, without the program's name, are meant for Run.
func Handles(args []string) bool {
	return len(args) > 1 && (args[0] == InstallCommand || args[0] == LaunchCommand)
}

// Run runs a subcommand. LaunchCommand returns only if it fails.
func Run(args []string) error {
	if args[0] == InstallCommand {
		return install(args[1])
	}
	return fmt.Errorf("starting %s: %w", args[1], launch(args[1:]))
}

// install replaces an earlier copy, which remains if the Pod's Kubernetes node has restarted.
func install(path string) error {
	self, err := os.Open("/proc/self/exe")
	if err != nil {
		return err
	}
	defer self.Close()

	if err := os.RemoveAll(path); err != nil {
		return err
	}
	target, err := os.Create(path)
	if err != nil {
		return err
	}

	_, copyErr := io.Copy(target, self)
	modeErr := target.Chmod(0o755) // Garage can run as another user, and the runtime's umask can be strict
	syncErr := target.Sync()
	return errors.Join(copyErr, modeErr, syncErr, target.Close())
}
