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

// checkResult fails unless every resource is Ready and uses its restored credentials. The permissions of keys and
// users, and the declared settings, return only through their resources. It holds nothing back, so that one broken
// resource does not keep all applications down.
func (r *Recovery) checkResult(ctx context.Context) error {
	r.Printer.Heading("Checking the resources and their credentials")
	var problems []string
	deadline := time.Now().Add(reclaimTimeout)
	err := utilwait.PollUntilContextCancel(ctx, pollInterval, true, func(ctx context.Context) (_ bool, err error) {
		problems, err = r.findUnready(ctx)
		return len(problems) == 0 || time.Now().After(deadline), err
	})
	if err != nil {
		return err
	}

	differences, err := identities.Compare(ctx, r.Session, slices.Concat(r.secrets, r.present))
	if err != nil {
		return err
	}
	problems = append(problems, differences...)
	for _, problem := range problems {
		r.Printer.Field(view.Red, "Missing", problem)
	}
	if len(problems) > 0 {
		return refuse("the data is restored, but the recovery is not complete. The status command shows what to do next")
	}
	return nil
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
