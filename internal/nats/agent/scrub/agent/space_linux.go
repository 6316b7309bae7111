package agent

import "syscall"

func measure(dir string) (Space, error) {
	var stat syscall.Statfs_t
	if err := syscall.Statfs(dir, &stat); err != nil {
		return Space{}, err
	}

	blockSize := uint64(stat.Frsize)
	space := Space{Size: stat.Blocks * blockSize, Free: stat.Bavail * blockSize}
	hasInodeLimit := stat.Files > 0
	if hasInodeLimit && stat.Ffree == 0 {
		space.Free = 0
	}
	return space, nil
}
