//go:build integration

package backup

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"os"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// releasedRun is what stock clients read from the sources when a run of the released backup was taken.
type releasedRun struct {
	Objects  map[string]object
	Messages map[string][]string
}

// withReleasedBackups runs a test with a copy of the encrypted backup that each released commit wrote, and with the
// contents of its two runs. Users have such backups, so never write the files in testdata/released again.
func withReleasedBackups(t *testing.T, test func(t *testing.T, s schedule, runs []releasedRun)) {
	t.Helper()
	for _, commit := range []string{"14195a074", "0e08e278"} {
		t.Run(commit, func(t *testing.T) {
			if commit != "14195a074" {
				tier.Exhaustive(t)
			}
			t.Parallel()
			folder := "testdata/released/" + commit
			s := schedule{Destination: directory(t, "secret")}
			archive := must.Get(zip.OpenReader(folder + "/destination.zip")) // its paths are too long for a checkout
			defer archive.Close()
			must.Do(os.CopyFS(s.Directory, archive))
			var runs []releasedRun
			must.Do(json.Unmarshal(must.Get(os.ReadFile(folder+"/contents.json")), &runs))
			test(t, s, runs)
		})
	}
}

func TestReleasedBackupIsRestoredAndContinued(t *testing.T) {
	t.Parallel()
	withReleasedBackups(t, expectBackupIsRestoredAndContinued)
}

func expectBackupIsRestoredAndContinued(t *testing.T, s schedule, runs []releasedRun) {
	t.Helper()
	g := startGarage(t)
	accounts := startNATS(t, "", 1)
	buckets := []*bucket{g.bucket("first"), g.bucket("source")}

	expectEqual(t, "runs", len(s.runs(t)), 2)
	for i, want := range runs {
		expectSuccess(t, s.task(task.Verify, i+1))
		expectSuccess(t, s.restoreBucket(i+1, buckets[i]))
		expectSuccess(t, s.restoreStreams(i+1, accounts[i], "ORDERS", "KV_config"))

		expectEqual(t, "objects", buckets[i].contents(), want.Objects)
		expectEqual(t, "messages", accounts[i].messages("ORDERS"), want.Messages["ORDERS"])
		expectEqual(t, "keys", accounts[i].messages("KV_config"), want.Messages["KV_config"])
		expectEqual(t, "the consumer's next message", nextSequence(t, accounts[i], "ORDERS", "billing"), 4)
	}

	s.garage = buckets[1].asSource()
	s.expectVerifiedBackup(t, 3)
	for i := range 2 { // the oldest run that remains is a released one, and then the new one
		prune := s.keepLast(2 - i)
		prune.Retention.AdoptUntil = runName(2)
		expectSuccess(t, prune)

		target := g.bucket(fmt.Sprint("pruned-", i))
		expectFailure(t, s.restoreBucket(1+i, target), task.RunNotFound, "")
		expectSuccess(t, s.restoreBucket(2+i, target))
		expectEqual(t, "objects after a prune", target.contents(), runs[1].Objects)
	}
}

func TestReleasedBackupIsPrunedBesideIncrements(t *testing.T) {
	t.Parallel()
	withReleasedBackups(t, expectBackupIsPrunedBesideIncrements)
}

func expectBackupIsPrunedBesideIncrements(t *testing.T, s schedule, runs []releasedRun) {
	t.Helper()
	accounts := startNATS(t, "", 1)
	source := accounts[0]
	expectSuccess(t, s.restoreStreams(2, source, "ORDERS", "KV_config"))
	s.nats = source.asSource()
	prune := func(count int) {
		t.Helper()
		request := s.keepLast(count)
		request.Retention.AdoptUntil = runName(2)
		expectSuccess(t, request)
	}

	for i, messages := range []int{200, 5} {
		source.publish(messages, func(int) (string, []byte) { return "orders.new", random(1000) })
		s.expectVerifiedBackup(t, 3+i)
	}
	expectEqual(t, "increments", s.increments(), []string{"ORDERS@4"})
	prune(3)

	expectSuccess(t, s.task(task.Verify, 2))
	expectSuccess(t, s.restoreStreams(2, accounts[1], "ORDERS", "KV_config"))
	expectEqual(t, "messages of the released run", accounts[1].messages("ORDERS"), runs[1].Messages["ORDERS"])
	expectEqual(t, "keys of the released run", accounts[1].messages("KV_config"), runs[1].Messages["KV_config"])
	expectFailure(t, s.restoreStreams(1, accounts[2], "KV_config"), task.RunNotFound, "")

	prune(1)
	expectSuccess(t, s.restoreStreams(4, accounts[2], "ORDERS"))
	expectEqual(t, "messages of the increment", accounts[2].messages("ORDERS"), source.messages("ORDERS"))
}

func TestReleasedBackupIsRestoredAsOfATime(t *testing.T) {
	t.Parallel()
	withReleasedBackups(t, expectBackupIsRestoredAsOfATime)
}

func expectBackupIsRestoredAsOfATime(t *testing.T, s schedule, runs []releasedRun) {
	t.Helper()
	target := startNATS(t, "", 1)[0]
	inspect := s.task(task.Inspect, 0)
	inspect.Moment = expectSuccess(t, inspect).Runs[1].Started

	for _, item := range expectSuccess(t, inspect).Items {
		expectEqual(t, "the run of "+item.Name, item.Run, runName(1))
	}
	expectSuccess(t, s.restoreUntil(t, inspect.Moment, target))

	expectEqual(t, "messages", target.messages("ORDERS"), runs[1].Messages["ORDERS"])
	expectEqual(t, "keys", target.messages("KV_config"), runs[1].Messages["KV_config"])
}
