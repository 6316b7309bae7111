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

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
)

// writer is a fake Admin API that modifies the fixture's shared layout.
type writer struct {
	cluster *fixture
	calls   []string
	// meanwhile holds hooks that run before the named call.
	meanwhile map[string]func()
	// refuses, if set, is the error message of the preview.
	refuses string
	// failsBefore and failsAfter fail the named call before or after it takes effect.
	failsBefore, failsAfter map[string]error
}

var errLost = errors.New("lost")

func (api *writer) call(name string, effect func()) (adminapi.Layout, error) {
	api.calls = append(api.calls, name)
	if do := api.meanwhile[name]; do != nil {
		do()
	}
	if err := api.failsBefore[name]; err != nil {
		return adminapi.Layout{}, err
	}
	effect()
	return api.cluster.layout, api.failsAfter[name]
}

func (api *writer) GetClusterLayout(context.Context) (adminapi.Layout, error) {
	return api.call("Get", func() {})
}

func (api *writer) UpdateClusterLayout(_ context.Context, change adminapi.LayoutChange) (adminapi.Layout, error) {
	return api.call("Update", func() { api.cluster.stage(change) })
}

func (api *writer) PreviewClusterLayoutChanges(context.Context) (adminapi.Computation, error) {
	_, err := api.call("Preview", func() {})
	if err == nil && api.refuses != "" {
		err = &adminapi.Error{Class: adminapi.Refused, Message: api.refuses}
	}
	return adminapi.Computation{Layout: api.next()}, err
}

func (api *writer) ApplyClusterLayout(_ context.Context, version uint64) (adminapi.Computation, error) {
	_, err := api.call("Apply", func() {
		if version == api.cluster.layout.Version+1 {
			api.cluster.layout = api.next()
		}
	})
	return adminapi.Computation{Layout: api.cluster.layout}, err
}

func (api *writer) RevertClusterLayout(context.Context) (adminapi.Layout, error) {
	return api.call("Revert", func() { api.cluster.stage(adminapi.LayoutChange{}) })
}

func (api *writer) ClusterLayoutSkipDeadNodes(
	_ context.Context, skip adminapi.SkipDeadNodes,
) (adminapi.SkippedNodes, error) {
	_, err := api.call(fmt.Sprintf("Skip %d %t", skip.Version, skip.AllowMissingData),
		func() { api.cluster.history = adminapi.LayoutHistory{CurrentVersion: skip.Version} })
	return adminapi.SkippedNodes{}, err
}

// next returns the layout that applying the staged changes would produce.
func (api *writer) next() adminapi.Layout {
	next := adminapi.Layout{
		Version:    api.cluster.layout.Version + 1,
		Roles:      slices.Clone(api.cluster.layout.Roles),
		Redundancy: api.cluster.layout.Redundancy,
	}
	if staged := api.cluster.layout.StagedRedundancy; staged != nil {
		next.Redundancy = *staged
	}

	for _, change := range api.cluster.layout.Staged {
		next.Roles = slices.DeleteFunc(next.Roles, func(r adminapi.NodeRole) bool { return r.ID == change.Node() })
		if role, assigned := change.Role(); assigned {
			next.Roles = append(next.Roles, adminapi.NodeRole{ID: change.Node(), Role: role})
		}
	}
	return next
}

// act takes the action, and reports whether it was skipped as stale.
func (api *writer) act(t *testing.T, action Action) (isStale bool, err error) {
	t.Helper()
	actor := Actor{
		Reread: api.cluster.reread,
		Of: func(_ context.Context, _ observe.Nodes, node adminapi.NodeID) (API, error) {
			if node != action.Writer {
				t.Errorf("unexpected API client for node %s", node)
			}
			return api, nil
		},
		Discard: func(Input) {},
	}

	err = actor.Act(t.Context(), action)
	if errors.Is(err, transaction.ErrStale) {
		return true, nil
	}
	return false, err
}

