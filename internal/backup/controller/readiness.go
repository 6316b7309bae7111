package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/jobs"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// check reports what would block the next backup, without contacting a server.
func (s *scheduler) check(ctx context.Context) error {
	spec := s.object.Spec
	status := &s.object.Status
	accounts, natsErr := s.Accounts(ctx, spec.Sources.NATS)
	clusters, garageErr := s.Clusters(ctx, spec.Sources.Garage)
	if garageErr == nil {
		s.reportLocality(ctx, clusters)
	}
	if err := cmp.Or(natsErr, garageErr); err != nil {
		return err
	}

	status.Sources = nil
	var problems []error
	add := func(kind string, name client.ObjectKey, err error) {
		problems = append(problems, err)
		if name.Name == task.Any {
			return
		}
		ref := v1alpha1.ObjectReference{Namespace: name.Namespace, Name: name.Name}
		status.Sources = append(status.Sources, v1alpha1.SourceReference{Kind: kind, ObjectReference: ref})
	}

	for _, cluster := range clusters {
		add("GarageCluster", cluster.Name, cluster.Err)
	}
	for _, account := range accounts[:min(len(accounts), v1alpha1.MaxItems-len(clusters))] {
		add("NatsConnection", account.Name, account.Err)
	}
	if len(problems) == 0 && !spec.Sources.Identities {
		problems = append(problems, nothingSelected(s.object))
	}

	_, destinationErr := s.Destination(ctx, spec.Destination, status.Path)
	accountErr := s.CheckServiceAccount(ctx, spec.Job, spec.Destination)
	if destinationErr == nil {
		s.checkPruning(ctx)
	}
	return s.reportAll(append(problems, destinationErr, accountErr))
}

// checkPruning adds a wait if the Secret for pruning is unusable. The backups themselves still run.
func (s *scheduler) checkPruning(ctx context.Context) {
	destination := s.object.Spec.Destination
	secret := s.object.Spec.Retention.CredentialsSecretRef.Name
	if secret == "" || !jobs.Retention(s.object).Prunes() {
		return
	}

	destination.S3.CredentialsSecretRef.Name = secret
	if _, err := s.Destination(ctx, destination, s.object.Status.Path); resource.ReasonOf(err) != "" {
		s.AddWaits(resource.WaitOf(err))
		s.RequeueAfter(s.RetryPeriod)
	}
}

// reportAll returns one of the errors, which can be nil, and publishes the other problems as waits. It prefers a
// problem that only the user can solve, so that a source which is still starting hides none.
func (s *scheduler) reportAll(errs []error) error {
	errs = lists.Filter(errs, func(err error) bool { return err != nil })
	if len(errs) == 0 {
		return nil
	}

	s.RequeueAfter(s.RetryPeriod) // the sources and Secrets are not watched, and the user may be fixing them
	first := max(slices.IndexFunc(errs, isStalled), 0)
	for i, err := range errs {
		if i != first && resource.ReasonOf(err) != "" {
			s.AddWaits(resource.WaitOf(err))
		}
	}
	return errs[first]
}

func isStalled(err error) bool {
	problem, isProblem := errors.AsType[*resource.Problem](err)
	return isProblem && problem.IsStalled()
}
