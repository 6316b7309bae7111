package layout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
)

// writer is a fake Admin API that modifies the fixture's shared layout.
type writer struct {
	b     *bench
	calls []string
	// meanwhile holds hooks that run before the named call.
	meanwhile map[string]func()
	// refuses, if set, is the error message of the preview.
	refuses string
	// failsBefore and failsAfter fail the named call before or after it takes effect.
	failsBefore, failsAfter map[string]error
}

var errLost = errors.New("lost")

func (w *writer) call(name string, effect func()) (adminapi.Layout, error) {
	w.calls = append(w.calls, name)
	if do := w.meanwhile[name]; do != nil {
		do()
	}
	if err := w.failsBefore[name]; err != nil {
		return adminapi.Layout{}, err
	}
	effect()
	return w.b.layout, w.failsAfter[name]
}

func (w *writer) GetClusterLayout(context.Context) (adminapi.Layout, error) {
	return w.call("Get", func() {})
}

func (w *writer) UpdateClusterLayout(_ context.Context, change adminapi.LayoutChange) (adminapi.Layout, error) {
	return w.call("Update", func() { w.b.stage(change) })
}

func (w *writer) PreviewClusterLayoutChanges(context.Context) (adminapi.Computation, error) {
	_, err := w.call("Preview", func() {})
	if err == nil && w.refuses != "" {
		err = &adminapi.Error{Class: adminapi.Refused, Message: w.refuses}
	}
	return adminapi.Computation{Layout: w.next()}, err
}

func (w *writer) ApplyClusterLayout(_ context.Context, version uint64) (adminapi.Computation, error) {
	_, err := w.call("Apply", func() {
		if version == w.b.layout.Version+1 {
			w.b.layout = w.next()
		}
	})
	return adminapi.Computation{Layout: w.b.layout}, err
}

func (w *writer) RevertClusterLayout(context.Context) (adminapi.Layout, error) {
	return w.call("Revert", func() { w.b.stage(adminapi.LayoutChange{}) })
}

func (w *writer) ClusterLayoutSkipDeadNodes(_ context.Context, skip adminapi.SkipDeadNodes) (adminapi.SkippedNodes, error) {
	_, err := w.call(fmt.Sprintf("Skip %d %t", skip.Version, skip.AllowMissingData), func() { w.b.history = adminapi.LayoutHistory{CurrentVersion: skip.Version} })
	return adminapi.SkippedNodes{}, err
}

// next returns the layout that applying the staged changes would produce.
func (w *writer) next() adminapi.Layout {
	next := adminapi.Layout{Version: w.b.layout.Version + 1, Roles: slices.Clone(w.b.layout.Roles), Redundancy: w.b.layout.Redundancy}
	if staged := w.b.layout.StagedRedundancy; staged != nil {
		next.Redundancy = *staged
	}
	for _, change := range w.b.layout.Staged {
		next.Roles = slices.DeleteFunc(next.Roles, func(r adminapi.NodeRole) bool { return r.ID == change.Node() })
		if role, assigned := change.Role(); assigned {
			next.Roles = append(next.Roles, adminapi.NodeRole{ID: change.Node(), Role: role})
		}
	}
	return next
}

func (w *writer) act(t *testing.T, action Action) (outcome.Outcome, error) {
	t.Helper()
	actor := Actor{
		Reread: func(context.Context) World { return w.b.world() },
		Of: func(node adminapi.NodeID) (API, error) {
			if node != action.Writer {
				t.Errorf("unexpected API client for node %s", node)
			}
			return w, nil
		},
	}
	return actor.Act(t.Context(), action)
}

func grown() *bench {
	b := settled(4)
	b.layout.Roles = b.layout.Roles[:3]
	return b
}

