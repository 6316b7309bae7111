package streams

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/nats-io/jsm.go/api"
	"github.com/nats-io/jsm.go/backup"
	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// newArchive returns an archive of the stream LONG, whose messages all have the same size.
func newArchive(t *testing.T, consumers, size int, sequences ...uint64) *archive {
	t.Helper()
	const consumer = `{"config":{"durable_name":"%d","ack_policy":"explicit","num_replicas":3},"state":{}}`
	file := must.Get(os.Create(filepath.Join(t.TempDir(), "archive")))
	a := &archive{file: &repository.ScratchFile{File: file}}
	t.Cleanup(a.close)
	a.Config = object{"name": "LONG", "storage": "file"}
	a.State = api.StreamState{
		Msgs: uint64(len(sequences)), FirstSeq: sequences[0], LastSeq: slices.Max(sequences) + 9, Consumers: consumers,
	}

	encoder := backup.NewEncoder(file)
	must.Do(encoder.WriteState(1, a.State))
	for i := range consumers {
		must.Do(encoder.WriteConsumer(strconv.Itoa(i), 1, fmt.Appendf(nil, consumer, i)))
	}
	for _, sequence := range sequences {
		body := bytes.NewReader(make([]byte, size))
		message := backup.Message{Subject: "a", Seq: sequence, Ts: 1, PayloadSize: body.Size(), Body: body}
		must.Do(encoder.WriteMessage(&message))
	}
	must.Do(encoder.WriteEnd())
	must.Do(encoder.Close())
	return a
}

func TestLongStreamIsVerifiedInParts(t *testing.T) {
	const threeMessages = 3 * messageCost
	type part struct{ messages, consumers int }
	for name, c := range map[string]struct {
		archive *archive
		want    []part
	}{
		"many messages": {
			archive: newArchive(t, 1, 4, 5, 6, 200_000, 400_000),
			want:    []part{{messages: 3, consumers: 1}, {messages: 1}},
		},
		"large messages": {archive: newArchive(t, 0, 2000, 1, 2), want: []part{{messages: 1}, {messages: 1}}},
		"long gap":       {archive: newArchive(t, 0, 4, 1, 1e9, 1e9+1), want: []part{{messages: 3}}},
		"many consumers": {
			archive: newArchive(t, partConsumers+1, 4, 1),
			want:    []part{{consumers: partConsumers}, {messages: 1, consumers: 1}},
		},
	} {
		g := gomega.NewWithT(t)
		var got []part
		for parts := newSplitter(c.archive.open(), threeMessages); !parts.isDone; {
			var encoded bytes.Buffer
			encoder := backup.NewEncoder(&encoded)
			must.Do(parts.writeNext(t.Context(), encoder))
			must.Do(encoder.WriteEnd())
			must.Do(encoder.Close())
			found := newContents()
			must.Do(found.add(&encoded))
			got = append(got, part{messages: int(found.messages), consumers: len(found.consumers)})
		}

		g.Expect(got).To(gomega.Equal(c.want), name)
		g.Expect(c.archive.verify(t.Context(), t.TempDir(), threeMessages)).To(gomega.Succeed(), name)
	}
}
