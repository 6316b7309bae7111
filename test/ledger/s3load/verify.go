package s3load

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"

	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/ledger/run"
)

const (
	// readConcurrency is the number of parallel reads per member.
	readConcurrency = 4
	// confirmAfter is how long a key must keep failing on a responsive member before it is Unreadable.
	confirmAfter = 10 * time.Second
	betweenTries = 500 * time.Millisecond
	// page is the list page size. It is small to exercise pagination.
	page = 100

	happened = "unanswered writes that happened"
	didNot   = "unanswered writes that did not happen"

	readThrough = "members verified"
)

// verifier reads everything through one member.
type verifier struct {
	*member
	objects []*object

	mu    sync.Mutex
	seen  map[*object]uint64 // the write number that each completed read returned
	wrong map[*object]bool   // whether that read had a fault
	// excused is true for the objects that the member lacks after an interrupted overwrite.
	excused map[*object]bool

	noBucket bool // the member returned NoSuchBucket
}

// failure is an unreadable key and its last error.
type failure struct {
	*object
	err error
}

// Compare reads every object through every member, then checks each member's key list.
func (l *load) Compare(running context.Context) {
	var objects []*object
	for _, w := range l.writers {
		objects = append(objects, w.objects...)
	}
	ctx, cancel := context.WithTimeout(running, l.runner.Bound())
	var verifiers []*verifier
	for _, m := range l.everyMember(ctx) {
		verifiers = append(verifiers, &verifier{
			member: m, objects: objects, seen: map[*object]uint64{}, wrong: map[*object]bool{},
			excused: map[*object]bool{},
		})
	}
	l.runner.Found.Harmless(readThrough, len(verifiers))
	each(verifiers, func(v *verifier) { v.contents(ctx) })
	cancel()
	ctx, cancel = context.WithTimeout(running, l.runner.Bound())
	defer cancel()
	each(verifiers, func(v *verifier) { v.listing(ctx) })
	l.resolve(objects, verifiers)
}

func each(verifiers []*verifier, do func(*verifier)) {
	var all sync.WaitGroup
	for _, v := range verifiers {
		all.Go(func() { do(v) })
	}
	all.Wait()
}

// resolve counts how many unanswered writes have been applied so far. A deletion counts as applied if the key is
// missing. It also counts the objects that those writes have destroyed.
func (l *load) resolve(objects []*object, verifiers []*verifier) {
	for _, o := range objects {
		if slices.ContainsFunc(verifiers, func(v *verifier) bool { return v.excused[o] }) {
			l.runner.Found.Harmless(ledger.LostToOverwrites, 1)
		}

		history := o.keyState()
		if history.last == history.acked {
			continue
		}
		answered := false
		done := false
		for _, v := range verifiers {
			sequence, is := v.seen[o]
			answered = answered || is
			done = done || is && (sequence == history.last || history.deleted == history.last && sequence == 0)
		}

		switch {
		case done:
			l.runner.Found.Harmless(happened, 1)
		case answered:
			l.runner.Found.Harmless(didNot, 1)
		}
	}
}

// contents reads every key and retries failures. It stops after confirmAfter if the member serves other keys, and
// otherwise when ctx is done.
func (v *verifier) contents(ctx context.Context) {
	failed := v.pass(ctx, v.objects)
	for until := time.Now().Add(v.load.confirm); len(failed) > 0 && ctx.Err() == nil &&
		(!v.answered() || time.Now().Before(until)); {
		run.Pause(ctx, betweenTries)
		again := make([]*object, 0, len(failed))
		why := map[*object]error{}
		for _, f := range failed {
			again = append(again, f.object)
			why[f.object] = f.err
		}
		failed = v.pass(ctx, again)
		for i, f := range failed {
			if ctx.Err() != nil { // keep the member's error instead of the timeout
				failed[i].err = why[f.object]
			}
		}
	}

	v.conclude(failed)
}

// answered reports whether the member completed any read or returned NoSuchBucket.
func (v *verifier) answered() bool { return len(v.seen) > 0 || v.noBucket }

