package scrub

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/seqset"
)

const (
	// batchTime is how long streams are read before the server is queried again. A query lists all its streams.
	batchTime = 15 * time.Second
	// maxReportedRanges limits the sequences in a report to a few megabytes.
	maxReportedRanges = 100_000
	// maxReads limits the reads of a stream that has another finding each time.
	maxReads = 5
)

// A Store is the file store of a running server.
type Store struct {
	// Dir has a directory for each account.
	Dir string
	// Keys are the server's encryption keys.
	Keys [][]byte
	// Query returns the server's present state.
	Query func(context.Context) (Server, error)
	// Consumers returns the durable consumers of its streams.
	Consumers func(context.Context) (map[StreamID][]monitorapi.Consumer, error)
	// Settle is the time within which the server finishes a write.
	Settle time.Duration
	// IndexInterval is the time within which the server writes the index of a changed stream, and any delayed records.
	IndexInterval time.Duration
}

// Server is the state of a nats-server process.
type Server struct {
	ID, Version string
	// Streams has its file streams.
	Streams map[StreamID]monitorapi.Stream
}

// Query reads a Server from the monitoring port at base.
func Query(ctx context.Context, base string) (Server, error) {
	varz, err := monitorapi.Client{}.Varz(ctx, base)
	if err != nil {
		return Server{}, err
	}
	jsz, err := monitorapi.Client{}.Streams(ctx, base)
	if err != nil {
		return Server{}, err
	}
	if jsz.Disabled {
		return Server{}, errors.New("the server does not run JetStream")
	}

	server := Server{ID: jsz.ServerID, Version: varz.Version, Streams: map[StreamID]monitorapi.Stream{}}
	for _, account := range jsz.Accounts {
		for _, stream := range account.Streams {
			if stream.Config != nil && stream.Config.Storage == "file" {
				id := StreamID{Account: account.ID, Name: stream.Name}
				server.Streams[id] = monitorapi.Stream{Created: stream.Created, State: stream.State, Config: stream.Config}
			}
		}
	}
	return server, nil
}

// QueryConsumers reads the result of Store.Consumers from the monitoring port at base.
func QueryConsumers(ctx context.Context, base string) (map[StreamID][]monitorapi.Consumer, error) {
	jsz, err := monitorapi.Client{}.Jsz(ctx, base, 0, math.MaxInt32)
	if err != nil {
		return nil, err
	}

	consumers := map[StreamID][]monitorapi.Consumer{}
	for _, account := range jsz.Accounts {
		for _, stream := range account.Streams {
			consumers[StreamID{Account: account.ID, Name: stream.Name}] = stream.Consumers
		}
	}
	return consumers, nil
}

// A scan is the state of one call of Scan.
type scan struct {
	Store
	request Request
	start   time.Time
	// server is the result of the latest query.
	server Server
	// consumers is nil until a search needs them.
	consumers map[StreamID][]monitorapi.Consumer

	progress   Progress
	onProgress func(Progress)
	lastRead   time.Time

	parser parser
	buffer []byte

	report         Report
	reportedRanges int
	outlineBytes   int
	doubts         []doubt
}

// Scan checks the requested streams, and calls onProgress after each file.
func (s Store) Scan(ctx context.Context, request Request, onProgress func(Progress)) (Report, error) {
	run := &scan{Store: s, request: request, start: time.Now(), onProgress: onProgress}
	if err := run.refresh(ctx); err != nil {
		return Report{}, err
	}

	if len(request.Outlines) > 0 {
		err := run.searchAll(ctx)
		return run.report, err
	}

	queue := slices.Clone(request.Streams)
	if len(queue) == 0 {
		queue = s.allStreams(run.server)
	}
	for _, id := range queue {
		_, size, _ := s.blocks(id) // reading the stream reports the error
		run.progress.Total += size
	}

	previous := map[StreamID]finding{}
	for len(queue) > 0 {
		batch := run.readBatch(ctx, queue)
		queue = queue[len(batch):]
		if err := run.refresh(ctx); err != nil {
			return Report{}, err
		}

		for _, r := range batch {
			found, isFinal := run.conclude(r, previous[r.id])
			if !isFinal {
				previous[r.id] = found
				queue = append(queue, r.id)
			}
		}
	}

	err := run.resolveDoubts(ctx)
	return run.report, err
}

// A finding is what the latest of several reads of a stream has shown.
type finding struct {
	reads  int
	result Stream
	lost   seqset.Set
}

// confirms reports whether two reads show the same problem. Two different ones can both be caused by the server's work.
func (f finding) confirms(earlier finding) bool {
	if f.result.Damage == "" || earlier.result.Damage == "" {
		return f.result.Damage == earlier.result.Damage && f.result.Unverified == earlier.result.Unverified
	}

	overlaps := f.lost.Without(earlier.lost).Count() < f.lost.Count()
	isSameStream := f.result.Created.Equal(earlier.result.Created)
	return isSameStream && (overlaps || len(f.lost)+len(earlier.lost) == 0)
}

// conclude records the result of a read, unless it needs another one.
func (s *scan) conclude(r *replica, earlier finding) (found finding, isFinal bool) {
	result := s.judge(r)
	d := r.doubt(result, s.server)
	found = finding{reads: earlier.reads + 1, result: result, lost: r.lost}

	mayBeUnwritten := d.gaps.Has(r.before.State.LastSeq) && earlier.reads == 0
	isCorrupt := result.Damage != "" && len(r.corruptBlocks) > 0 // each of those was read twice
	isConfirmed := isCorrupt || found.confirms(earlier)
	if result.IsIntact() {
		isConfirmed = !mayBeUnwritten
	}

	switch {
	case isConfirmed:
		d.outline = s.outline(r, result)
		s.record(d)
		if r.index.isTooLarge || r.before.State.Subjects > maxSubjects {
			s.report.UncheckedSubjects = append(s.report.UncheckedSubjects, r.id)
		}
	case found.reads == maxReads:
		s.add(Stream{StreamID: r.id, Created: result.Created, Unverified: "each read of it had another result"}, nil)
	default:
		found.result.Sequences = nil // to free their memory
		return found, false
	}
	return found, true
}

