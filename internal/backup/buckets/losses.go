package buckets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/aws/smithy-go"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

const (
	// maxUnreadable is the number of objects that cannot be read at which the destination counts as failing.
	maxUnreadable = 32
	maxExamples   = 5
	// maxCauseBytes bounds the cause of one object's failure, which a server chooses.
	maxCauseBytes = 480
)

// losses counts the objects that cannot be read or written, or that differ.
type losses struct {
	mutex      sync.Mutex
	count      int
	unreadable atomic.Int64
	// retriedInVain leaves out the objects that were refused at once, which cost no time.
	retriedInVain atomic.Int64
	// named has the first task.MaxFailedObjects, without their bucket.
	named []task.FailedObject
	first error
}

// objectReasons are those of the errors that can concern a single object.
var objectReasons = []task.Reason{task.Corrupt, task.DestinationFailed, task.SourceFailed, task.Differs}

// add records the result for one object, and returns an error if the restore should stop.
func (l *losses) add(ctx context.Context, key string, err error) error {
	reason := failure.Reason(err)
	if ctx.Err() != nil || !slices.Contains(objectReasons, reason) {
		return err
	}
	if reason == task.DestinationFailed || errors.Is(err, errUnreadable) {
		if count := l.unreadable.Add(1); count >= maxUnreadable {
			return err
		}
	}
	l.record(key, err)
	return nil
}

func (l *losses) record(key string, err error) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.count++
	if len(l.named) < task.MaxFailedObjects {
		l.named = append(l.named, task.FailedObject{Key: key, Problem: msgfmt.Truncate(causeOf(err), maxCauseBytes)})
	}
	l.first = cmp.Or(l.first, err)
}

// causeOf returns the text of an error. For a refusal by the target, that is the reply without the SDK's preamble.
func causeOf(err error) string {
	reply, isReply := errors.AsType[smithy.APIError](err)
	if !isReply || failure.Reason(err) != task.SourceFailed {
		return err.Error()
	}
	return msgfmt.Because(fmt.Sprint(failure.Status(err), " ", reply.ErrorCode()), reply.ErrorMessage())
}

// retry is like failure.Retry. After maxUnreadable objects that were retried in vain, it retries only the errors of the
// destination, to leave time for the rest.
func (l *losses) retry(ctx context.Context, attempt func() error) (err error) {
	attempts := 0
	_ = failure.Retry(ctx, func() error {
		attempts++
		err = attempt()
		if failure.Reason(err) != task.DestinationFailed && l.retriedInVain.Load() >= maxUnreadable {
			return nil
		}
		return err
	})
	if err != nil && attempts > 1 {
		l.retriedInVain.Add(1)
	}
	return err
}

// examples returns the first few keys in order.
func (l *losses) examples() []string {
	keys := lists.Map(l.named, func(object task.FailedObject) string { return object.Key })
	slices.Sort(keys)
	return keys[:min(len(keys), maxExamples)]
}

// describe returns an error that names the first objects, or nil if there are none.
func (l *losses) describe(predicate string) error {
	if l.count == 0 {
		return nil
	}
	return fmt.Errorf("%d objects %s, such as %.100q: %w", l.count, predicate, l.examples(), l.first)
}
