// Package audit checks a live installation against the production checklist. It changes nothing. A check that cannot
// read its evidence is unknown, and never passes.
package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/risks"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
	natscontroller "github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
)

// minReplicas is the fewest replicas that keep a quorum while one of them restarts.
const minReplicas = 3

// A Verdict is the result of one check.
type Verdict string

// Values of Verdict. Warning marks a recommendation that does not suit every installation.
const (
	Passed  Verdict = "Passed"
	Failed  Verdict = "Failed"
	Warning Verdict = "Warning"
	Unknown Verdict = "Unknown"
	Skipped Verdict = "Skipped"
)

// A Report is the output of the audit command.
type Report struct {
	Results []Result `json:"results"`
	// All makes Print describe every finding, and not only the worst.
	All bool `json:"-"`

	skip []string
}

// A Result is the outcome of one check of one object.
type Result struct {
	// Object has the form "KIND NAMESPACE/NAME".
	Object  string  `json:"object"`
	Check   string  `json:"check"`
	Verdict Verdict `json:"verdict"`
	Problem string  `json:"problem,omitempty"`
	Fix     string  `json:"fix,omitempty"`
}

// A check returns the problem that it finds with its subject, or "".
type check[T any] struct {
	name string
	find func(T, context.Context) (problem string, err error)
	// verdict applies if there is a problem.
	verdict Verdict
	fix     string
	// specificFix, if set, returns the fix for a problem to which fix does not apply, or "".
	specificFix func(T, context.Context) string
}

// Checks returns the names of all checks, sorted.
func Checks() []string {
	return lists.Unique(slices.Concat(
		names(operatorChecks), names(clusterChecks), names(natsChecks), names(garageChecks)))
}

func names[T any](checks []check[T]) []string {
	return lists.Map(checks, func(c check[T]) string { return c.name })
}

// Run audits the operators, and the NATS and Garage clusters that match ref, which is [TYPE/]NAME or "" for all. skip
// names the checks to leave out. It is an error if no cluster matches.
func Run(ctx context.Context, s *kube.Session, ref string, skip []string) (*Report, error) {
	for _, name := range skip {
		if !slices.Contains(Checks(), name) {
			return nil, fmt.Errorf("unknown check %q: choose from %s", name, strings.Join(Checks(), ", "))
		}
	}

	s = s.Snapshot()
	found, err := status.Read(ctx, s, ref)
	if err != nil {
		return nil, err
	}

	r := &Report{skip: skip}
	for _, summary := range found.Clusters {
		r.addCluster(ctx, cluster{session: s, Cluster: summary})
	}
	if len(r.Results) == 0 {
		return nil, errors.New("found no NatsCluster or GarageCluster in " + status.Scope(s.Namespace))
	}

	for _, kind := range found.Denied {
		r.Results = append(r.Results, Result{Object: kind, Check: "health", Verdict: Unknown, Problem: "Access is denied."})
	}
	r.addOperators(ctx, s, found.Clusters)
	return r, nil
}

func (r *Report) addCluster(ctx context.Context, c cluster) {
	name := c.Kind + " " + c.Namespace + "/" + c.Name
	c.groups = func(ctx context.Context) ([]redundancy.Group, error) {
		return c.session.Replicas(ctx, c.session.DryRun(), c.Object)
	}
	switch object := c.Object.(type) {
	case *natscluster.NatsCluster:
		c.controller = natscontroller.Owner
		c.software = risks.NATS
		c.zoneLabel = object.Spec.Zones.NodeLabel
		run(ctx, r, name, c, clusterChecks)
		run(ctx, r, name, newNATS(ctx, c, object), natsChecks)
	case *v1beta2.GarageCluster:
		c.controller = garagecontroller.Owner
		c.software = risks.Garage
		c.zoneLabel = object.Spec.ZoneFrom.NodeLabel
		shared := clusterChecks
		own := garageChecks
		if object.IsEdge() {
			shared = only(shared, "health", "security-fixes", "tested-version", "requests")
			own = only(own, "network", "grants")
		} else if object.Spec.ConnectTo != nil {
			shared = only(shared, "health")
			own = only(own, "grants")
		}
		run(ctx, r, name, c, shared)
		run(ctx, r, name, garageCluster{cluster: c, object: object}, own)
	}
}

func only[T any](checks []check[T], names ...string) []check[T] {
	return lists.Filter(checks, func(c check[T]) bool { return slices.Contains(names, c.name) })
}

// run adds the result of each check of the subject to the report.
func run[T any](ctx context.Context, r *Report, object string, subject T, checks []check[T]) {
	for _, c := range checks {
		result := Result{Verdict: Skipped}
		if !slices.Contains(r.skip, c.name) {
			result = c.evaluate(ctx, subject)
		}
		result.Object = object
		result.Check = c.name
		r.Results = append(r.Results, result)
	}
}

// evaluate runs the check. An error makes the verdict Unknown, even if the check also returns a problem.
func (c check[T]) evaluate(ctx context.Context, subject T) Result {
	problem, err := c.find(subject, ctx)
	if err != nil {
		return Result{Verdict: Unknown, Problem: err.Error()}
	}
	if problem == "" {
		return Result{Verdict: Passed}
	}

	fix := c.fix
	if c.specificFix != nil {
		fix = cmp.Or(c.specificFix(subject, ctx), fix)
	}
	return Result{Verdict: c.verdict, Problem: problem, Fix: fix}
}

// when returns the problem if it exists.
func when(exists bool, problem string) string {
	if !exists {
		return ""
	}
	return problem
}

// affecting returns the problem with the names of what it affects, or "" if there are none.
func affecting(problem string, affected []string) string {
	return when(len(affected) > 0, problem+": "+msgfmt.Names(lists.Unique(affected))+".")
}

// Count returns the number of results with the verdict.
func (r *Report) Count(verdict Verdict) int {
	return lists.Count(r.Results, func(result Result) bool { return result.Verdict == verdict })
}
