package apply_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestForeignUnwrapsErrors(t *testing.T) {
	one := &apply.ForeignError{Kind: "Service", Name: "a"}
	two := &apply.ForeignError{Kind: "Secret", Name: "b"}
	other := errors.New("refused")
	for name, c := range map[string]struct {
		err  error
		want []*apply.ForeignError
	}{
		"nil":     {err: nil, want: nil},
		"other":   {err: other, want: nil},
		"itself":  {err: one, want: []*apply.ForeignError{one}},
		"wrapped": {err: fmt.Errorf("a: %w", one), want: []*apply.ForeignError{one}},
		"joined": {
			err:  fmt.Errorf("a: %w", errors.Join(other, fmt.Errorf("b: %w", one), errors.Join(two))),
			want: []*apply.ForeignError{one, two},
		},
		"two %w": {err: fmt.Errorf("%w, %w", two, one), want: []*apply.ForeignError{two, one}},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(c.want, apply.Foreign(c.err)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestClassifyError(t *testing.T) {
	gone := schema.GroupResource{Resource: "configmaps"}
	forbidden := apierrors.NewForbidden(gone, "a", errors.New("no role"))
	for name, c := range map[string]struct {
		err     error
		want    string
		foreign bool
	}{
		"an error":          {err: errors.New("no disk"), want: "no disk"},
		"a conflict":        {err: fmt.Errorf("x: %w", apierrors.NewConflict(gone, "a", errors.New("moved")))},
		"a busy API server": {err: apierrors.NewTooManyRequests("slowly", 1)},
		"deadline exceeded": {err: fmt.Errorf("x: %w", context.DeadlineExceeded)},
		"cancelled":         {err: context.Canceled},
		"forbidden":         {err: forbidden, want: forbidden.Error()},
		"a webhook that is down": {
			err:  apierrors.NewInternalError(errors.New(`failed calling webhook "policy": connection refused`)),
			want: `Internal error occurred: failed calling webhook "policy": connection refused`,
		},
		"etcd leader change": {err: apierrors.NewInternalError(errors.New("etcdserver: leader changed"))},
		"foreign objects": {
			err: errors.Join(&apply.ForeignError{Kind: "Secret", Namespace: "n", Name: "a"},
				fmt.Errorf("x: %w", &apply.ForeignError{Kind: "Service", Namespace: "n", Name: "b"})),
			foreign: true,
			want: "Name conflict with existing objects that do not belong to this Thing: Secret a, Service b. " +
				"If they belong to something else, use another name. If they were restored for this Thing and have no " +
				"other controller, adopt them: kubectl annotate -n n --overwrite secret/a service/b holdfast.dev/adopt=Thing/one",
		},
	} {
		out := apply.Classify(c.err, metav1.OwnerReference{
			APIVersion: "v1", Kind: "Thing", Name: "one", UID: "u", Controller: new(true),
		}, time.Minute)
		got := wait.Describe(out.Waits...)
		kind := map[bool]outcome.Kind{false: outcome.KindFailed, true: outcome.KindRetry}[c.foreign]
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if out.Kind() != kind {
			t.Errorf("%s: out.Kind() = %v, want %v", name, out.Kind(), kind)
		}
	}
}

func TestOnlyALastingOutageIsReported(t *testing.T) {
	var outages apply.Outages
	busy := apply.Classify(apierrors.NewServiceUnavailable("busy"), metav1.OwnerReference{}, 0)
	for minute, tc := range []struct {
		out  outcome.Outcome
		want bool
	}{
		{out: busy, want: false},
		{out: busy, want: true},
		{out: outcome.Continue(), want: false},
		{out: busy, want: false},
	} {
		if got := outages.Report(types.NamespacedName{}, tc.out, time.Unix(int64(60*minute), 0)); got.Blocks() != tc.want {
			t.Errorf("minute %d: %+v", minute, got)
		}
	}
}

func TestUnknownOwnerKindIsReportedOnlyIfItLasts(t *testing.T) {
	cause := errors.New("cannot set blockOwnerDeletion in this case because cannot find RESTMapping for APIVersion " +
		`example.com/v1 Kind Thing: no matches for kind "Thing" in version "example.com/v1"`)
	forbidden := apierrors.NewForbidden(schema.GroupResource{Resource: "secrets"}, "a", cause)
	err := fmt.Errorf("creating Secret a: %w", forbidden)
	var outages apply.Outages
	start := time.Unix(0, 0)

	out := apply.Classify(err, metav1.OwnerReference{}, 0)
	first := out.With(outages.Report(types.NamespacedName{}, out, start))
	later := out.With(outages.Report(types.NamespacedName{}, out, start.Add(time.Minute)))

	if apply.IsRefusal(err) {
		t.Error("IsRefusal() = true, want false")
	}
	if out.Kind() != outcome.KindFailed {
		t.Errorf("outcome = %v, want a failure that is retried", out)
	}
	if got := wait.Describe(first.Waits...); got != "" {
		t.Errorf("at first: waits = %q, want none", got)
	}
	if got := wait.Describe(later.Waits...); got != err.Error() {
		t.Errorf("after a minute: waits = %q, want %q", got, err)
	}
}
