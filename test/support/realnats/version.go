package realnats

import (
	"cmp"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/test/support/tier"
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
// It marks the test as exhaustive, because a plain "make test" builds only the newest version.
func Oldest(tb testing.TB) (version, program string) {
	tb.Helper()
	tier.Exhaustive(tb)
	first, _, _ := strings.Cut(os.Getenv(serversVariable), ",")
	version, program, _ = strings.Cut(first, "=")
	return version, program
}

// Programs returns the programs in HOLDFAST_NATS_SERVERS by version, and fails the test if there are none. A plain
// "make test" builds only the newest. A skipped subtest then makes "make test-left-out" repeat the test with all.
func Programs(t *testing.T) map[string]string {
	t.Helper()
	programs := map[string]string{}
	for entry := range strings.SplitSeq(os.Getenv(serversVariable), ",") {
		if version, path, ok := strings.Cut(strings.TrimSpace(entry), "="); ok {
			programs[version] = path
		}
	}
	if len(programs) == 0 {
		t.Fatal(serversVariable + " is not set: run the tests through make")
	}

	if tier.Quick() {
		t.Run("older versions", func(t *testing.T) { tier.Exhaustive(t) })
	}
	return programs
}