func (f *fixture) reread(context.Context) (step.Live[Input], error) {
	return step.Live[Input]{Input: f.input()}, nil
}

func grown() *fixture {
	f := settled(4)
	f.layout.Roles = f.layout.Roles[:3]
	return f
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
			given: func(api *writer) { api.cluster.stage(assigned(api.cluster, 3)) }, calls: "Get Preview Apply", version: 5,
		},
		"aborts if a member became unreachable": {
			given: func(api *writer) { api.cluster.silent["g-storage-1"] = "gone" }, version: 4, retries: true,
		},
		"aborts if the version changed": {
			given: func(api *writer) { api.cluster.layout.Version = 5 }, version: 5, retries: true,
		},
		"aborts if the spec changed": {
			given: func(api *writer) { api.cluster.node(1).Role.Zone = "z2" }, version: 4, retries: true,
		},
		"aborts on foreign staging before the update": {
			given: func(api *writer) { api.meanwhile["Get"] = func() { api.cluster.stage(someone) } }, calls: "Get",
			version: 4, staged: 1, retries: true,
		},
		"aborts on foreign staging after the update": {
			given: func(api *writer) {
				api.meanwhile["Update"] = func() {
					api.meanwhile["Get"] = func() { api.cluster.layout.Staged = append(api.cluster.layout.Staged, someone.Roles...) }
				}
			},
			calls: "Get Update Get", version: 4, staged: 2, retries: true,
		},
		"reverts after a concurrent apply": {
			given: func(api *writer) {
				api.meanwhile["Update"] = func() { api.meanwhile["Get"] = func() { api.cluster.layout.Version = 5 } }
			},
			calls: "Get Update Get " + "Get Revert", version: 5, retries: true,
		},
		"keeps mixed staging after a concurrent apply": {
			given: func(api *writer) {
				api.meanwhile["Update"] = func() {
					api.meanwhile["Get"] = func() {
						api.cluster.layout.Version = 5
						api.cluster.layout.Staged = append(api.cluster.layout.Staged, someone.Roles...)
					}
				}
			},
			calls:   "Get Update Get",
			version: 5,
			staged:  2,
			retries: true,
		},
		"does not stage after a concurrent apply": {
			given: func(api *writer) { api.meanwhile["Get"] = func() { api.cluster.layout.Version = 5 } }, calls: "Get",
			version: 5, retries: true,
		},
		"reverts a rejected change": {
			given: func(api *writer) { api.refuses = "too few zones" }, calls: "Get Update Get Preview Get Revert", version: 4,
			fails: "Garage rejected the layout: too few zones",
		},
		"keeps foreign staging after a rejection": {
			given: func(api *writer) {
				api.refuses = "too few zones"
				api.meanwhile["Preview"] = func() { api.cluster.stage(someone) }
			},
			calls: "Get Update Get Preview Get", version: 4, staged: 1, retries: true,
		},
		"fails on unexpected preview roles": {
			given: func(api *writer) {
				api.meanwhile["Preview"] = func() { api.cluster.layout.Roles = api.cluster.layout.Roles[1:] }
			},
			calls: "Get Update Get Preview", version: 4, staged: 1,
			fails: "the layout preview does not match the requested change: the roles differ",
		},
		"fails on an unexpected preview version": {
			given: func(api *writer) { api.meanwhile["Preview"] = func() { api.cluster.layout.Version = 7 } },
			calls: "Get Update Get Preview", version: 7, staged: 1,
			fails: "the layout preview does not match the requested change: version 8 instead of 5",
		},
		"update reply lost": {
			given: func(api *writer) { api.failsAfter["Update"] = errLost }, calls: "Get Update", version: 4,
			staged: 1, fails: "lost",
		},
		"preview reply lost": {
			given: func(api *writer) { api.failsAfter["Preview"] = errLost }, calls: "Get Update Get Preview",
			version: 4, staged: 1, fails: "lost",
		},
		"read-back fails": {
			given: func(api *writer) { api.meanwhile["Update"] = func() { api.failsBefore["Get"] = errLost } },
			calls: "Get Update Get", version: 4, staged: 1, fails: "lost",
		},
		"first read fails": {
			given: func(api *writer) { api.failsBefore["Get"] = errLost }, calls: "Get", version: 4, fails: "lost",
		},
		"apply reply lost": {
			given: func(api *writer) { api.failsAfter["Apply"] = errLost }, calls: "Get Update Get Preview Apply",
			version: 5, fails: "lost",
		},
	} {
		t.Run(name, func(t *testing.T) {
			api := &writer{
				cluster: grown(), meanwhile: map[string]func(){}, failsBefore: map[string]error{}, failsAfter: map[string]error{},
			}
			action := Decide(api.cluster.input()).Action
			c.given(api)

			isStale, err := api.act(t, *action)
			if got := strings.Join(api.calls, " "); got != c.calls {
				t.Errorf("calls %q, want %q", got, c.calls)
			}
			if api.cluster.layout.Version != c.version || len(api.cluster.layout.Staged) != c.staged {
				t.Errorf("version %d with %d staged, want %d with %d", api.cluster.layout.Version,
					len(api.cluster.layout.Staged), c.version, c.staged)
			}
			if isStale != c.retries {
				t.Errorf("stale: %t", isStale)
			}
			if got := fmt.Sprint(err); got != cmp.Or(c.fails, "<nil>") {
				t.Errorf("error %q, want %q", got, c.fails)
			}
		})
	}
}

