package buckets

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/overwrite"
	"github.com/holdfast-dev/holdfast/internal/backup/s3client"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// A pass compares every key of both buckets. If it writes, it removes the differences instead of counting them.
//
// A listing has no headers or metadata, so a key that both buckets have needs a request on each side. Later passes of
// the same Copy repeat those requests only if either listing has changed for that key, and a later Copy only if its
// baseline does not cover the key.
type pass struct {
	*Copy
	survey overwrite.Survey
	writes bool
	// probesMissing makes the pass check that the source can deliver the objects that the target lacks.
	probesMissing bool
	failed        losses
	removed       atomic.Int64
	// seen has the hashes of the source's keys.
	seen []uint64
	// hasMatchedAll is true if the scan of the source has met every key of the target.
	hasMatchedAll bool
	// next stays zero in a pass that writes.
	next nextBaseline
}

// listedAhead is how many keys the listings can be ahead of the comparisons, which thus continue during the request
// for the next page.
const listedAhead = 1000

// seed is that of all hashes of a copy, which keeps nothing else in memory for a key.
var seed = maphash.MakeSeed()

// A listedKey is what the two listings have for a key. A side is nil if it has not listed the key.
type listedKey struct {
	key            string
	source, target *task.Object
	// isMissing is true if the target's listing has passed the key. A source that does not sort leaves that open.
	isMissing bool
}

// run visits the source's keys, and then those that only the target has. One that fails does not stop the others.
func (p *pass) run(ctx context.Context) (*overwrite.Survey, error) {
	p.survey.Options = p.CopyOptions
	defer p.equal.commit()
	for _, scan := range []func(context.Context, func(listedKey)) error{p.scanSource, p.scanExtra} {
		queue := make(chan listedKey, listedAhead)
		var workers sync.WaitGroup
		for range s3client.Connections { // transfers also need Slots
			workers.Go(func() { p.handleAll(ctx, queue) })
		}
		err := scan(ctx, func(listed listedKey) { queue <- listed })
		close(queue)
		workers.Wait()
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
	}
	p.survey.Unreadable = int64(p.failed.count)
	return &p.survey, nil
}

// handleAll handles keys until the queue is closed. The errors are in p.failed.
func (p *pass) handleAll(ctx context.Context, queue <-chan listedKey) {
	for listed := range queue {
		if ctx.Err() != nil {
			continue
		}
		if err := p.failed.retry(ctx, func() error { return p.handle(ctx, listed) }); err != nil {
			p.failed.record(listed.key, err)
			p.next.exclude(listed)
		}
	}
}

func (p *pass) scanSource(ctx context.Context, visit func(listedKey)) error {
	targets := newCursor(readAhead(ctx, func(ctx context.Context) iter.Seq2[task.Object, error] {
		return p.Target.list(ctx, p.To, "")
	}))
	defer targets.stop()
	highest := ""
	matched := 0
	for source, err := range p.Source.listUnordered(ctx, p.From, "") {
		if err != nil {
			return fmt.Errorf("bucket %s of the source: %w", p.From, err)
		}
		target, found, err := targets.find(source.Key)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}

		listed := listedKey{key: source.Key, source: &source, isMissing: !found && source.Key > highest}
		if found {
			listed.target = &target
		}
		if found && source.Key > highest { // a source could list a key twice
			matched++
		}
		highest = max(highest, source.Key)
		p.seen = append(p.seen, maphash.String(seed, source.Key))
		visit(listed)
	}

	_, _, hasMore := targets.next() // also true for an error
	p.hasMatchedAll = !hasMore && matched == targets.count
	return nil
}

func (p *pass) scanExtra(ctx context.Context, visit func(listedKey)) error {
	if p.hasMatchedAll {
		return nil
	}
	slices.Sort(p.seen)
	for target, err := range p.Target.list(ctx, p.To, "") {
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if _, isSeen := slices.BinarySearch(p.seen, maphash.String(seed, target.Key)); !isSeen {
			visit(listedKey{key: target.Key, target: &target})
		}
	}
	return nil
}

