package launcher

import (
	"fmt"
	"os"
	"syscall"
)

// launch starts the program even if the limit cannot be raised.
func launch(argv []string) error {
	// Go raises the limit for itself, but restores it for the next program unless it is set explicitly.
	var limit syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	if err == nil {
		limit.Cur = limit.Max
		err = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "Could not raise the limit of open files:", err)
	}
	return syscall.Exec(argv[0], argv, os.Environ())
}