func TestActAppliesRedundancy(t *testing.T) {
	api := &writer{cluster: settled(3)}
	api.cluster.Redundancy = adminapi.ZoneRedundancy{AtLeast: 2}
	api.cluster.node(1).Role.Zone = "z2"

	if _, err := api.act(t, *Decide(api.cluster.input()).Action); err != nil {
		t.Fatal(err)
	}
	if plan := Decide(api.cluster.input()); plan.Wanted || api.cluster.layout.Redundancy.AtLeast != 2 {
		t.Errorf("layout = %+v, remaining plan = %+v", api.cluster.layout, plan)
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
			given: func(api *writer) {
				api.meanwhile["Get"] = func() {
					api.cluster.layout.Staged = append(api.cluster.layout.Staged, adminapi.Remove(id(1)))
				}
			},
			calls: "Get", staged: 2, retries: true,
		},
		"version changed": {
			given: func(api *writer) { api.meanwhile["Get"] = func() { api.cluster.layout.Version = 5 } }, calls: "Get",
			staged: 1, retries: true,
		},
		"foreign staging before the action": {
			given: func(api *writer) {
				api.cluster.layout.Staged = append(api.cluster.layout.Staged, adminapi.Remove(id(1)))
			},
			staged: 2, retries: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			api := &writer{cluster: settled(3), meanwhile: map[string]func(){}}
			old := assigned(fresh(4), 3)
			api.cluster.stage(old)
			api.cluster.Journal = &Journal{Version: 5, Hash: Hash(old)}
			action := Decide(api.cluster.input()).Action
			c.given(api)

			isStale, err := api.act(t, *action)
			if err != nil {
				t.Fatal(err)
			}
			if diff := gocmp.Diff(c.calls, strings.Join(api.calls, " ")); diff != "" {
				t.Errorf("calls (-want +got):\n%s", diff)
			}
			if len(api.cluster.layout.Staged) != c.staged || isStale != c.retries {
				t.Errorf("%d staged, stale: %t", len(api.cluster.layout.Staged), isStale)
			}
		})
	}
}

func TestActNeedsTheWritersAPI(t *testing.T) {
	f := grown()
	action := Decide(f.input()).Action
	actor := Actor{
		Reread: f.reread,
		Of:     func(context.Context, observe.Nodes, adminapi.NodeID) (API, error) { return nil, errLost },
	}

	if err := actor.Act(t.Context(), *action); !errors.Is(err, errLost) {
		t.Errorf("error %v", err)
	}
}
