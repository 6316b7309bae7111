package volumecheck

import (
	"os"
	"path/filepath"
	"syscall"
)

// isLocked reports whether another process is known to have a lock on the file. It takes none.
func isLocked(path string) bool {
	file, err := os.Open(filepath.Clean(path))
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()

	lock := syscall.Flock_t{Type: syscall.F_WRLCK}
	err = syscall.FcntlFlock(file.Fd(), syscall.F_GETLK, &lock)
	return err == nil && lock.Type != syscall.F_UNLCK
}

func checkWritable(path string) error {
	const readAndWrite = 0o6
	return syscall.Access(path, readAndWrite)
}

// ownerOf returns the owner of a file or, if its directory denies that, of the directory.
func ownerOf(path string) (user, group int, known bool) {
	for _, candidate := range []string{path, filepath.Dir(path)} {
		var info syscall.Stat_t
		if err := syscall.Stat(candidate, &info); err == nil {
			return int(info.Uid), int(info.Gid), true
		}
	}
	return 0, 0, false
}
