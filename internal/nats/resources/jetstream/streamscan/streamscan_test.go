package streamscan

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

type unreachable struct{ client.Reader }

func (unreachable) Get(context.Context, client.ObjectKey, client.Object, ...client.GetOption) error {
	return errors.New("unreachable")
}

func TestResultHoldsOnlyForItsOccasion(t *testing.T) {
	for name, tc := range map[string]struct {
		change    func(client.Object, *Stream)
		had, want Verdict
	}{
		"unchanged": {change: func(client.Object, *Stream) {}, had: Verified, want: Verified},
		"other leader": {
			change: func(_ client.Object, s *Stream) { s.Members = []string{"b", "a"} },
			had:    Verified,
			want:   Verified,
		},
		"other members": {
			change: func(_ client.Object, s *Stream) { s.Members = []string{"a", "c"} },
			had:    Verified,
			want:   Pending,
		},
		"most members": {
			change: func(_ client.Object, s *Stream) { s.Members = make([]string, 10) },
			had:    Verified,
			want:   Pending,
		},
		"too many": {
			change: func(_ client.Object, s *Stream) { s.Members = make([]string, 11) },
			had:    Verified,
			want:   Unverifiable,
		},
		"other stream":   {change: func(_ client.Object, s *Stream) { s.Created = "later" }, had: Verified, want: Pending},
		"other servers":  {change: func(_ client.Object, s *Stream) { s.Witness.ID = "new" }, had: Verified, want: Pending},
		"other resource": {change: func(o client.Object, _ *Stream) { o.SetUID("new") }, had: Verified, want: Pending},
		"next edit":      {change: func(o client.Object, _ *Stream) { o.SetGeneration(2) }, had: Verified, want: Pending},
		"old result": {
			change: func(client.Object, *Stream) { <-time.After(minLifetime + 1) },
			had:    Verified,
			want:   Pending,
		},
		"old damage": {
			change: func(client.Object, *Stream) { <-time.After(minLifetime + 1) },
			had:    Damaged,
			want:   Damaged,
		},
		"abandoned": {
			change: func(client.Object, *Stream) { <-time.After(idleTime + 1) },
			had:    Damaged,
			want:   Pending,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			scanner := &Scanner{Live: unreachable{}}
			requester := &metav1.PartialObjectMetadata{}
			stream := Stream{Members: []string{"a", "b"}, Namespaces: []string{"n"}}
			expect := func(want Verdict) {
				if got := scanner.Request(t.Context(), requester, stream); got.Verdict != want {
					t.Errorf("%s: got %+v, want %d", name, got, want)
				}
				synctest.Wait()
			}

			expect(Pending)
			expect(Failed)
			scanner.mu.Lock()
			scanner.checks[checkKey{}].result.Verdict = tc.had
			scanner.mu.Unlock()
			tc.change(requester, &stream)
			expect(tc.want)
		})
	}
}

func TestStreamIsFoundByItsCreationTime(t *testing.T) {
	createdAt := func(second int64) replicas.Group {
		return replicas.Group{Replicas: []replicas.Replica{{Contents: replicas.Contents{Created: time.Unix(second, 0)}}}}
	}
	want := settled.Group{Account: "A", Stream: "S"}
	verdict := settled.Verdict{Replicas: map[settled.Group]replicas.Group{
		want: createdAt(1), {Account: "B", Stream: "S"}: createdAt(2), {Account: "A", Stream: "T"}: createdAt(1),
	}}

	if got, err := (Stream{Name: "S", Created: "1970-01-01T00:00:01Z"}).findIn(verdict); got != want || err != nil {
		t.Errorf("got %v, %v", got, err)
	}

	for name, tc := range map[string]struct {
		witness string
		silent  []string
		want    Verdict
	}{
		"a namesake of the cluster": {want: Unverifiable},
		"not loaded":                {witness: "a", want: Failed},
		"no reply":                  {silent: []string{"a"}, want: Failed},
	} {
		verdict.Silent = tc.silent
		_, err := Stream{Name: "S", Witness: Process{ID: tc.witness}}.findIn(verdict)
		if got := resultOf(err); got.Verdict != tc.want {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
