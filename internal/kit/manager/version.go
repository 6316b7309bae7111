package manager

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
)

// version is set by the linker in release images. See .ko.yaml.
var version string

// DevelopmentVersion is the version of a binary that is not part of a release.
const DevelopmentVersion = "devel"

// Version returns the release version of this binary, or DevelopmentVersion.
func Version() string { return cmp.Or(version, installedVersion(), DevelopmentVersion) }

// installedVersion returns the version in "go install ...@version", without its "v". It returns "" for a build in a
// checkout, whose module has no checksum.
func installedVersion() string {
	build, ok := debug.ReadBuildInfo()
	if !ok || build.Main.Sum == "" {
		return ""
	}
	return strings.TrimPrefix(build.Main.Version, "v")
}

// versionLine returns the output of --version.
func versionLine(program string) string {
	return fmt.Sprintf("%s %s (%s, %s/%s)",
		program, Version(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
