package managed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
)

type item struct{ id, setting string }

// A surveyFixture has 10,000 expired observations that agree with the server.
type surveyFixture struct {
	Survey[item]
	target connect.Target
	server []item
	calls  int
	// during runs while a page is on its way.
	during func() error
}

func newSurveyFixture() *surveyFixture {
	f := &surveyFixture{target: connect.Target{Cluster: &v1beta2.GarageCluster{}}, during: func() error { return nil }}
	f.Survey = Survey[item]{
		Observations: NewObservations[item](time.Hour),
		ID:           func(i item) string { return i.id },
		Agrees:       func(a, b item) bool { return a == b },
		List: func(_ *adminapi.Client, _ context.Context, from string, limit int) ([]item, error) {
			f.calls++
			rest := f.server[slices.IndexFunc(f.server, func(i item) bool { return i.id >= from }):]
			return slices.Clone(rest[:min(limit, len(rest))]), f.during()
		},
	}

	for i := range 10_000 {
		f.server = append(f.server, item{id: fmt.Sprintf("%05d", i)})
		f.Observations.Put(f.target, f.server[i].id, "v", f.server[i], time.Now())
	}
	for _, entry := range f.Observations.clusters[keyOf(f.target)] {
		entry.stored = entry.stored.Add(-time.Hour)
		entry.confirmed = entry.stored
	}
	return f
}

// unconfirmed runs a round, and returns the IDs that a reconcile would then read from Garage.
func (f *surveyFixture) unconfirmed(t *testing.T) []string {
	t.Helper()
	ids := f.Observations.prune()[keyOf(f.target)]
	_ = f.renewAll(t.Context(), nil, keyOf(f.target), ids)
	return slices.DeleteFunc(ids, func(id string) bool {
		_, ok := f.Observations.Get(f.target, id, "v", true)
		return ok
	})
}

func TestSurveyConfirmsOnlyWhatIsUnchanged(t *testing.T) {
	f := newSurveyFixture()
	f.server[7].setting = "drifted"
	f.server = slices.Delete(f.server, 5000, 5001)

	f.during = func() error {
		if f.calls == 1 { // a revocation and a write, which this page predates
			f.Observations.Forget(f.target, "00008")
			f.Observations.Put(f.target, "00009", "v", item{"00009", "written"}, time.Now())
		}
		return nil
	}

	if got := f.unconfirmed(t); !slices.Equal(got, []string{"00007", "00008", "05000"}) || f.calls != 50 {
		t.Errorf("%d calls left %v to be read", f.calls, got)
	}
	if got, _ := f.Observations.Get(f.target, "00009", "v", true); got.setting != "written" {
		t.Errorf("an older page replaced the reply to a write: %v", got)
	}
	if _, ok := f.Observations.Get(f.target, "00001", "v", false); ok {
		t.Error("a renewal counted for a caller that needs its own request")
	}
}

func TestSurveyFallsBackToSingleRequests(t *testing.T) {
	for name, c := range map[string]struct {
		fails       func(call int) bool
		err         error
		calls, left int
	}{
		"one page fails": {
			fails: func(call int) bool { return call == 2 },
			err:   errors.New("too large"),
			calls: 50,
			left:  surveyPage,
		},
		"outage": {
			fails: func(int) bool { return true },
			err:   errors.New("timeout"),
			calls: maxFailedPages,
			left:  10_000,
		},
		"older server": {fails: func(int) bool { return true }, err: adminapi.ErrInvalidRequest, calls: 1, left: 10_000},
	} {
		f := newSurveyFixture()
		f.during = func() error {
			if c.fails(f.calls) {
				return c.err
			}
			return nil
		}

		if left := len(f.unconfirmed(t)); left != c.left || f.calls != c.calls {
			t.Errorf("%s: %d calls left %d to be read, want %d and %d", name, f.calls, left, c.calls, c.left)
		}
	}
}
