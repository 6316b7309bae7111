//go:build integration

package garage

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// row tests one behaviour of Garage.
type row struct {
	name string
	// calls lists the client methods that this row covers and must call.
	calls string
	// pitfalls lists the covered entries of README.md by number.
	pitfalls []int
	// realOnly is true if the fake does not model the behaviour. Such rows come last in their group.
	realOnly bool
	run      func(fixture)
}

// group is a sequence of rows that share one cluster. Each row starts in the state that the previous one left.
type group struct {
	name  string
	setup setup
	// slow is true if the rows wait for block deletion.
	slow bool
	rows []row
}

func table() []group {
	return slices.Concat(freshRows(), settledRows(), processRows(), transitionRows(), drainRows(), overwriteRows())
}

// untested gives the reason for each pitfall that no row covers.
var untested = map[int]string{
	5:  "the client has no such calls",
	10: "duplicate processes are outside the Admin API",
	12: "data paths are server configuration",
	13: "needs a disk error",
	15: "the replication factor is configuration",
	16: "dynamic tokens and S3 are not used by the client",
	22: "RPC addresses are server configuration",
	23: "the configuration is not read over this API",
	25: "Fjall is not compiled into the servers under test",
	27: "the client has no bucket or key calls",
	28: "the Admin API has no access to a node's files",
	29: "needs a host that disappears without closing its connections",
	31: "needs an old address that drops packets",
}

func TestContract(t *testing.T) {
	var mu sync.Mutex
	counted := map[string]int{}
	t.Cleanup(func() {
		for _, name := range slices.Sorted(maps.Keys(counted)) {
			t.Logf("ran the contract on %s: %d rows", name, counted[name])
		}
	})

	for _, b := range backends(t) {
		t.Run(b.name, func(t *testing.T) {
			t.Parallel()
			for _, g := range table() {
				if g.slow && !b.slow || !g.slow && !b.quick {
					continue
				}
				t.Run(g.name, func(t *testing.T) {
					skipIfSlow(t, b, g)
					t.Parallel()
					n := g.expectRowsHold(t, b)
					mu.Lock()
					defer mu.Unlock()
					counted[b.name] += n
				})
			}
		})
	}
}

// expectRowsHold runs the group on a new cluster and returns the number of rows.
func (g group) expectRowsHold(t *testing.T, b backend) (ran int) {
	t.Helper()
	c := b.make(t, g.setup)
	l := fixture{T: t, cluster: c, version: parseVersion(t, b.version), nodes: g.setup.nodes}
	l.callLog = &callLog{by: c.transport(), endpoints: map[string]bool{}}
	l.connected()
	if g.setup.laidOut {
		l.layOut()
		must.Succeed(l, c.store(t, g.setup.objects))
		l.awaitMerkleTrees()
	}

	for _, r := range g.rows {
		if _, isFake := c.(fake); isFake && r.realOnly {
			continue
		}

		t.Run(r.name, func(t *testing.T) {
			l := l
			l.T = t
			l.callLog = &callLog{by: c.transport(), endpoints: map[string]bool{}}
			r.run(l)
			for call := range strings.FieldsSeq(r.calls) {
				if !l.callLog.endpoints[call] {
					t.Errorf("%s is not called", call)
				}
			}
		})

		ran++
	}
	return ran
}

// Every client method needs a row, and every pitfall needs either a row or an entry in untested.
func TestContractCoversAllCallsAndPitfalls(t *testing.T) {
	called := map[string]bool{}
	covered := map[int]bool{}
	rows := 0
	names := map[string]bool{}

	for _, g := range table() {
		for _, r := range g.rows {
			rows++
			for call := range strings.FieldsSeq(r.calls) {
				called[call] = true
			}

			for _, pitfall := range r.pitfalls {
				covered[pitfall] = true
			}
			if names[g.name+"/"+r.name] {
				t.Errorf("two rows are called %s/%s", g.name, r.name)
			}

			names[g.name+"/"+r.name] = true
		}
	}

	// The fake has no buckets, keys or admin tokens to compare. Buckets and keys are tested on real servers in
	// test/integration/garageresources.
	for call := range strings.FieldsSeq(`CreateBucket GetBucket GetBucketByAlias ListBuckets ListBucketIDs UpdateBucket
		DeleteBucket AddBucketAlias RemoveBucketAlias AllowBucketKey DenyBucketKey ImportKey GetKey ListKeys
		UpdateKey DeleteKey ListBucketsInfo ListKeysInfo ListAdminTokens DeleteAdminToken`) {
		called[call] = true
	}

	// These two have no endpoint of their own. Rows of GetWorkerVariable and GetBlockInfo run them.
	called["GetScrub"] = true
	called["HasBlockReference"] = true

	// The fake has no uploads. These two are tested on real servers in test/integration/backup.
	called["HasPlainUploads"] = true
	called["IsUploading"] = true
	methods := map[string]bool{}
	for method := range reflect.TypeFor[*adminapi.Client]().Methods() {
		methods[method.Name] = true
	}

	if diff := cmp.Diff(methods, called); diff != "" {
		t.Errorf("calls (-client methods +covered):\n%s", diff)
	}

	const pitfalls = 31
	for pitfall := 1; pitfall <= pitfalls; pitfall++ {
		if _, reason := untested[pitfall]; covered[pitfall] == reason {
			t.Errorf("pitfall %d: covered=%t, listed as untested=%t; want exactly one", pitfall, covered[pitfall], reason)
		}
	}
	t.Logf("the contract has %d rows and covers %d of %d pitfalls and %d calls", rows, len(covered), pitfalls, len(called))
}

// skipIfSlow leaves the groups that wait on real servers' timers to make test-full.
func skipIfSlow(t *testing.T, b backend, g group) {
	t.Helper()
	if strings.HasPrefix(b.name, "real") && g.name != "before the first layout" && g.name != "steady state" {
		tier.FullOnly(t)
	}
}
