package s3load

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/support/poll"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// found returns the expected finding for a key's last acknowledged write.
func found(kind ledger.Kind, o *object, member *proxy) ledger.Finding {
	f := ledger.Finding{Kind: kind, Stream: bucket, Sequence: o.keyState().acked, ID: o.key, Count: 1}
	if member != nil {
		f.Endpoint = member.url
	}
	return f
}

// tampering injects a fault and returns the expected findings. They have no endpoint if either member can detect the
// fault first.
type tampering func(x scene) []ledger.Finding

// scene is a service and a load on it.
type scene struct {
	*testing.T
	*service
	load *load
}

func (x scene) key(writes int) *object {
	x.Helper()
	return x.load.key(x.T, writes)
}
func (x scene) keyBefore(is func(shape) bool) *object {
	x.Helper()
	return x.load.keyBefore(x.T, is)
}
func (x scene) delete(o *object) {
	x.Helper()
	x.load.delete(x.T, o)
}
func (x scene) put(key string, body []byte) {
	x.Helper()
	x.service.put(x.T, key, body)
}
func (x scene) remove(key string) {
	x.Helper()
	x.service.remove(x.T, key)
}
func (x scene) overwrite(o *object) {
	x.load.writers[0].execute(x.Context(), intent{object: o, name: overwritten})
}

func one(f ledger.Finding) []ledger.Finding { return []ledger.Finding{f} }

