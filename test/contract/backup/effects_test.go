//go:build integration

package backup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func effects(result task.Result) (all []string) {
	for _, conflict := range result.Conflicts {
		all = append(all, conflict.Name+" "+cmp.Or(string(conflict.Effect), "Overwrite"))
	}
	return all
}

func (a *account) await(t *testing.T, stream string, messages int) {
	t.Helper()
	gomega.NewWithT(t).Eventually(func() uint64 { return a.info(stream).State.Msgs }, time.Minute, 20*time.Millisecond).
		Should(gomega.BeEquivalentTo(messages), stream)
}

func TestRestoreReportsWhatExpires(t *testing.T) {
	tier.FullOnly(t) // it waits for the expiry
	t.Parallel()

	const lifetime = 15 * time.Second
	a := startNATS(t, "", 1)[0]
	ctx := t.Context()
	a.fill(jetstream.StreamConfig{Name: "AGED", MaxAge: lifetime}, 100)
	a.fill(jetstream.StreamConfig{Name: "TTL", AllowMsgTTL: true}, 1)
	must.Get(a.Publish(ctx, "TTL", nil, jetstream.WithMsgTTL(lifetime)))

	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	s.expectVerifiedBackup(t, 1)
	a.await(t, "AGED", 0)
	a.await(t, "TTL", 1)

	must.Do(a.DeleteStream(ctx, "TTL"))
	a.add("AGED", 10)

	restore := s.restoreStreams(1, a, "AGED", "TTL")
	restore.NATS[0].Streams[0].Overwrite = true
	blocked := expectFailure(t, restore, task.WouldOverwrite, "AGED")
	expectEqual(t, "effects", effects(blocked), []string{"AGED Expiry", "TTL Expiry"})
	expectEqual(t, "the untouched target", a.info("AGED").State.LastSeq, 110)

	restore.Accepted = slices.Clone(blocked.Conflicts)
	restore.Accepted[0].Entries = 99 // as if it had been acknowledged when only one had expired
	expectEqual(t, "effects", effects(expectFailure(t, restore, task.WouldOverwrite, "AGED")), []string{"AGED Expiry"})

	restore.Accepted = blocked.Conflicts
	done := expectFailure(t, restore, task.Differs, "has 0 of the copy's 100")
	expectEqual(t, "found", []int64{*done.Items[0].Found, *done.Items[1].Found}, []int64{0, 1})

	expectSuccess(t, s.restoreStreams(1, a, "AGED>OLD", "TTL>KEPT"))
	expectEqual(t, "messages of the copies", len(a.messages("OLD"))+len(a.messages("KEPT")), 102)
}

func TestRestoredSourcesContinue(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	for _, replicas := range tier.Scale([]int{1}, []int{1, 3}) {
		accounts := startNATS(t, "", replicas)
		a := accounts[0]
		b := accounts[1]
		all := jetstream.StreamConfig{Name: "ALL", Replicas: replicas, Sources: []*jetstream.StreamSource{{Name: "ORDERS"}}}
		for account, messages := range map[*account]int{a: 100, b: 0} { // b has what its resources would create
			account.fill(jetstream.StreamConfig{Name: "ORDERS", Replicas: replicas}, messages)
			account.fill(all, 0)
		}

		s := schedule{Destination: directory(t, ""), nats: a.asSource()}
		expectSuccess(t, s.task(task.Backup, 1))

		a.add("ORDERS", 5)
		a.await(t, "ALL", 105)
		expectSuccess(t, s.task(task.Backup, 2))

		alone := expectFailure(t, s.restoreStreams(1, a, "ORDERS"), task.WouldOverwrite, "ALL")
		expectEqual(t, "effects", effects(alone), []string{"ALL Replication", "ORDERS Overwrite"})

		// As on a busy stream, the copy of ALL is ahead of that of its origin.
		restore := s.restoreStreams(2, b, "ALL", "ORDERS")
		restore.NATS[0].Streams[1].Run = runName(1)
		expectSuccess(t, restore)

		must.Get(b.Publish(t.Context(), "ORDERS", []byte("next")))
		b.await(t, "ALL", 106)
		expectEqual(t, "the next message",
			string(must.Get(must.Get(b.Stream(t.Context(), "ALL")).GetMsg(t.Context(), 106)).Data), "next")
	}
}