// handle compares one key, and counts or resolves the difference.
func (p *pass) handle(ctx context.Context, listed listedKey) error {
	source, target, isSame, err := p.inspect(ctx, listed)
	if err != nil {
		return failure.Wrap(task.SourceFailed, err)
	}
	if !isSame {
		p.next.exclude(listed)
	}
	if !p.writes {
		p.survey.Count(source, target, isSame)
		return nil
	}
	if isSame || !p.survey.Changes(source) {
		return nil
	}
	err = p.resolve(ctx, source, target)
	return failure.Wrap(task.SourceFailed, err)
}

// inspect returns both versions of a key, and whether they are the same.
func (p *pass) inspect(ctx context.Context, listed listedKey) (source, target *task.Object, isSame bool, err error) {
	if listed.isMissing && !p.probesMissing {
		return listed.source, nil, false, nil
	}
	if p.equal.has(listed) || (!p.CompareContent && isCovered(p.Baseline, listed)) {
		inSeconds := *listed.target // as in the reply to a request, with which the user's consent is compared
		inSeconds.Modified = inSeconds.Modified.Truncate(time.Second)
		return listed.source, &inSeconds, true, nil
	}

	isFinal := listed.source != nil && hasFinalTime(*listed.source)
	source, sourceErr := p.Source.head(ctx, p.From, listed.key)
	target, targetErr := p.Target.head(ctx, p.To, listed.key)
	if err := cmp.Or(sourceErr, targetErr); err != nil {
		return nil, nil, false, err
	}
	if source == nil && target == nil { // this does not prove that both sides are equal
		return nil, nil, false, failure.New(task.Corrupt, "it is listed, but was not found")
	}
	if source != nil && listed.source != nil {
		source.Size = cmp.Or(source.Size, listed.source.Size)
	}

	isSame, err = p.normalizeAndCompare(ctx, source, target)
	if err == nil && isSame && isFinal {
		p.equal.add(listed)
	}
	return source, target, isSame, err
}

// clockMargin is how far a source's clock may be behind the Job's. S3 services refuse requests beyond that.
const clockMargin = 15 * time.Minute

// hasFinalTime reports whether a later write would change the object's listed time. New headers change nothing else in
// a listing, and some services list whole seconds.
func hasFinalTime(listed task.Object) bool {
	return listed.Modified.Nanosecond() != 0 || (!listed.Modified.IsZero() && time.Since(listed.Modified) > clockMargin)
}

// equalPairs remembers the listings of the keys that were found to be the same on both sides.
type equalPairs struct {
	// known is sorted, and has those of earlier passes. found has those of the current one.
	known, found []uint64
	mutex        sync.Mutex
}

func (listed listedKey) hash() uint64 {
	type version struct {
		etag           string
		size, modified int64
	}
	type pair struct {
		key            string
		source, target version
	}
	of := func(object *task.Object) version {
		return version{etag: object.ETag, size: object.Size, modified: object.Modified.UnixNano()}
	}
	return maphash.Comparable(seed, pair{key: listed.key, source: of(listed.source), target: of(listed.target)})
}

func (e *equalPairs) has(listed listedKey) bool {
	if listed.source == nil || listed.target == nil {
		return false
	}
	_, found := slices.BinarySearch(e.known, listed.hash())
	return found
}

func (e *equalPairs) add(listed listedKey) {
	if listed.source == nil || listed.target == nil {
		return
	}
	e.mutex.Lock()
	defer e.mutex.Unlock()
	e.found = append(e.found, listed.hash())
}

// commit ends a pass.
func (e *equalPairs) commit() {
	e.known = append(e.found, e.known...) //nolint:gocritic // it saves copying the first pass's
	e.found = nil
	slices.Sort(e.known)
}
