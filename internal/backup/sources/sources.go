// Package sources resolves what a backup or a restore may access, and issues and revokes the credentials of its Jobs.
//
// It reads every object from the API server, so the Garage and NATS CRDs are optional, and a grant is never stale.
//
// # Crash safety
//
// A credential is journalled in the status before it is created or reused, and leaves the journal after it is revoked.
// If the status is lost, a key expires. A NatsUser would be renewed, so it names its owner, and the next login in its
// namespace deletes it once that owner is gone.
package sources

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/keyplan"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	garageconnect "github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

const (
	// ExpiryMargin is how much longer than its Job a credential or a task is valid.
	ExpiryMargin = 10 * time.Minute
	// LabelNoVelero is "true" on the objects of a Job. Restored copies would act without an owner.
	LabelNoVelero = "velero.io/exclude-from-backup"
)

// Access acts for one backup, restore or schedule during one reconcile.
type Access struct {
	*resource.Session
	Pool *garageconnect.Pool
	// Owner is the object, and Kind is the kind that a NatsReferenceGrant must name.
	Owner client.Object
	Kind  string
	// Status has the journal, and Timeout is that of the Jobs. A schedule needs neither.
	Status  *v1alpha1.OperationStatus
	Timeout time.Duration
	// Preparation is needed to give a Job access to buckets.
	Preparation *Preparation

	// unsettledJob is set only by RevokeUntilSettled.
	unsettledJob string
}

func (a Access) locate(ref v1alpha1.ObjectReference) client.ObjectKey {
	return client.ObjectKey{Namespace: cmp.Or(ref.Namespace, a.Owner.GetNamespace()), Name: ref.Name}
}

func keyOf(ref v1alpha1.ObjectReference) client.ObjectKey {
	return client.ObjectKey{Namespace: ref.Namespace, Name: ref.Name}
}

var (
	// gateSpec waits for the user to correct a schedule or a restore.
	gateSpec = wait.Gate{Name: "SpecValid", Reason: v1alpha1.ReasonInvalidSpec}
	// gateSource waits for a NatsConnection or a GarageCluster to exist and to be usable.
	gateSource = wait.Gate{Name: "SourceReady", Patience: resource.Patience, Reason: v1alpha1.ReasonSourceNotReady}
	// gateGrant waits for a reference grant, or for a GarageBucket to restore into.
	gateGrant = wait.Gate{
		Name: "ReferencePermitted", Patience: resource.Patience, Reason: v1alpha1.ReasonReferenceNotPermitted,
	}
	// gateRevocation waits for a source to delete the temporary credential of a Job.
	gateRevocation = wait.Gate{
		Name: "CredentialRevoked", Patience: resource.Patience, Reason: v1alpha1.ReasonRevocationPending,
	}
)

// Invalid returns the problem of a spec that cannot work.
func Invalid(remedy, format string, args ...any) error {
	return resource.Blocked(gateSpec.Closedf(format, args...).With(wait.Do(remedy)))
}

func notReady(remedy wait.Remedy, format string, args ...any) error {
	return resource.Blocked(gateSource.Closedf(format, args...).With(remedy))
}

func inspect(kind string, name client.ObjectKey) wait.Remedy {
	return wait.Do("Create or repair "+kind+" "+name.String()+". Check its state",
		"kubectl", "describe", strings.ToLower(kind), name.Name, "-n", name.Namespace)
}

// Deletion returns the remedy of deleting the owner, which deletes nothing at the destination.
func (a Access) Deletion(text string) wait.Remedy {
	return wait.Do(text, wait.Kubectl("delete", a.Owner)...)
}

// explainRead converts the error of a read in a source's namespace, unless it is transient.
func explainRead(err error, kind, namespace string) error {
	switch {
	case meta.IsNoMatchError(err):
		return notReady(wait.Do("Install its operator"), "The kind %s does not exist", kind)
	case apierrors.IsForbidden(err):
		return notReady(wait.Do("Add the namespace to the chart's watchNamespaces"),
			"The controller cannot read a %s in namespace %s", kind, namespace)
	}
	return err
}

func parseSelector(selector *metav1.LabelSelector) (labels.Selector, error) {
	parsed, err := metav1.LabelSelectorAsSelector(cmp.Or(selector, &metav1.LabelSelector{}))
	if err != nil {
		return nil, Invalid("Correct the schedule", "A label selector is invalid: %v", err)
	}
	return parsed, nil
}

// Unmatched names the sources and include patterns of a schedule that match none of a backup's items.
func (a Access) Unmatched(ctx context.Context, sources v1alpha1.Sources, items []task.Item) (fields []string) {
	for i, source := range sources.NATS {
		if refs, err := a.selectConnections(ctx, source); err == nil { // a warning is not worth a retry
			field := fmt.Sprintf("spec.sources.nats[%d]", i)
			names := namesOf(items, task.Stream, refs...)
			fields = append(fields, unmatched(field, source.Streams.Include, names)...)
		}
	}
	for i, source := range sources.Garage {
		field := fmt.Sprintf("spec.sources.garage[%d]", i)
		names := namesOf(items, task.Bucket, source.ClusterRef)
		fields = append(fields, unmatched(field, source.Buckets.Include, names)...)
	}
	return fields
}