var tamperings = map[string]tampering{
	"nothing": func(scene) []ledger.Finding { return nil },
	"a restore lacks writes from before and after the checkpoint": func(x scene) []ledger.Finding {
		lost := x.key(1)
		old := x.key(1)
		between := x.key(1)
		deleted := x.key(1)
		rewind := x.load.Checkpoint()
		late := x.key(1)
		x.overwrite(old)
		x.overwrite(between)
		x.overwrite(between)
		x.delete(deleted)
		rewind()
		x.remove(lost.key)
		x.remove(late.key)
		x.put(old.key, content(old.key, 1))
		x.put(between.key, content(between.key, 2))
		x.put(deleted.key, content(deleted.key, 1))
		return one(found(ledger.Lost, lost, nil))
	},
	"an object is deleted": func(x scene) []ledger.Finding {
		o := x.key(2)
		x.remove(o.key)
		return one(found(ledger.Lost, o, nil))
	},
	"an object in parts is deleted": func(x scene) []ledger.Finding {
		o := x.keyBefore(func(s shape) bool { return len(s.parts) > 0 })
		x.overwrite(o)
		x.remove(o.key)
		return one(found(ledger.Lost, o, nil))
	},
	"an object has older content": func(x scene) []ledger.Finding {
		o := x.key(3)
		x.put(o.key, content(o.key, 2))
		return one(found(ledger.Stale, o, nil))
	},
	"a byte is changed": func(x scene) []ledger.Finding {
		o := x.key(1)
		body := content(o.key, 1)
		body[len(body)-1] ^= 1
		x.put(o.key, body)
		return one(found(ledger.Corrupted, o, nil))
	},
	"a byte is changed in the second block": func(x scene) []ledger.Finding {
		o := x.keyBefore(func(s shape) bool { return s.size > blockSize })
		x.overwrite(o)
		body := content(o.key, o.keyState().acked)
		body[blockSize+1] ^= 1
		x.put(o.key, body)
		return one(found(ledger.Corrupted, o, nil))
	},
	"content is cut off": func(x scene) []ledger.Finding {
		o := x.key(1)
		body := content(o.key, 1)
		x.put(o.key, body[:len(body)-1])
		return one(found(ledger.Corrupted, o, nil))
	},
	"two objects have each other's content": func(x scene) []ledger.Finding {
		first := x.key(1)
		second := x.key(1)
		x.put(first.key, content(second.key, 1))
		x.put(second.key, content(first.key, 1))
		return []ledger.Finding{found(ledger.Corrupted, first, nil), found(ledger.Corrupted, second, nil)}
	},
	"a deletion comes undone": func(x scene) []ledger.Finding {
		o := x.key(2)
		x.delete(o)
		x.put(o.key, content(o.key, 2))
		return one(found(ledger.Returned, o, nil))
	},
	"an unknown key": func(x scene) []ledger.Finding {
		x.put(x.load.config.Name+"/strange", []byte("hello"))
		return one(ledger.Finding{Kind: ledger.Foreign, Stream: bucket, ID: x.load.config.Name + "/strange", Count: 1})
	},
	"a write that was never sent": func(x scene) []ledger.Finding {
		o := x.key(2)
		x.put(o.key, content(o.key, 3))
		return one(found(ledger.Foreign, o, nil))
	},
	"a list omits a key": func(x scene) []ledger.Finding {
		o := x.key(1)
		x.members[1].set(rewriteLists(func(list string) string { return strings.Replace(list, entry(list, o.key), "", 1) }))
		return one(found(ledger.Unlisted, o, x.members[1]))
	},
	"a list has the size of an earlier write": func(x scene) []ledger.Finding {
		o := x.key(2)
		x.members[1].set(rewriteLists(func(list string) string {
			size := func(sequence uint64) string { return fmt.Sprintf("<Size>%d<", shapeOf(o.key, sequence).size) }
			return strings.Replace(list, entry(list, o.key), strings.Replace(entry(list, o.key), size(2), size(1), 1), 1)
		}))
		return one(found(ledger.Stale, o, x.members[1]))
	},
	"a list has a key twice": func(x scene) []ledger.Finding {
		o := x.key(1)
		x.members[0].set(rewriteLists(func(list string) string {
			return strings.Replace(list, entry(list, o.key), strings.Repeat(entry(list, o.key), 2), 1)
		}))
		return one(found(ledger.Doubled, o, x.members[0]))
	},
	"a list has a deleted key": func(x scene) []ledger.Finding {
		here := x.key(1)
		o := x.key(1)
		x.delete(o)
		x.members[0].set(rewriteLists(func(list string) string {
			return strings.Replace(list, entry(list, here.key),
				entry(list, here.key)+strings.ReplaceAll(entry(list, here.key), here.key, o.key), 1)
		}))
		return one(found(ledger.StillListed, o, x.members[0]))
	},
	"one member returns NoSuchKey": func(x scene) []ledger.Finding {
		o := x.key(1)
		x.members[1].set(only(http.MethodGet, o.key, func(w http.ResponseWriter, _ *http.Request, _ http.Handler) bool {
			w.WriteHeader(http.StatusNotFound)
			_, _ = w.Write([]byte(`<Error><Code>NoSuchKey</Code></Error>`))
			return true
		}))
		return one(found(ledger.Lost, o, x.members[1]))
	},
	"one member has older content": func(x scene) []ledger.Finding {
		o := x.key(2)
		x.members[0].set(only(http.MethodGet, o.key, func(w http.ResponseWriter, _ *http.Request, _ http.Handler) bool {
			_, _ = w.Write(content(o.key, 1))
			return true
		}))
		return one(found(ledger.Stale, o, x.members[0]))
	},
	"one member cannot read an object": func(x scene) []ledger.Finding {
		o := x.key(1)
		x.members[0].set(only(http.MethodGet, o.key, fail))
		return one(found(ledger.Unreadable, o, x.members[0]))
	},
	"one member never ends an answer": func(x scene) []ledger.Finding {
		o := x.key(1)
		x.members[0].set(only(http.MethodGet, o.key, breakOff))
		return one(found(ledger.Unreadable, o, x.members[0]))
	},
	"one member answers at the second time": func(x scene) []ledger.Finding {
		o := x.key(1)
		asked := 0
		x.members[0].set(only(http.MethodGet, o.key, func(w http.ResponseWriter, r *http.Request, pass http.Handler) bool {
			asked++
			return asked == 1 && fail(w, r, pass)
		}))
		return nil
	},
}

// expectTamperingFound runs each tampering on a new workload and checks for exactly its findings.
func expectTamperingFound(t *testing.T, s *service) {
	t.Helper()
	for name, do := range tamperings {
		t.Run(name, func(t *testing.T) {
			l := s.load(t)
			l.writeSome(t, 20)
			want := do(scene{T: t, service: s, load: l})
			report := l.compare(t)
			expect(t, report, want)
			if len(report.Problems) > 0 {
				t.Errorf("problems: %v", report.Problems)
			}
		})
	}
}

