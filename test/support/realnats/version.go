package realnats

import (
	"cmp"
	"os"
	"strings"
)

// PinnedVersion is the nats-server version that the samples name.
const PinnedVersion = "2.15.4"

const serversVariable = "HOLDFAST_NATS_SERVERS"

// Version returns the version of the program in ProgramVariable, which is the last in HOLDFAST_NATS_SERVERS. It is
// older than PinnedVersion where the Go toolchain for that could not be downloaded.
func Version() string {
	servers := strings.Split(os.Getenv(serversVariable), ",")
	version, _, _ := strings.Cut(servers[len(servers)-1], "=")
	return cmp.Or(version, PinnedVersion)
}

// Oldest returns the first version and program in HOLDFAST_NATS_SERVERS, for tests of a defect that was fixed since.
func Oldest() (version, program string) {
	first, _, _ := strings.Cut(os.Getenv(serversVariable), ",")
	version, program, _ = strings.Cut(first, "=")
	return version, program
}
