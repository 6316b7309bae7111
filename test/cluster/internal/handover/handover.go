// Package handover gives copies of root's files to the user who ran sudo.
package handover

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
)

// Copy creates dir with a copy of each file under its base name. Only root and the user who ran sudo, or without sudo
// the current user, can access it. That user owns the directory too, because kubectl creates a lock file beside a
// kubeconfig that it edits.
func Copy(dir string, files ...string) error {
	uid, gid, err := recipient()
	if err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	for _, file := range files {
		target := filepath.Join(dir, filepath.Base(file))
		if err := copyPrivately(file, target); err != nil {
			return err
		}
		if err := os.Chown(target, uid, gid); err != nil {
			return err
		}
	}

	// The directory changes its owner last, so that root never writes where another user can place a symbolic link.
	return os.Chown(dir, uid, gid)
}

func recipient() (uid, gid int, err error) {
	if os.Getenv("SUDO_UID") == "" {
		return os.Geteuid(), os.Getegid(), nil
	}
	uid, uidErr := strconv.Atoi(os.Getenv("SUDO_UID"))
	gid, gidErr := strconv.Atoi(os.Getenv("SUDO_GID"))
	if err := errors.Join(uidErr, gidErr); err != nil {
		return 0, 0, fmt.Errorf("reading SUDO_UID and SUDO_GID: %w", err)
	}
	return uid, gid, nil
}

// copyPrivately copies a file with only its owner's permissions.
func copyPrivately(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	info, err := source.Stat()
	if err != nil {
		return err
	}

	target, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, info.Mode().Perm()&0o700)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Close())
}