// allStreams returns the streams that the server lists or that have a directory, in order.
func (s Store) allStreams(server Server) []StreamID {
	ids := slices.Collect(maps.Keys(server.Streams))
	dirs, _ := fs.Glob(os.DirFS(s.Dir), "*/streams/[^.]*") // the server hides a directory before it deletes it
	ids = append(ids, lists.Map(dirs, func(dir string) StreamID {
		account, name, _ := strings.Cut(dir, "/streams/")
		return StreamID{Account: account, Name: name}
	})...)

	slices.SortFunc(ids, func(a, b StreamID) int { return strings.Compare(a.String(), b.String()) })
	return slices.Compact(ids)
}

// refresh queries the server. It tries several times, so that one slow reply does not discard hours of work.
func (s *scan) refresh(ctx context.Context) error {
	const attempts = 10
	server, err := s.Query(ctx)
	for attempt := 1; err != nil && attempt < attempts; attempt++ {
		_ = sleep.For(ctx, s.Settle)
		server, err = s.Query(ctx)
	}
	if err != nil {
		return err
	}

	if s.server.ID != "" && s.server.ID != server.ID {
		return errors.New("the server restarted during the scan")
	}
	s.server = server
	return ctx.Err()
}

// readBatch reads at least one stream from the start of the queue.
func (s *scan) readBatch(ctx context.Context, queue []StreamID) (batch []*replica) {
	_ = sleep.For(ctx, s.Settle) // the server can count a message before it has written it
	start := time.Now()
	ranges := 0
	for _, id := range queue {
		before, isLoaded := s.server.Streams[id]
		r := &replica{id: id, before: before, configured: s.configured(id)}
		batch = append(batch, r)
		if !isLoaded {
			continue
		}

		if err := s.readReplica(ctx, r); err != nil {
			r.unverified = err.Error()
			r.isPartial = true
		}
		ranges += cap(r.held.Set()) + cap(r.deleted.Set()) + cap(r.skipped.Set()) + cap(r.index.absent)
		if time.Since(start) > batchTime || ranges > seqset.MaxRanges {
			break
		}
	}
	return batch
}

// judge compares a replica's files with the server's state before and after they were read.
func (s *scan) judge(r *replica) Stream {
	after, isLoaded := s.server.Streams[r.id]
	isNew := isLoaded && !after.Created.Equal(r.before.Created)
	switch {
	case !isLoaded && s.isAbandoned(r):
		return Stream{StreamID: r.id, Unverified: "the server has not loaded it"}
	case !isLoaded:
		return Stream{StreamID: r.id} // it has been deleted
	case isNew && !s.hasSelection() && after.Created.After(s.start):
		return Stream{StreamID: r.id} // like any other stream that was created after the scan began
	case isNew || after.State.LastSeq < r.before.State.LastSeq:
		return Stream{StreamID: r.id, Unverified: "it was replaced during the scan"}
	}
	return r.result(after.State)
}

// isAbandoned reports whether a stream that the server does not list still has the directory that it had before the
// query, with messages in it.
func (s *scan) isAbandoned(r *replica) bool {
	_, size, _ := s.blocks(r.id)
	return size > 0 && s.configured(r.id).Equal(r.configured)
}

// record adds a result to the report, or keeps it for resolveDoubts.
func (s *scan) record(d doubt) {
	if s.request.OnlyOutlines {
		d.gaps = d.gaps.Intersect(d.unwritten)
		d.result.Sequences = nil
	}

	found := d.result.Sequences
	fits := found != nil && s.reportedRanges+found.ranges() <= maxReportedRanges
	if s.hasSelection() && fits {
		s.reportedRanges += found.ranges()
	} else {
		d.result.Sequences = nil
	}

	if len(d.gaps) > 0 {
		s.doubts = append(s.doubts, d)
		return
	}
	s.add(d.result, d.outline)
}

func (s *scan) hasSelection() bool { return len(s.request.Streams) > 0 }

func (s *scan) add(result Stream, outline *Outline) {
	if outline != nil && result.Damage == "" {
		s.report.Outlines = append(s.report.Outlines, *outline)
	}
	// Valid checksums prove as much in any version, but a finding may be a change of the format.
	if result.Damage != "" && !KnowsFormat(s.server.Version) {
		why := "the format of nats-server " + s.server.Version + " is unknown"
		result = Stream{StreamID: result.StreamID, Unverified: why}
	}

	if result.IsIntact() {
		s.report.Intact++
	}
	if s.hasSelection() || !result.IsIntact() {
		s.report.Streams = append(s.report.Streams, result)
	}
}

// advance reports a read, and waits for the rest of the time that the rate gives it.
func (s *scan) advance(ctx context.Context, size int64) {
	s.progress.Done += size
	s.onProgress(s.progress)

	if rate := s.request.BytesPerSecond; rate > 0 {
		share := time.Duration(size * int64(time.Second) / rate)
		_ = sleep.For(ctx, share-time.Since(s.lastRead))
		s.lastRead = time.Now()
	}
}
