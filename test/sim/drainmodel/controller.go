package drainmodel

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/drain"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
	"github.com/holdfast-dev/holdfast/test/sim/fault"
)

// Decide is the drain decision function under test.
type Decide func(drain.Input, time.Time) drain.Plan

// controller is one instance of the simulated operator.
type controller struct {
	*History
	instance *fault.Instance
	seen     int // the newest version that its cache has returned
	lag      *int
}

func (c *controller) run(ctx context.Context, _ *fault.Instance) {
	for ctx.Err() == nil {
		wake := 10 * time.Second
		if plan, err := c.reconcile(ctx); err == nil {
			wake = cmp.Or(plan.RequeueAfter, time.Minute)
			if plan.Action == nil {
				wake = max(wake, 30*time.Second) // polling more often would only slow the search
			}
		}
		c.sleep(wake)
	}
}

func (c *controller) sleep(d time.Duration) {
	_ = c.instance.Do(fault.Call{Verb: "sleep", Class: fault.Idle, After: d}, func() (func(), error) { return nil, nil })
}

// do runs one call through the fault scheduler and returns its result.
func do[T any](c *controller, class fault.Class, verb, kind, name string, effect func() (T, error)) (T, error) {
	var result T
	err := c.instance.Do(fault.Call{Verb: verb, Kind: kind, Name: name, Class: class}, func() (func(), error) {
		value, err := effect()
		return func() { result = value }, err
	})
	return result, err
}

func (c *controller) record(class fault.Class) (Record, error) {
	return do(c, class, "get", "Record", "", func() (Record, error) {
		if class == fault.Live {
			return c.Cluster.Record.newest(), nil
		}
		record := c.Cluster.Record.behind(*c.lag, c.seen)
		c.seen = record.Version
		return record, nil
	})
}

func (c *controller) write(on int, what string, change func(*Record)) (Record, error) {
	return do(c, fault.Write, "write", "Record", what, func() (Record, error) {
		next, err := c.Cluster.Record.write(on, change)
		c.seen = max(c.seen, next.Version)
		return next, err
	})
}

func (c *controller) reconcile(ctx context.Context) (drain.Plan, error) {
	record, err := c.record(fault.Cached)
	if err != nil {
		return drain.Plan{}, err
	}
	plan := c.decide(c.observe(record), c.now())
	c.last = plan

	if plan.Action != nil {
		err = c.advance(ctx, plan, record)
	} else {
		err = c.finalize(ctx, plan, record)
	}
	if errors.Is(err, transaction.ErrStale) {
		return plan, nil
	}
	return plan, err
}

// An observation is what the controller reads before an action.
type observation struct {
	record Record
	input  drain.Input
	// missing lists the blocks that lacked a replica before the reading began.
	missing []int
}

// reread observes the cluster without the cache, unless the record differs from the given version.
func (c *controller) reread(version int) (observation, error) {
	missing := c.Cluster.missing(false)
	record, err := c.record(fault.Live)
	if err != nil {
		return observation{}, err
	}
	if record.Version != version {
		return observation{}, transaction.Stale("the record was modified")
	}
	return observation{record: record, input: c.observe(record), missing: missing}, nil
}

// advance takes the plan's action through the operator's own transaction.
func (c *controller) advance(ctx context.Context, plan drain.Plan, record Record) error {
	var again drain.Plan
	return transaction.Run(ctx, transaction.Steps[observation, drain.Action]{
		Name:   string(plan.Action.Kind),
		Action: *plan.Action,
		Journal: func(context.Context) (err error) {
			record, err = c.persist(plan, record)
			return err
		},
		Reread: func(context.Context) (observation, error) { return c.reread(record.Version) },
		Decide: func(state observation) []drain.Action {
			again = c.decide(state.input, c.now())
			return transaction.Only(again.Action)
		},
		Act: func(_ context.Context, state observation) error {
			return c.act(*plan.Action, again.Journal, state.record, state.missing)
		},
	})
}

// finalize persists a plan without an action, and destroys a deleted source whose proof still holds.
func (c *controller) finalize(ctx context.Context, plan drain.Plan, record Record) error {
	record, err := c.persist(plan, record)
	if err != nil || !record.mayDestroy() {
		return err
	}

	const destroy = "destroy"
	return transaction.Run(ctx, transaction.Steps[observation, string]{
		Name:   "the deletion of the source",
		Action: destroy,
		Reread: func(context.Context) (observation, error) { return c.reread(record.Version) },
		Decide: func(state observation) []string {
			journal := c.decide(state.input, c.now()).Journal
			if journal == nil || journal.CompletedAt.IsZero() {
				return nil
			}
			return []string{destroy}
		},
		Act: func(_ context.Context, state observation) error {
			_, err := do(c, fault.Write, "delete", "Node", "source", func() (int, error) { return 0, c.destroy(state.record) })
			return err
		},
	})
}

// mayDestroy reports whether the deletion was accepted and the proof is still recorded.
func (r Record) mayDestroy() bool {
	return r.Deleted && r.Journal != nil && !r.Journal.CompletedAt.IsZero()
}

// persist writes the journal and the source's Service membership if they changed.
func (c *controller) persist(plan drain.Plan, record Record) (_ Record, err error) {
	if !reflect.DeepEqual(plan.Journal, record.Journal) {
		record, err = c.write(record.Version, "journal", func(r *Record) { r.Journal = plan.Journal })
		if err != nil {
			return record, err
		}
	}
	if serves := plan.Journal == nil || plan.Journal.Cancelled; serves != record.Serves {
		return c.write(record.Version, "serves", func(r *Record) { r.Serves = serves })
	}
	return record, nil
}