func TestActWritesTheLayout(t *testing.T) {
	someone := adminapi.LayoutChange{Roles: []adminapi.RoleChange{adminapi.Remove(id(0))}}
	for name, c := range map[string]struct {
		given func(*writer)
		calls string
		// version and staged describe the expected layout afterwards.
		version uint64
		staged  int
		retries bool
		fails   string
	}{
		"stages, reads back, previews and applies": {
			given: func(*writer) {}, calls: "Get Update Get Preview Apply", version: 5,
		},
		"applies an already staged change": {
			given: func(w *writer) { w.b.stage(assigned(w.b, 3)) }, calls: "Get Preview Apply", version: 5,
		},
		"aborts if a member became unreachable": {
			given: func(w *writer) { w.b.silent["g-storage-1"] = "gone" }, version: 4, retries: true,
		},
		"aborts if the version changed": {
			given: func(w *writer) { w.b.layout.Version = 5 }, version: 5, retries: true,
		},
		"aborts if the spec changed": {
			given: func(w *writer) { w.b.node(1).Role.Zone = "z2" }, version: 4, retries: true,
		},
		"aborts on foreign staging before the update": {
			given: func(w *writer) { w.meanwhile["Get"] = func() { w.b.stage(someone) } }, calls: "Get", version: 4, staged: 1, retries: true,
		},
		"aborts on foreign staging after the update": {
			given: func(w *writer) {
				w.meanwhile["Update"] = func() {
					w.meanwhile["Get"] = func() { w.b.layout.Staged = append(w.b.layout.Staged, someone.Roles...) }
				}
			},
			calls: "Get Update Get", version: 4, staged: 2, retries: true,
		},
		"reverts after a concurrent apply": {
			given: func(w *writer) {
				w.meanwhile["Update"] = func() { w.meanwhile["Get"] = func() { w.b.layout.Version = 5 } }
			},
			calls: "Get Update Get " + "Get Revert", version: 5, retries: true,
		},
		"keeps mixed staging after a concurrent apply": {
			given: func(w *writer) {
				w.meanwhile["Update"] = func() {
					w.meanwhile["Get"] = func() { w.b.layout.Version, w.b.layout.Staged = 5, append(w.b.layout.Staged, someone.Roles...) }
				}
			},
			calls: "Get Update Get", version: 5, staged: 2, retries: true,
		},
		"does not stage after a concurrent apply": {
			given: func(w *writer) { w.meanwhile["Get"] = func() { w.b.layout.Version = 5 } }, calls: "Get", version: 5, retries: true,
		},
		"reverts a rejected change": {
			given: func(w *writer) { w.refuses = "too few zones" }, calls: "Get Update Get Preview Get Revert", version: 4,
			fails: "Garage rejected the layout: too few zones",
		},
		"keeps foreign staging after a rejection": {
			given: func(w *writer) {
				w.refuses = "too few zones"
				w.meanwhile["Preview"] = func() { w.b.stage(someone) }
			},
			calls: "Get Update Get Preview Get", version: 4, staged: 1, retries: true,
		},
		"fails on unexpected preview roles": {
			given: func(w *writer) {
				w.meanwhile["Preview"] = func() { w.b.layout.Roles = w.b.layout.Roles[1:] }
			},
			calls: "Get Update Get Preview", version: 4, staged: 1, fails: "the layout preview does not match the requested change: the roles differ",
		},
		"fails on an unexpected preview version": {
			given: func(w *writer) { w.meanwhile["Preview"] = func() { w.b.layout.Version = 7 } },
			calls: "Get Update Get Preview", version: 7, staged: 1, fails: "the layout preview does not match the requested change: version 8 instead of 5",
		},
		"update reply lost": {
			given: func(w *writer) { w.failsAfter["Update"] = errLost }, calls: "Get Update", version: 4, staged: 1, fails: "lost",
		},
		"preview reply lost": {
			given: func(w *writer) { w.failsAfter["Preview"] = errLost }, calls: "Get Update Get Preview", version: 4, staged: 1, fails: "lost",
		},
		"read-back fails": {
			given: func(w *writer) { w.meanwhile["Update"] = func() { w.failsBefore["Get"] = errLost } },
			calls: "Get Update Get", version: 4, staged: 1, fails: "lost",
		},
		"first read fails": {
			given: func(w *writer) { w.failsBefore["Get"] = errLost }, calls: "Get", version: 4, fails: "lost",
		},
		"apply reply lost": {
			given: func(w *writer) { w.failsAfter["Apply"] = errLost }, calls: "Get Update Get Preview Apply", version: 5, fails: "lost",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := &writer{b: grown(), meanwhile: map[string]func(){}, failsBefore: map[string]error{}, failsAfter: map[string]error{}}
			action := Decide(w.b.world()).Action
			c.given(w)
			out, err := w.act(t, *action)
			if got := strings.Join(w.calls, " "); got != c.calls {
				t.Errorf("calls %q, want %q", got, c.calls)
			}
			if w.b.layout.Version != c.version || len(w.b.layout.Staged) != c.staged {
				t.Errorf("version %d with %d staged, want %d with %d", w.b.layout.Version, len(w.b.layout.Staged), c.version, c.staged)
			}
			if got := out.Kind() == outcome.KindRetry; got != c.retries {
				t.Errorf("outcome %v", out)
			}
			if got := fmt.Sprint(err); got != cmp.Or(c.fails, "<nil>") {
				t.Errorf("error %q, want %q", got, c.fails)
			}
		})
	}
}