// expect compares the findings and requires each to have a detail, time and endpoint. The endpoint is compared only if
// want has one.
func expect(t *testing.T, report ledger.Report, want []ledger.Finding) {
	t.Helper()
	for i, f := range report.Findings {
		if f.Detail == "" {
			t.Error("not explained: f.Detail is empty, want a value")
		}
		if f.At.IsZero() {
			t.Errorf("not explained: f.At.IsZero() = true, want false; f = %v", f)
		}
		if f.Endpoint == "" {
			t.Error("not explained: f.Endpoint is empty, want a value")
		}

		if i < len(want) && want[i].Endpoint == "" {
			report.Findings[i].Endpoint = ""
		}
	}

	if diff := cmp.Diff(want, report.Findings, cmpopts.IgnoreFields(ledger.Finding{}, "Detail", "At"),
		cmpopts.EquateEmpty(),
		cmpopts.SortSlices(func(a, b ledger.Finding) bool { return a.ID+string(a.Kind) < b.ID+string(b.Kind) })); diff != "" {
		t.Errorf("findings (-want +got):\n%s", diff)
	}
}

func TestTampering(t *testing.T) { expectTamperingFound(t, inMemory(t)) }

// shortContext ends the retries of a write that is never answered.
func shortContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// writeKind describes a type of write and its HTTP method.
type writeKind struct {
	method   string
	shape    func(shape) bool
	deletion bool
	// oldShape, if set, selects the object that it overwrites.
	oldShape func(shape) bool
}

var writeKinds = map[string]writeKind{
	"put":        {method: http.MethodPut, shape: func(s shape) bool { return len(s.parts) == 0 }},
	"deletion":   {method: http.MethodDelete, shape: func(shape) bool { return true }, deletion: true},
	"completion": {method: http.MethodPost, shape: func(s shape) bool { return len(s.parts) > 0 }},
}

var failureModes = map[string]struct {
	tamper func(http.ResponseWriter, *http.Request, http.Handler) bool
	counts []ledger.Count
}{
	"happened": {
		tamper: loseReply, counts: []ledger.Count{
			{Name: happened, Number: 1}, {Name: didNot}, {Name: readThrough, Number: 2},
		},
	},
	"did not happen": {
		tamper: loseRequest, counts: []ledger.Count{
			{Name: happened}, {Name: didNot, Number: 1}, {Name: readThrough, Number: 2},
		},
	},
	"failed": {
		tamper: fail, counts: []ledger.Count{{Name: happened}, {Name: didNot, Number: 1}, {Name: readThrough, Number: 2}},
	},
}

// expectUnansweredWritesJudged drops requests or replies. The ledger must accept the old and the new state, reject any
// other, and count the outcome.
func expectUnansweredWritesJudged(t *testing.T, s *service) {
	t.Helper()
	for name, write := range writeKinds {
		for how, c := range failureModes {
			t.Run(name+" "+how, func(t *testing.T) {
				l := s.load(t)
				o := l.writeUnanswered(t, s, write, c.tamper)
				report := l.compare(t)
				expect(t, report, nil)

				want := slices.Concat(c.counts, []ledger.Count{{Name: ledger.AbortedOverwrites}, {Name: ledger.LostToOverwrites}})
				if diff := cmp.Diff(want, report.Harmless); diff != "" {
					t.Errorf("outcomes (-want +got):\n%s", diff)
				}
				if report.Whole.Retries < 2 || report.Whole.Errors != 1 {
					t.Errorf("%d retries, %d errors", report.Whole.Retries, report.Whole.Errors)
				}

				s.put(t, o.key, []byte("neither the one nor the other"))
				if report := l.compare(t); report.Faults[ledger.Corrupted] != 1 {
					t.Errorf("a third state is not found: %v", report.Findings)
				}
			})
		}
	}
}

func TestAbortedOverwriteIsCounted(t *testing.T) {
	for name, c := range map[string]struct {
		inline               bool
		reads, excused, lost uint64
	}{
		"with blocks": {reads: 4, excused: 1}, // two members, each read and listed
		"inline":      {inline: true, lost: 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := inMemory(t)
			l := s.load(t)
			put := writeKind{method: http.MethodPut, shape: func(s shape) bool {
				return len(s.parts) == 0 && s.size < inlineLimit == c.inline
			}}
			s.remove(t, l.writeUnanswered(t, s, put, loseRequest).key)
			report := l.compare(t)

			if report.Count(ledger.AbortedOverwrites) != c.reads || report.Count(ledger.LostToOverwrites) != c.excused {
				t.Errorf("counted %v, want %d reads of %d objects", report.Harmless, c.reads, c.excused)
			}
			if report.Faults[ledger.Lost] != c.lost {
				t.Errorf("found %v, want %d lost", report.Findings, c.lost)
			}
		})
	}
}