// observe queries every member and builds the decision's input.
func (c *controller) observe(record Record) drain.Input {
	w := drain.Input{
		Mode: "consistent", Factor: c.Cluster.Factor, Busy: fact.Known(""), Directories: fact.Known([]string{"/data"}),
		Deleted: record.Deleted, Journal: record.Journal, Unhealthy: fact.Known(""),
	}
	source := &drain.Request{Name: c.Cluster.source().name(), ID: c.Cluster.source().id, Role: sourceRole}
	if record.Requested {
		w.Request = source
	}
	first := c.members(&w, record)
	if !record.Requested && record.Journal == nil && lostRole(w.Members, source.ID) {
		w.Lost = source
	}

	if j := record.Journal; j == nil || j.Seen == 0 || j.FinalScan != nil {
		why := health.Why(first, "")
		if why == "" {
			c.sleep(health.StablePeriod)
			why = health.Why(c.members(&w, record), "")
		}
		w.Unhealthy = fact.Known(why)
	}

	listing, err := do(c, fault.Service, "get", "Listing", record.ListToken, func() (diskScan, error) {
		return c.Cluster.list, nil
	})
	w.Scan = fact.Unknown[drain.ScanResult]("the scan has not finished")
	if err == nil && listing.done {
		w.Scan = fact.Known(listing.found)
	}
	return w
}

func (c *controller) members(w *drain.Input, record Record) []health.Member {
	w.Members = nil
	var reported []health.Member
	for _, n := range c.Cluster.nodes {
		if n.gone {
			continue
		}

		member := drain.Member{
			Name: n.name(), ID: n.id, Incarnation: fmt.Sprint(n.shown), RPCTimeout: rpcTimeout * time.Second,
			Serves: n.number == c.Cluster.Source && record.Serves,
		}
		reply, err := do(c, fault.Service, "query", "Node", n.name(), func() (response, error) { return c.Cluster.query(n) })
		one := health.Member{Name: n.name(), ID: n.id}
		if err == nil {
			member.State = fact.Known(reply.state)
			one.Report = fact.Known(health.Report{
				Health: reply.health, Status: reply.state.Status, Layout: reply.state.Layout, History: reply.state.History,
			})
		} else {
			member.State = fact.Unknown[drain.MemberState](err.Error())
			one.Report = fact.Unknown[health.Report](err.Error())
		}

		w.Members = append(w.Members, member)
		reported = append(reported, one)
	}
	return reported
}

// lostRole reports whether the node has no role in the newest layout that any member reports.
func lostRole(members []drain.Member, id adminapi.NodeID) bool {
	var at adminapi.Layout
	for _, m := range members {
		if reported, known := m.State.Get(); known && reported.Layout.Version > at.Version {
			at = reported.Layout
		}
	}
	return at.Version > 0 && !slices.ContainsFunc(at.Roles, func(r adminapi.NodeRole) bool { return r.ID == id })
}

var errMoved = errors.New("the layout changed since the decision")

func (c *controller) act(a drain.Action, journal *drain.Journal, live Record, bad []int) error {
	switch a.Kind {
	case drain.Remove, drain.RestoreRole:
		return c.changeLayout(a)
	case drain.Withdraw:
		return c.withdraw(a)
	case drain.Launch:
		n := c.Cluster.byID(a.Node)
		return c.callNode(n, "launch", func() error {
			n.launch(a.Repair)
			return nil
		})
	case drain.Scan:
		return c.callNode(c.Cluster.source(), "list", func() error {
			c.Cluster.startScan(a.Token)
			return nil
		})
	case drain.Complete:
		completed := *journal
		completed.CompletedAt = c.now()
		_, err := c.write(live.Version, "completed", func(r *Record) {
			r.Journal = &completed
			c.checkProof(bad)
		})
		return err
	case drain.Abandon: // the model never deletes a GarageNode without a proof
	}
	return nil
}

// callNode applies an effect to a node, or fails if the node is down.
func (c *controller) callNode(n *node, verb string, effect func() error) error {
	_, err := do(c, fault.Service, verb, "Node", n.name(), func() (int, error) {
		if !n.up {
			return 0, errSilent
		}
		return 0, effect()
	})
	return err
}

func (c *controller) layoutAt(n *node) (adminapi.Layout, error) {
	reply, err := do(c, fault.Service, "query", "Layout", n.name(), func() (response, error) { return c.Cluster.query(n) })
	return reply.state.Layout, err
}

// changeLayout mirrors the write sequence of package layout.
func (c *controller) changeLayout(a drain.Action) error {
	n := c.Cluster.byID(a.Node)
	at, err := c.layoutAt(n)
	if err != nil {
		return err
	}

	if len(at.Staged) == 0 && at.Version == a.Version-1 {
		if err := c.callNode(n, "stage", func() error {
			c.Cluster.stage(n, a.Change.Roles)
			return nil
		}); err != nil {
			return err
		}
		at, err = c.layoutAt(n)
		if err != nil {
			return err
		}
	}

	if at.Version != a.Version-1 || layout.Hash(adminapi.LayoutChange{Roles: at.Staged}) != a.Hash {
		return errMoved
	}
	return c.callNode(n, "apply", func() error { return c.Cluster.apply(n, int(a.Version)) })
}

func (c *controller) withdraw(a drain.Action) error {
	n := c.Cluster.byID(a.Node)
	at, err := c.layoutAt(n)
	if err != nil {
		return err
	}
	if at.Version != a.Version || layout.Hash(adminapi.LayoutChange{Roles: at.Staged}) != a.Hash {
		return errMoved
	}
	return c.callNode(n, "revert", func() error {
		c.Cluster.revert(n)
		return nil
	})
}
