//go:build !linux

package volumecheck

import "errors"

// The check runs only in Pods. These let the kubectl plugin, which imports the package, compile for other systems.

func isLocked(string) bool { return false }

func checkWritable(string) error { return errors.ErrUnsupported }

func ownerOf(string) (user, group int, known bool) { return 0, 0, false }