func isPutWithBlocks(s shape) bool { return len(s.parts) == 0 && s.size >= inlineLimit }

func TestOverwriteThatWasNotSentCompletelyExcusesNothing(t *testing.T) {
	closed := httptest.NewServer(http.NotFoundHandler())
	closed.Close()
	for name, impair := range map[string]func(*s3.Options){
		"no server until the deadline": ClientOptions("garage", nil, closed.URL),
		"cut off": func(o *s3.Options) {
			o.HTTPClient = truncatingClient{next: o.HTTPClient, limit: smallest}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := inMemory(t)
			l := s.load(t)
			o := l.keyBefore(t, isPutWithBlocks)
			l.client = s3.New(l.client.Options(), impair)

			l.writers[0].execute(shortContext(t), intent{object: o, name: overwritten})
			s.remove(t, o.key)

			if report := l.compare(t); report.Faults[ledger.Lost] != 1 {
				t.Errorf("found %v and counted %v, want 1 lost", report.Findings, report.Harmless)
			}
		})
	}
}

func TestOnlyAnAbortedOverwriteExcusesAnEarlyEnd(t *testing.T) {
	for name, c := range map[string]struct {
		inline, wasInline, retried bool
		read                       func(http.ResponseWriter, *http.Request, http.Handler) bool
		excused, unreadable        uint64
	}{
		"with blocks":              {read: breakOff, excused: 1},
		"inline":                   {inline: true, read: breakOff, unreadable: 1},
		"the old object is inline": {wasInline: true, read: breakOff, unreadable: 1},
		"a retry succeeded":        {retried: true, read: breakOff, unreadable: 1},
		"another error":            {read: fail, unreadable: 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := inMemory(t)
			l := s.load(t)
			l.key(t, 1) // shows that the member serves other keys
			put := writeKind{
				method:   http.MethodPut,
				shape:    func(s shape) bool { return len(s.parts) == 0 && s.size < inlineLimit == c.inline },
				oldShape: func(s shape) bool { return s.size < inlineLimit == c.wasInline },
			}
			o := l.writeUnanswered(t, s, put, loseRequest)
			if c.retried {
				s.put(t, o.key, content(o.key, o.keyState().last))
				o.acknowledge(true /* doubtful */)
			}
			s.members[0].set(only(http.MethodGet, o.key, c.read))

			report := l.compare(t)

			if report.Count(ledger.LostToOverwrites) != c.excused {
				t.Errorf("counted %v, want %d excused", report.Harmless, c.excused)
			}
			if report.Faults[ledger.Unreadable] != c.unreadable {
				t.Errorf("found %v, want %d unreadable", report.Findings, c.unreadable)
			}
		})
	}
}

// writeUnanswered does one write none of whose attempts is answered.
func (l *load) writeUnanswered(
	t *testing.T, s *service, write writeKind, tamper func(http.ResponseWriter, *http.Request, http.Handler) bool,
) *object {
	t.Helper()
	o := l.keyBefore(t, write.shape)
	for tries := 0; write.oldShape != nil && !write.oldShape(shapeOf(o.key, o.keyState().acked)); tries++ {
		if tries == 100 {
			t.Fatal("no key has both shapes")
		}
		o = l.keyBefore(t, write.shape)
	}
	before := o.keyState()

	for _, m := range s.members {
		m.set(func(w http.ResponseWriter, r *http.Request, pass http.Handler) bool {
			begins := r.URL.Query().Has("uploads") // only the completion creates the object
			return r.Method == write.method && !begins && tamper(w, r, pass)
		})
	}

	l.writers[0].execute(shortContext(t), intent{object: o, name: overwritten, deletion: write.deletion})
	history := o.keyState()
	if history.acked != before.acked {
		t.Fatalf("history.acked = %v, want %v", history.acked, before.acked)
	}
	if history.last != before.last+1 {
		t.Fatalf("history.last = %v, want %v", history.last, before.last+1)
	}
	if !o.isFrozen() {
		t.Fatal("o.isFrozen() = false, want true")
	}

	return o
}

func TestUnansweredWrites(t *testing.T) {
	tier.FullOnly(t)
	expectUnansweredWritesJudged(t, inMemory(t))
}

