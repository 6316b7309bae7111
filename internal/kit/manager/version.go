package manager

import (
	"cmp"
	"fmt"
	"runtime"
)

// version is set by the linker in release images. See .ko.yaml.
var version string

// versionLine returns the output of --version.
func versionLine(program string) string {
	return fmt.Sprintf("%s %s (%s, %s/%s)",
		program, cmp.Or(version, "devel"), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