// conclude classifies failed reads as lost, unreadable or unverified.
func (v *verifier) conclude(failed []failure) {
	var unknown []failure
	for _, f := range failed {
		history := f.keyState()
		_, broken := errors.AsType[*bodyReadError](f.err)
		endedEarly := broken && errors.Is(f.err, io.ErrUnexpectedEOF)
		switch {
		case isNoBucket(f.err):
			if !mayBeDeleted(history, history) {
				v.found(ledger.Lost, f.key, history.acked, "no such bucket", time.Now())
			}
		case v.answered() && endedEarly && history.mayEndEarly(f.key):
			v.excuse(f.object)
		case v.answered() && (broken || statusOf(f.err) != 0):
			v.found(ledger.Unreadable, f.key, history.acked, fmt.Sprintf("%v; writes: %+v", f.err, history), time.Now())
		default:
			unknown = append(unknown, f)
		}
	}

	if len(unknown) > 0 {
		v.load.runner.Found.Problem("%d of %d keys could not be read through %s and are unverified: %v",
			len(unknown), len(v.objects), v.name, unknown[0].err)
	}
}

// excuse counts a final read or list that misses the object, or its data, after an interrupted overwrite.
func (v *verifier) excuse(o *object) {
	v.load.runner.Found.Harmless(ledger.AbortedOverwrites, 1)
	v.excused[o] = true
}

// pass reads each key once and returns the failures.
func (v *verifier) pass(ctx context.Context, objects []*object) []failure {
	next := make(chan *object)
	var failed []failure
	var all sync.WaitGroup
	for range readConcurrency {
		all.Go(func() {
			for o := range next {
				a, right, err := v.check(ctx, o)
				v.mu.Lock()
				if err != nil {
					failed = append(failed, failure{o, err})
					v.noBucket = v.noBucket || isNoBucket(err)
				} else {
					v.seen[o] = a.sequence
					v.wrong[o] = !right
					v.excused[o] = a.absent && mayBeAborted(o.keyState(), o.keyState())
				}
				v.mu.Unlock()
			}
		})
	}

	for _, o := range objects {
		next <- o
	}
	close(next)
	all.Wait()
	return failed
}

func isNoBucket(err error) bool {
	received, is := errors.AsType[smithy.APIError](err)
	return is && received.ErrorCode() == "NoSuchBucket"
}

// listing lists all keys and checks them against the recorded writes.
func (v *verifier) listing(ctx context.Context) {
	for {
		begun := time.Now()
		listed, err := v.list(ctx)
		switch {
		case err == nil:
			v.compare(listed, begun)
			return
		case isNoBucket(err):
			return // contents has already reported the keys as lost
		case ctx.Err() != nil:
			v.load.runner.Found.Problem("listing keys through %s failed: %v", v.name, err)
			return
		}
		run.Pause(ctx, betweenTries)
	}
}

// list returns every listed key with the sizes that it was listed with.
func (v *verifier) list(ctx context.Context) (map[string][]int, error) {
	prefix := v.load.config.Name + "/"
	input := &s3.ListObjectsV2Input{Bucket: &v.load.config.Bucket, Prefix: &prefix, MaxKeys: &v.load.page}
	listed := map[string][]int{}
	for most := 2*len(v.objects)/int(v.load.page) + 10; most > 0; most-- {
		out, err := v.client.ListObjectsV2(ctx, input)
		if err != nil {
			return nil, err
		}
		for _, entry := range out.Contents {
			listed[aws.ToString(entry.Key)] = append(listed[aws.ToString(entry.Key)], int(aws.ToInt64(entry.Size)))
		}
		if !aws.ToBool(out.IsTruncated) {
			return listed, nil
		}
		input.ContinuationToken = out.NextContinuationToken
	}
	return nil, fmt.Errorf("the list does not end, though only %d keys were ever written", len(v.objects))
}

func (v *verifier) compare(listed map[string][]int, begun time.Time) {
	for _, o := range v.objects {
		history := o.keyState()
		may := history.sizes(o.key)
		sizes := listed[o.key]
		delete(listed, o.key)

		switch {
		case v.wrong[o]: // already reported by contents
		case len(sizes) == 0 && !mayBeAbsent(history, history):
			v.found(ledger.Unlisted, o.key, history.acked, "not in the list", begun)
		case len(sizes) == 0 && mayBeAborted(history, history):
			v.excuse(o)
		case len(sizes) == 0:
		case len(may) == 0:
			v.found(ledger.StillListed, o.key, history.acked,
				fmt.Sprintf("listed but not readable after deletion %d was acknowledged", history.acked), begun)
		case !slices.Contains(may, sizes[0]):
			v.found(ledger.Stale, o.key, history.acked,
				fmt.Sprintf("listed with %d bytes, want one of %d", sizes[0], may), begun)
		}

		if len(sizes) > 1 {
			v.found(ledger.Doubled, o.key, history.acked, fmt.Sprintf("%d times in the list", len(sizes)), begun)
		}
	}
	for key := range listed {
		v.found(ledger.Foreign, key, 0, "in the list", begun)
	}
}