// A write that succeeds on retry freezes its key, because the first attempt may still be in flight.
func TestRetriedWriteFreezesKey(t *testing.T) {
	s := inMemory(t)
	l := s.load(t)

	o := l.key(t, 1)
	lost := 0
	for _, m := range s.members {
		m.set(only(http.MethodPut, o.key, func(w http.ResponseWriter, r *http.Request, pass http.Handler) bool {
			lost++
			return lost <= 4 && loseReply(w, r, pass)
		}))
	}

	l.writers[0].execute(t.Context(), intent{object: o, name: overwritten})
	if history := o.keyState(); history.acked != 2 || !o.isFrozen() {
		t.Errorf("%+v, frozen %t", history, o.isFrozen())
	}

	next := l.key(t, 1)
	for range 20 {
		if i, ok := l.writers[0].choose(); !ok || i.object == o {
			t.Fatalf("chosen: %v", i.object)
		}
	}

	report := l.compare(t)
	expect(t, report, nil)
	whole := report.Whole
	if whole.Retries != 4 {
		t.Errorf("whole.Retries = %v, want 4", whole.Retries)
	}
	if whole.Errors != 0 {
		t.Errorf("whole.Errors = %v, want 0", whole.Errors)
	}
	if whole.Acknowledged != 3 {
		t.Errorf("whole.Acknowledged = %v, want 3", whole.Acknowledged)
	}
	if next.isFrozen() {
		t.Error("next.isFrozen() = true, want false")
	}
}

// A refused write has no effect, so its key stays writable.
func TestRefusedWrite(t *testing.T) {
	s := inMemory(t)
	l := s.load(t)
	o := l.key(t, 1)
	for _, m := range s.members {
		m.set(only(http.MethodDelete, o.key, refuse))
	}

	l.writers[0].execute(t.Context(), intent{object: o, name: deleted, deletion: true})
	if history, want := o.keyState(), (keyState{acked: 1, last: 1}); history != want || o.isFrozen() {
		t.Errorf("%+v, frozen %t", history, o.isFrozen())
	}
	expect(t, l.compare(t), nil)

	s.remove(t, o.key)
	expect(t, l.compare(t), one(found(ledger.Lost, o, nil)))
}

// A refusal does not resolve an earlier unanswered attempt. For example, "no such upload" can mean that the earlier
// attempt completed it.
func TestRefusalAfterALostReply(t *testing.T) {
	s := inMemory(t)
	l := s.load(t)

	o := l.key(t, 1)
	lost := false
	for _, m := range s.members {
		m.set(only(http.MethodDelete, o.key, func(w http.ResponseWriter, r *http.Request, pass http.Handler) bool {
			if lost {
				return refuse(w, r, pass)
			}
			lost = true
			return loseReply(w, r, pass)
		}))
	}

	l.writers[0].execute(t.Context(), intent{object: o, name: deleted, deletion: true})
	if history, want := o.keyState(), (keyState{acked: 1, last: 2, deleted: 2}); history != want || !o.isFrozen() {
		t.Errorf("%+v, frozen %t", history, o.isFrozen())
	}
	expect(t, l.compare(t), nil)
}

// An unanswered write counts as applied if any member returns it.
func TestUnansweredWriteThatOneMemberShows(t *testing.T) {
	s := inMemory(t)
	l := s.load(t)
	o := l.writeUnanswered(t, s, writeKinds["put"], loseReply)
	s.members[0].set(untouched)
	s.members[1].set(only(http.MethodGet, o.key, func(w http.ResponseWriter, _ *http.Request, _ http.Handler) bool {
		_, _ = w.Write(content(o.key, o.keyState().acked))
		return true
	}))

	report := l.compare(t)
	expect(t, report, nil)
	if diff := cmp.Diff(ledger.Count{Name: happened, Number: 1}, report.Harmless[0]); diff != "" {
		t.Errorf("outcomes (-want +got):\n%s", diff)
	}
}

// A missing bucket loses every key except those already deleted.
func TestBucketIsGone(t *testing.T) {
	s := inMemory(t)
	l := s.load(t)
	here := l.key(t, 2)
	gone := l.key(t, 1)
	l.delete(t, gone)

	for _, m := range s.members {
		m.set(func(w http.ResponseWriter, _ *http.Request, _ http.Handler) bool {
			w.WriteHeader(http.StatusNotFound)
			_, _ = w.Write([]byte(`<Error><Code>NoSuchBucket</Code></Error>`))
			return true
		})
	}

	report := l.compare(t)
	expect(t, report, one(found(ledger.Lost, here, nil)))
	if len(report.Problems) > 0 {
		t.Errorf("problems: %q", report.Problems)
	}
}