func TestSourceThatStartsAgainIsNoSuccess(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	accounts := startNATS(t, "", 1)
	a := accounts[0]
	b := accounts[1]
	a.fill(jetstream.StreamConfig{Name: "ORDERS"}, 3)

	a.fill(jetstream.StreamConfig{Name: "ALL", Sources: []*jetstream.StreamSource{{Name: "ORDERS"}}}, 0)
	a.await(t, "ALL", 3)

	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	b.fill(jetstream.StreamConfig{Name: "ORDERS"}, 3)
	restore := s.restoreStreams(1, b, "ALL")
	restore.Accepted = expectFailure(t, restore, task.WouldOverwrite, "ALL").Conflicts
	expectFailure(t, restore, task.Differs, "repeat at least 3")
}

// The Job is killed before and after each request that changes a stream. Its successor must finish the restore.
func TestStreamRestoreSurvivesACrashAtEachWrite(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	a := startNATS(t, "", 1)[0]
	a.fill(jetstream.StreamConfig{Name: "ORDERS"}, 5)
	a.fill(jetstream.StreamConfig{Name: "ALL", Sources: []*jetstream.StreamSource{{Name: "ORDERS"}}}, 0)
	a.await(t, "ALL", 5)

	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	want := a.messages("ORDERS")
	expectSuccess(t, s.task(task.Backup, 1))

	for crash := range 12 { // each stream is deleted, restored and updated
		a.add("ORDERS", 1)
		a.await(t, "ALL", 6)

		restore := s.restoreStreams(1, a, "ALL", "ORDERS")
		account := &restore.NATS[0]
		account.Streams[0].Overwrite = true
		account.Streams[1].Overwrite = true
		account.Connection.JetStreamDomain = "relay"

		cmd := command(t, restore)
		started := make(chan struct{})
		writes := 0
		relay := must.Get(a.Conn().Subscribe("$JS.relay.API.>", func(m *nats.Msg) {
			<-started
			if slices.Contains([]string{"DELETE", "RESTORE", "UPDATE"}, strings.Split(m.Subject, ".")[4]) {
				writes++
			}
			subject := strings.Replace(m.Subject, ".relay", "", 1)
			if writes <= crash/2 {
				must.Do(a.Conn().PublishRequest(subject, m.Reply, m.Data))
				return
			}
			if crash%2 == 1 {
				must.Get(a.Conn().Request(subject, m.Data, time.Minute))
			}
			must.Do(cmd.Process.Kill())
		}))

		must.Do(errors.Join(a.Conn().Flush(), cmd.Start()))
		close(started)
		expectEqual(t, "exit", fmt.Sprint(cmd.Wait()), "signal: killed")

		must.Do(relay.Unsubscribe())
		account.Connection.JetStreamDomain = ""
		restore.Resume = true
		expectSuccess(t, restore)
		expectEqual(t, fmt.Sprint("ORDERS after crash ", crash), a.messages("ORDERS"), want)
		expectEqual(t, fmt.Sprint("ALL after crash ", crash), len(a.messages("ALL")), 5)
	}
}

func TestExistingFollowerOfAWorkQueueIsAConflict(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	a := startNATS(t, "", 1)[0]
	a.fill(jetstream.StreamConfig{Name: "QUEUE", Retention: jetstream.WorkQueuePolicy}, 0)
	a.fill(jetstream.StreamConfig{Name: "ALL", Sources: []*jetstream.StreamSource{{Name: "QUEUE"}}}, 0)
	s := schedule{Destination: directory(t, ""), nats: a.asSource()}
	expectSuccess(t, s.task(task.Backup, 1))

	restore := s.restoreStreams(1, a, "ALL", "QUEUE")
	expectEqual(t, "effects", effects(expectFailure(t, restore, task.WouldOverwrite, "ALL")), []string{"ALL Replication"})

	must.Do(a.DeleteStream(t.Context(), "ALL"))
	expectSuccess(t, restore)
}