// NamespaceOf returns the namespace in which a schedule has the item's source, or "" for its own.
func NamespaceOf(item task.Item, sources v1alpha1.Sources) string {
	for _, source := range sources.NATS {
		if item.Kind == task.Stream && source.ConnectionRef.Name == item.Source {
			return source.ConnectionRef.Namespace
		}
	}
	for _, source := range sources.Garage {
		if item.Kind == task.Bucket && source.ClusterRef.Name == item.Source {
			return source.ClusterRef.Namespace
		}
	}
	return ""
}

func namesOf(items []task.Item, kind task.Kind, sources ...v1alpha1.ObjectReference) (names []string) {
	for _, item := range items {
		isSource := func(ref v1alpha1.ObjectReference) bool { return ref.Name == item.Source }
		if item.Kind == kind && slices.ContainsFunc(sources, isSource) {
			names = append(names, item.Name)
		}
	}
	return names
}

func unmatched(field string, patterns, names []string) (fields []string) {
	if len(names) == 0 {
		return []string{field}
	}
	for _, pattern := range patterns {
		isUnknown := slices.Contains(names, task.Any)
		if !isUnknown && !slices.ContainsFunc(names, task.Selection{Include: []string{pattern}}.Matches) {
			fields = append(fields, fmt.Sprintf("%q in %s", pattern, field))
		}
	}
	return fields
}

// journal records a credential of the current Job, and returns when it must expire.
func (a Access) journal(
	ctx context.Context, kind v1alpha1.CredentialType, source client.ObjectKey, id string,
) (time.Time, error) {
	entry := v1alpha1.Credential{
		Type: kind, ID: id, Job: a.Status.Job.Name,
		Source: v1alpha1.ObjectReference{Namespace: source.Namespace, Name: source.Name},
	}

	i := slices.IndexFunc(a.Status.Credentials, func(other v1alpha1.Credential) bool {
		other.ExpiresAt = nil
		return other == entry
	})
	if i < 0 {
		i = len(a.Status.Credentials)
		if i == v1alpha1.MaxCredentials {
			return time.Time{}, Invalid("Split them between several schedules",
				"One Job can use at most %d sources, and every %d buckets count as one", i, keyplan.BucketsPerKey)
		}

		a.Status.Credentials = append(a.Status.Credentials, entry)
	}
	stored := &a.Status.Credentials[i]
	needed := a.Clock.Now().Add(a.Timeout)
	if kind == v1alpha1.ConnectionLogin {
		return time.Time{}, nil
	}
	if stored.ExpiresAt == nil || stored.ExpiresAt.Time.Before(needed) {
		stored.ExpiresAt = new(metav1.NewTime(needed.Add(ExpiryMargin).Truncate(time.Second)))
	}
	return stored.ExpiresAt.Time, a.SaveStatus(ctx)
}

// Recheck returns a problem if a grant that the current Job depends on was withdrawn. It skips a grant that it cannot
// read, which must not hide the others.
func (a Access) Recheck(ctx context.Context) error {
	for _, credential := range a.Status.Credentials {
		authorize := a.authorizeConnection
		if credential.Type == v1alpha1.TemporaryKey {
			authorize = a.authorizeKey
		}
		if credential.Job != a.Status.Job.Name {
			continue
		}
		if err := authorize(ctx, keyOf(credential.Source)); resource.ReasonOf(err) == v1alpha1.ReasonReferenceNotPermitted {
			return err
		}
	}
	return nil
}

// revokeTimeout leaves time to record the other revocations when one source hangs.
const revokeTimeout = 20 * time.Second

func (a Access) revoke(ctx context.Context, credential v1alpha1.Credential) error {
	ctx, lease := memlimit.OpenFor(ctx, credential.Source.Namespace)
	defer lease.Release()
	ctx, cancel := context.WithTimeout(ctx, revokeTimeout)
	defer cancel()
	switch credential.Type {
	case v1alpha1.TemporaryKey:
		return a.revokeKey(ctx, credential)
	case v1alpha1.TemporaryUser:
		return a.revokeUser(ctx, credential)
	case v1alpha1.ConnectionLogin: // it was only copied to the Job's Secret
	}
	return nil
}

func (a Access) warnOfExpired(id string, err error) {
	a.Events.Warning(a.Owner, nil, "CredentialExpired", "Revoke",
		"Could not delete "+id+", which has expired: "+err.Error())
}

// ExceptNone makes Revoke revoke the credentials of every Job.
const ExceptNone = ""

// Revoke revokes the credentials of all Jobs but the named one, concurrently. It returns a problem while any remain.
func (a Access) Revoke(ctx context.Context, except string) error {
	results := map[v1alpha1.Credential]*error{}
	var all sync.WaitGroup
	for _, credential := range a.Status.Credentials {
		if credential.Job != except {
			result := new(error)
			results[credential] = result
			all.Go(func() { *result = a.revoke(ctx, credential) })
		}
	}

	all.Wait()
	var failures []error
	a.Status.Credentials = slices.DeleteFunc(a.Status.Credentials, func(credential v1alpha1.Credential) bool {
		if credential.Job == except {
			return false
		}
		err := *results[credential]
		hasExpired := credential.ExpiresAt != nil && a.Clock.Now().After(credential.ExpiresAt.Time)
		if err != nil && hasExpired {
			a.warnOfExpired(credential.ID, err)
			return true
		}
		if err != nil {
			failures = append(failures, err)
		}
		return err == nil
	})

	if len(failures) > 0 {
		return resource.Blocked(gateRevocation.Closedf("A temporary credential is not revoked yet: %v", failures[0]).
			With(wait.Do("Make the source reachable, or wait for the expiry in status.credentials")))
	}
	return nil
}
