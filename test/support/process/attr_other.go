//go:build !linux

package process

import "syscall"

// DieWithParent returns default attributes. Only Linux can kill a child process when its parent exits.
func DieWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }

// Chroot returns attributes that run a child in its own process group, with dir as its root directory. It needs root.
func Chroot(dir string) *syscall.SysProcAttr { return &syscall.SysProcAttr{Chroot: dir, Setpgid: true} }

// SetThreadHostname does nothing. Only Linux has per-thread hostnames.
func SetThreadHostname(string) {}
