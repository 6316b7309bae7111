package recovery

import (
	"cmp"
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	utilwait "k8s.io/apimachinery/pkg/util/wait"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/identities"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// reclaimTimeout is how long the resources get to reclaim their restored streams and buckets.
const reclaimTimeout = 3 * time.Minute

func (r *Recovery) applyStreams(ctx context.Context) error {
	r.Printer.Heading("Applying the streams and consumers, and checking all resources")
	return r.apply(ctx, streams)
}

// checkResult records each resource that is not Ready, lacks its data, or does not use its restored credentials. The
// permissions of keys and users, and the declared settings, return only through their resources. The recovery then goes
// on, so that one broken resource does not keep all applications down.
func (r *Recovery) checkResult(ctx context.Context) error {
	deadline := time.Now().Add(reclaimTimeout)
	var unready []string
	err := utilwait.PollUntilContextCancel(ctx, pollInterval, true, func(ctx context.Context) (_ bool, err error) {
		unready, err = r.findUnready(ctx)
		return len(unready) == 0 || time.Now().After(deadline), err
	})
	if err != nil {
		return err
	}

	differences, err := identities.Compare(ctx, r.Session, r.identities)
	r.problems = slices.Concat(r.problems, r.findUnrestored(ctx), unready, differences)
	for _, problem := range r.problems {
		r.Printer.Field(view.Red, "Missing", problem)
	}
	return err
}

// findUnready describes each resource that is not Ready.
func (r *Recovery) findUnready(ctx context.Context) (problems []string, err error) {
	for _, manifest := range r.Manifests {
		if !hasStatus(manifest) {
			continue
		}
		status, err := r.readStatus(ctx, manifest)
		if err != nil {
			return nil, err
		}
		if !meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionReady) {
			cause := cmp.Or(wait.Message(status.Waits), "It is not Ready.")
			problems = append(problems, manifest.GetKind()+" "+nameOf(manifest)+": "+cause)
		}
	}
	return problems, nil
}