func TestActTakesTheRedundancyAlong(t *testing.T) {
	w := &writer{b: settled(3)}
	w.b.Redundancy = adminapi.ZoneRedundancy{AtLeast: 2}
	w.b.node(1).Role.Zone = "z2"
	if _, err := w.act(t, *Decide(w.b.world()).Action); err != nil {
		t.Fatal(err)
	}
	if plan := Decide(w.b.world()); plan.Wanted || w.b.layout.Redundancy.AtLeast != 2 {
		t.Errorf("layout = %+v, remaining plan = %+v", w.b.layout, plan)
	}
}

func TestActWithdraws(t *testing.T) {
	for name, c := range map[string]struct {
		given   func(*writer)
		calls   string
		staged  int
		retries bool
	}{
		"own staged change": {given: func(*writer) {}, calls: "Get Revert"},
		"foreign staging during the action": {
			given: func(w *writer) {
				w.meanwhile["Get"] = func() { w.b.layout.Staged = append(w.b.layout.Staged, adminapi.Remove(id(1))) }
			},
			calls: "Get", staged: 2, retries: true,
		},
		"version changed": {
			given: func(w *writer) { w.meanwhile["Get"] = func() { w.b.layout.Version = 5 } }, calls: "Get", staged: 1, retries: true,
		},
		"foreign staging before the action": {
			given: func(w *writer) { w.b.layout.Staged = append(w.b.layout.Staged, adminapi.Remove(id(1))) }, staged: 2, retries: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := &writer{b: settled(3), meanwhile: map[string]func(){}}
			old := assigned(fresh(4), 3)
			w.b.stage(old)
			w.b.Journal = &Journal{Version: 5, Hash: Hash(old)}
			action := Decide(w.b.world()).Action
			c.given(w)
			out, err := w.act(t, *action)
			if err != nil {
				t.Fatal(err)
			}
			if diff := gocmp.Diff(c.calls, strings.Join(w.calls, " ")); diff != "" {
				t.Errorf("calls (-want +got):\n%s", diff)
			}
			if len(w.b.layout.Staged) != c.staged || (out.Kind() == outcome.KindRetry) != c.retries {
				t.Errorf("%d staged, outcome %v", len(w.b.layout.Staged), out)
			}
		})
	}
}

func TestActNeedsTheWritersAPI(t *testing.T) {
	b := grown()
	action := Decide(b.world()).Action
	actor := Actor{
		Reread: func(context.Context) World { return b.world() },
		Of:     func(adminapi.NodeID) (API, error) { return nil, errLost },
	}
	if _, err := actor.Act(t.Context(), *action); !errors.Is(err, errLost) {
		t.Errorf("error %v", err)
	}
}
