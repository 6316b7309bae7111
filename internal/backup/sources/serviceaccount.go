package sources

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// CheckServiceAccount returns an error unless the Jobs may run as their ServiceAccount, and have credentials for the
// destination. The controller can create a Job with any ServiceAccount, which the author of a spec may not be allowed
// to use. The ServiceAccount therefore has to allow it.
func (a Access) CheckServiceAccount(ctx context.Context, job v1alpha1.JobTemplate, to v1alpha1.Destination) error {
	if job.ServiceAccountName == "" {
		if to.S3.Endpoint != "" && to.S3.CredentialsSecretRef.Name == "" {
			return Invalid("Set one of them", "The bucket needs credentialsSecretRef or spec.job.serviceAccountName")
		}
		return nil
	}

	account := &corev1.ServiceAccount{}
	if err := a.readLocal(ctx, "ServiceAccount", job.ServiceAccountName, account); err != nil {
		return err
	}
	if account.Annotations[v1alpha1.AnnotationRunsJobs] == "true" {
		return nil
	}

	allow := wait.Do("To let everyone who can write backups, restores or copies in this namespace use it, annotate it",
		wait.Kubectl("annotate", account, "--overwrite", v1alpha1.AnnotationRunsJobs+"=true")...)
	return resource.Blocked(
		gateDestination.Closedf("ServiceAccount %s does not allow backup Jobs", account.Name).With(allow))
}
