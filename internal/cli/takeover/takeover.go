// Package takeover moves a running Garage or NATS installation to Holdfast. Its subpackages describe the sources.
//
// A source returns a Plan. Nothing runs while the plan has a blocker. Every step derives from the cluster whether it is
// done, so an interrupted takeover resumes by running all steps again. The first step saves the originals, from which
// later plans and the rollback are built.
package takeover

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/export"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

// A Source is an installation that can be taken over.
type Source interface {
	// Plan inspects the installation, and changes nothing.
	Plan(ctx context.Context) (Plan, error)
}

// A Step is one idempotent part of a takeover or rollback.
type Step struct {
	// Name is an imperative sentence without a full stop.
	Name string `json:"name"`
	// Final marks the first step after which a rollback is impossible.
	Final bool `json:"final,omitempty"`
	// Run writes nothing if the step is done. It is repeated while it returns a conflict or an error from Waiting.
	Run func(ctx context.Context) error `json:"-"`
}

// A Plan describes a takeover.
type Plan struct {
	// Source names the installation and its version.
	Source string `json:"source"`
	// Blockers prevent the takeover. Each names a way out.
	Blockers []string `json:"blockers,omitempty"`
	// Dropped lists what the takeover removes without a change in behaviour.
	Dropped []string `json:"dropped,omitempty"`
	// Notes list what behaves differently afterwards.
	Notes []string `json:"notes,omitempty"`
	Steps []Step   `json:"steps"`
	// Manifests are for the user to commit.
	Manifests []export.Manifest `json:"manifests,omitempty"`
	// NoReturn explains why a rollback is impossible, if it is.
	NoReturn string `json:"noReturn,omitempty"`
	// Back are the steps of the rollback. There are none before the takeover has begun.
	Back []Step `json:"-"`
	// BackNotes list what the rollback discards.
	BackNotes []string `json:"-"`

	// gitOpsRemedies are those that CheckGitOps has reported.
	gitOpsRemedies []string
	// refused is true if the only blocker is one from Refuse.
	refused bool
}

// Block adds a blocker that the user can lift.
func (p *Plan) Block(format string, args ...any) {
	if !p.refused {
		p.Blockers = append(p.Blockers, fmt.Sprintf(format, args...))
	}
}

// Refuse sets a blocker that nothing can lift. It replaces all others, because work on those would be in vain.
func (p *Plan) Refuse(format string, args ...any) {
	p.Blockers = []string{fmt.Sprintf(format, args...)}
	p.refused = true
}

// Note adds a note.
func (p *Plan) Note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

// Print writes everything except the manifests.
func (p *Plan) Print(out *view.Printer) {
	out.Heading("Takeover of " + p.Source)
	if p.refused {
		out.Field(view.Red, "Blocked", p.Blockers[0])
		return
	}

	for i, step := range p.Steps {
		if step.Final {
			step.Name += ". From here on, there is no rollback"
		}
		out.Field(view.Plain, fmt.Sprintf("Step %d", i+1), step.Name)
	}
	p.PrintRemarks(out)
}

// AdoptDurability prepares the flush and snapshot settings of a GarageCluster and its nodes. Those that the source has
// set stay, and the others get Holdfast's defaults. It notes the cost of each default, and the risk of each setting.
func (p *Plan) AdoptDurability(name string, cluster *v1beta2.GarageCluster, nodes ...*v1beta1.GarageNode) {
	storage := &cluster.Spec.Storage
	render.KeepSnapshotsDir(storage, nodes...)

	var unset []string
	if storage.MetadataFsync == nil && render.Engine(cluster) != v1beta2.DatabaseFjall {
		unset = append(unset, "metadata")
	}
	if storage.DataFsync == nil {
		unset = append(unset, "data")
	}
	if len(unset) > 0 {
		p.Note("GarageCluster %s gets flushing of %s, so that a power cut loses no acknowledged object. In our "+
			"benchmarks, flushing left 23%% to 40%% of the write throughput. To keep it off, first turn it off "+
			"explicitly in the source. See docs/how-to/power-cuts.md", name, strings.Join(unset, " and "))
	}
	if storage.MetadataAutoSnapshotInterval == "" {
		p.Note("GarageCluster %s gets a metadata snapshot every six hours. Each node needs room for three copies of its "+
			"database, or the operator skips the snapshot", name)
	}

	for _, risk := range render.Risks(cluster, nodes...) {
		p.Note("GarageCluster %s keeps a risky setting. %s. See docs/how-to/power-cuts.md", name, risk)
	}
}

// PrintRemarks writes the notes, what is dropped and the blockers.
func (p *Plan) PrintRemarks(out *view.Printer) {
	for _, text := range p.Notes {
		out.Field(view.Cyan, "Note", text)
	}
	for _, text := range p.Dropped {
		out.Field(view.Yellow, "Dropped", text)
	}
	for _, text := range p.Blockers {
		out.Field(view.Red, "Blocked", text)
	}
}

// A WaitingError means that a step is not done yet.
type WaitingError struct{ Reason string }

// Error implements error.
func (e *WaitingError) Error() string { return e.Reason }

// Waiting returns a *WaitingError.
func Waiting(format string, args ...any) error {
	return &WaitingError{Reason: fmt.Sprintf(format, args...)}
}

// Run runs the steps in order. It reports each step and each new reason for waiting. If ctx ends while a step waits,
// the error wraps a *WaitingError.
func Run(ctx context.Context, steps []Step, interval time.Duration, report func(label, text string)) error {
	for i, step := range steps {
		report(fmt.Sprintf("Step %d/%d", i+1, len(steps)), step.Name)
		last := &WaitingError{Reason: "the step was interrupted"}
		err := wait.PollUntilContextCancel(ctx, interval, true, func(ctx context.Context) (bool, error) {
			err := step.Run(ctx)
			waiting, isWaiting := errors.AsType[*WaitingError](err)
			if isWaiting && waiting.Reason != last.Reason {
				last = waiting
				report("Waiting", waiting.Reason)
			}
			if isWaiting || apierrors.IsConflict(err) {
				return false, nil
			}
			return true, err
		})
		if err != nil && hasEnded(ctx) {
			err = last
		}
		if err != nil {
			return fmt.Errorf("step %d (%s): %w. Run the command again to continue", i+1, step.Name, err)
		}
	}
	return nil
}

// hasEnded also compares the deadline, because a client can notice that before ctx does.
func hasEnded(ctx context.Context) bool {
	deadline, isLimited := ctx.Deadline()
	return ctx.Err() != nil || (isLimited && time.Now().After(deadline))
}
