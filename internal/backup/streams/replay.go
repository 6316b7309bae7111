package streams

import (
	"context"
	"encoding/json"
	"io"
	"strings"
	"time"

	"github.com/nats-io/jsm.go/api"
	"github.com/nats-io/jsm.go/backup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

const (
	rollupHeader = "Nats-Rollup"
	// What a server adds to the size of each message, in bytes.
	fileOverhead       = 30
	fileHeaderOverhead = 4
	memoryOverhead     = 16
)

// A messageSource visits the messages that follow a sequence. It can be read repeatedly.
type messageSource = func(ctx context.Context, after uint64, visit messageVisitor) error

// A replay finds the messages that later ones have removed, through a rollup or a limit of the stream. Its memory
// follows the messages of the subjects that were written after the first copy.
type replay struct {
	config object
	// state describes the messages that remain. Its first sequence and time can be those of a removed one.
	state api.StreamState
	// floor is the first sequence that remains, and removed has later ones that do not.
	floor   uint64
	removed map[uint64]bool

	// written has the subjects that can have lost messages.
	written map[string]*subjectHistory
	// chunks has those of an object store by the ID of their upload, and isReferenced the IDs that an object names.
	chunks       map[string]*chunkList
	isReferenced map[string]bool
}

type subjectHistory struct {
	// rollup is the sequence of the last message that has replaced all others.
	rollup   uint64
	messages []sizedMessage
}

type sizedMessage struct{ sequence, size uint64 }

type chunkList struct {
	sequences seqset.Set
	size      uint64
}

func newReplay(config object) *replay {
	return &replay{
		config: config, removed: map[uint64]bool{}, written: map[string]*subjectHistory{},
		chunks: map[string]*chunkList{}, isReferenced: map[string]bool{},
	}
}

func (p *replay) keeps(sequence uint64) bool { return sequence >= p.floor && !p.removed[sequence] }

// run reads the messages. Those up to the given sequence are known to have existed together.
func (p *replay) run(ctx context.Context, messages messageSource, through uint64) error {
	if replacesMessages(p.config) {
		if err := messages(ctx, through, p.noteWrite); err != nil {
			return err
		}
	}
	if err := messages(ctx, 0, p.count); err != nil {
		return err
	}
	p.removeReplaced()

	if !p.exceedsLimits() {
		return nil
	}
	if p.config.text("discard") == "new" { // its clients have made room, and not necessarily with the oldest messages
		return failure.New(task.NothingSelected, "with the messages that were removed between two runs, it would exceed "+
			"its limits. Restore one of the runs with --run")
	}
	return messages(ctx, 0, func(m *backup.Message) error {
		if p.keeps(m.Seq) && p.exceedsLimits() {
			p.floor = m.Seq + 1
			p.state.FirstSeq = p.floor
			p.state.Msgs--
			p.state.Bytes -= p.sizeOf(m)
		}
		return nil
	})
}

func (p *replay) noteWrite(m *backup.Message) error {
	header := make([]byte, m.HdrSize)
	_, err := io.ReadFull(m.Body, header)
	rollup := ""
	if p.config["allow_rollup_hdrs"] == true {
		rollup = strings.ToLower(headerValue(header, rollupHeader))
	}

	mayRemove := rollup == "sub" || p.config.number("max_msgs_per_subject") > 0
	if mayRemove && p.written[m.Subject] == nil {
		p.written[m.Subject] = &subjectHistory{}
	}
	switch rollup {
	case "sub":
		p.written[m.Subject].rollup = m.Seq
	case "all":
		p.floor = m.Seq
	}
	return err
}

func (p *replay) count(m *backup.Message) error {
	if m.Seq < p.floor {
		return nil
	}
	size := p.sizeOf(m)
	stored := time.Unix(0, m.Ts).UTC()
	if p.state.Msgs == 0 {
		p.state.FirstSeq = m.Seq
		p.state.FirstTime = stored
	}
	p.state.Msgs++
	p.state.Bytes += size
	p.state.LastSeq = m.Seq
	p.state.LastTime = stored

	history := p.written[m.Subject]
	if history != nil {
		history.messages = append(history.messages, sizedMessage{sequence: m.Seq, size: size})
	}
	isReplaced := history != nil && m.Seq < history.rollup
	if isReplaced || !strings.HasPrefix(p.config.text("name"), "OBJ_") {
		return nil
	}
	return p.countObject(m, size)
}

// countObject notes a chunk of an object store, or the chunks that a description refers to.
func (p *replay) countObject(m *backup.Message, size uint64) error {
	const tokens = 4 // $O.BUCKET.KIND.NAME
	subject := strings.SplitN(m.Subject, ".", tokens)
	if len(subject) < tokens {
		return nil
	}
	if subject[2] == "C" {
		if p.chunks[subject[3]] == nil {
			p.chunks[subject[3]] = &chunkList{}
		}
		p.chunks[subject[3]].sequences.Append(m.Seq, m.Seq)
		p.chunks[subject[3]].size += size
		return nil
	}

	body, err := io.ReadAll(m.Body)
	var info object
	if err == nil && json.Unmarshal(body[m.HdrSize:], &info) == nil && info["deleted"] != true {
		p.isReferenced[info.text("nuid")] = true
	}
	return err
}

// removeReplaced applies the rollups and the limit per subject, and removes the chunks that belong to no object.
func (p *replay) removeReplaced() {
	limit := int(p.config.number("max_msgs_per_subject"))
	for _, history := range p.written {
		for i, m := range history.messages {
			if m.sequence < history.rollup || limit > 0 && i < len(history.messages)-limit {
				p.removed[m.sequence] = true
				p.state.Msgs--
				p.state.Bytes -= m.size
			}
		}
	}

	for id, chunks := range p.chunks {
		if p.isReferenced[id] {
			continue
		}
		for sequence := range chunks.sequences.All() {
			p.removed[sequence] = true
		}
		p.state.Msgs -= chunks.sequences.Count()
		p.state.Bytes -= chunks.size
	}
}

func (p *replay) exceedsLimits() bool {
	exceeds := func(value uint64, limit string) bool {
		return p.config.number(limit) > 0 && value > uint64(p.config.number(limit))
	}
	return exceeds(p.state.Msgs, "max_msgs") || exceeds(p.state.Bytes, "max_bytes")
}

// sizeOf returns the bytes that a message counts towards the stream's limit.
func (p *replay) sizeOf(m *backup.Message) uint64 {
	size := uint64(len(m.Subject)) + uint64(m.HdrSize+m.PayloadSize)
	switch {
	case p.config.text("storage") == "memory":
		return size + memoryOverhead
	case m.HdrSize > 0:
		return size + fileOverhead + fileHeaderOverhead
	}
	return size + fileOverhead
}
