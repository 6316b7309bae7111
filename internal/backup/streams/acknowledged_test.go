package streams

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/nats-io/jsm.go/api"
	"github.com/nats-io/jsm.go/backup"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// newBusyQueue returns the archive of a work queue. Message 1 has no consumer, 2 and 4 are acknowledged, 3 is being
// worked on, and 5 is undelivered.
func newBusyQueue(t *testing.T) *archive {
	t.Helper()
	const worker = `{"config": {"durable_name": "worker", "ack_policy": "explicit", "filter_subject": "job"}, "state": {
		"ack_floor": {"consumer_seq": 1, "stream_seq": 2}, "delivered": {"consumer_seq": 3, "stream_seq": 4},
		"pending": {"3": {"Sequence": 2, "Timestamp": 1}}}}`
	a := newArchive(t, 0, 0, 1)
	a.Config = object{"name": "QUEUE", "storage": "file", "retention": "workqueue", "subjects": []string{"stuck", "job"}}
	a.State = api.StreamState{Msgs: 5, FirstSeq: 1, LastSeq: 5, Consumers: 1}
	must.Do(a.file.Truncate(0))
	must.Get(a.file.Seek(0, io.SeekStart))

	encoder := backup.NewEncoder(a.file.File)
	must.Do(encoder.WriteState(1, a.State))
	must.Do(encoder.WriteConsumer("worker", 1, []byte(worker)))
	for i, subject := range []string{"stuck", "job", "job", "job", "job"} {
		must.Do(encoder.WriteMessage(&backup.Message{Subject: subject, Seq: uint64(i + 1), Ts: 1, Body: &bytes.Buffer{}}))
	}
	must.Do(encoder.WriteEnd())
	must.Do(encoder.Close())
	return a
}

func TestOnlyMessagesThatTheCopyAcknowledgesMayBeGone(t *testing.T) {
	g := gomega.NewWithT(t)
	a := newBusyQueue(t)
	client, stop, err := startThrowaway(t.TempDir())
	must.Succeed(t, err)
	defer stop()
	r := &Restore{Client: client, Target: task.Target{As: "QUEUE"}}
	r.Item.LastSequence = a.State.LastSeq
	var done acknowledged
	must.Do(done.read(t.Context(), a))
	stored := func() uint64 { return must.Get(client.describe(t.Context(), "QUEUE")).State.Msgs }
	found := func() int64 { return must.Get(r.surveyTarget(t.Context(), a.Config, done)).alive }

	must.Get(client.send(t.Context(), a, a.Config, edits{}, &expectation{stream: "QUEUE"}))
	g.Eventually(stored, time.Minute).Should(gomega.BeEquivalentTo(3))
	g.Expect(found()).To(gomega.BeEquivalentTo(5))

	must.Do(client.call(t.Context(), "STREAM.PURGE.QUEUE", nil, nil))
	g.Expect(found()).To(gomega.BeEquivalentTo(2))
}