// Attempts rotate through the endpoints, so a dead endpoint causes only retries.
func TestWritesFailOverToNextEndpoint(t *testing.T) {
	s := inMemory(t)
	s.bound = time.Second
	l := s.load(t)
	s.members[0].set(loseRequest)

	for range 5 {
		l.key(t, 1)
	}
	if retries := l.runner.Report().Whole.Retries; retries < 2 {
		t.Errorf("%d attempts went to the one that is gone", retries)
	}

	report := l.compare(t)
	expect(t, report, nil)
	if want := "5 of 5 keys could not be read through " + s.members[0].url; len(report.Problems) != 2 ||
		!strings.HasPrefix(report.Problems[0], want) {
		t.Errorf("problems: %q", report.Problems)
	}
}

// The initial keys are created without waiting for the interval.
func TestFirstKeys(t *testing.T) {
	s := inMemory(t)
	config := s.config()
	config.First = 30
	config.Interval = time.Hour
	l, err := newLoad(config, slog.New(slog.NewTextHandler(t.Output(), nil)))
	if err != nil {
		t.Fatal(err)
	}
	w := l.writers[0]
	stop := make(chan struct{})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		w.write(t.Context(), stop)
	}()

	poll.Eventually(t, time.Minute, "the first keys", func(context.Context) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if len(w.objects) < config.First || w.objects[config.First-1].keyState().acked != 1 {
			return fmt.Errorf("%d were begun", len(w.objects))
		}
		return nil
	})

	close(stop)
	<-ended
	if len(w.objects) != config.First {
		t.Errorf("%d keys, want %d", len(w.objects), config.First)
	}
}

func TestEveryFourthKeyKeepsItsFirstObject(t *testing.T) {
	l := inMemory(t).load(t)

	l.writeSome(t, 10*l.config.Keys)

	var rewritten int
	for number, o := range l.writers[0].objects {
		writes := o.keyState().acked
		if number%4 == 3 && writes != 1 {
			t.Errorf("%s has had %d writes, want 1", o.key, writes)
		}
		if writes > 1 {
			rewritten++
		}
	}
	if rewritten < l.config.Keys/2 {
		t.Errorf("only %d of %d keys were written again", rewritten, l.config.Keys)
	}
}

func TestNoKeyIsLeft(t *testing.T) {
	s := inMemory(t)
	l := s.load(t)
	w := l.writers[0]
	for range l.config.Keys {
		w.create().doubt()
	}

	if i, ok := w.choose(); ok {
		t.Fatalf("chosen: %v", i.object)
	}

	w.write(t.Context(), make(chan struct{}))
	if problems := l.runner.Report().Problems; len(problems) != 1 || !strings.Contains(problems[0], "none left to write") {
		t.Errorf("problems: %q", problems)
	}
}

func TestInterruptedDownloads(t *testing.T) {
	s := inMemory(t)
	for _, c := range []struct {
		sdk            bool
		cuts, repeated int
		fails          bool
	}{
		{sdk: false, cuts: 1, repeated: 0, fails: true},
		{sdk: true, cuts: 0, repeated: 0, fails: false},
		{sdk: true, cuts: 3, repeated: 3, fails: false},
		{sdk: true, cuts: 4, repeated: 3, fails: true},
	} {
		config := s.config()
		config.URL = s.members[0].url
		config.SDKDefaults = c.sdk
		l, err := newLoad(config, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		s.members[0].set(untouched)
		o := l.key(t, 1)
		var requests atomic.Int64
		s.members[0].set(func(w http.ResponseWriter, r *http.Request, pass http.Handler) bool {
			return requests.Add(1) <= int64(c.cuts) && breakOff(w, r, pass)
		})
		through, err := l.readers[0].endpoint(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		_, right, err := through.check(t.Context(), o)

		repeated := l.runner.Report().Whole.Count(ledger.DownloadsRepeated)
		if failed := err != nil; failed != c.fails {
			t.Errorf("%+v: err = %v, want an error: %t", c, err, c.fails)
		}
		if right == c.fails {
			t.Errorf("%+v: right = %t, want %t", c, right, !c.fails)
		}
		if repeated != uint64(c.repeated) {
			t.Errorf("%+v: repeated = %v, want %v", c, repeated, uint64(c.repeated))
		}
	}
}
