package repository

import (
	"os"

	"golang.org/x/sys/unix"
)

// syncVolume waits until everything written to the file system of dir is on disk. One call costs far less than an
// fsync for each object.
func syncVolume(dir string) error {
	file, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer file.Close()
	return unix.Syncfs(int(file.Fd()))
}

// startWriteback does not wait for the disk. It leaves errors for syncVolume to report.
func startWriteback(name string) {
	if file, err := os.Open(name); err == nil {
		defer file.Close()
		_ = unix.SyncFileRange(int(file.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE)
	}
}

// diskSpace returns the available and the total bytes of the file system of dir.
func diskSpace(dir string) (free, total int64, err error) {
	var stat unix.Statfs_t
	err = unix.Statfs(dir, &stat)
	return int64(stat.Bavail) * stat.Frsize, int64(stat.Blocks) * stat.Frsize, err
}
