package plan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	backupv1alpha1 "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/policy"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/grants"
)

// checkGrants blocks an object whose references to other namespaces no grant allows.
func (p Planner) checkGrants(ctx context.Context, object *Object, accepted client.Object) {
	planned := overlay{Client: p.Session.Client, commit: p.commit, self: accepted}
	denied, refusals, err := authorize(ctx, planned, accepted)
	object.Grants = managed.GrantManifests(denied)
	logins, loginsErr := splitResults(sources.CheckLogins(ctx, committed{p.commit}, accepted))
	refusals = append(refusals, logins...)
	if err := cmp.Or(err, loginsErr); err != nil {
		object.Steps.Fail(fmt.Errorf("the grants cannot be checked: %w", err))
	}

	for _, refusal := range lists.Unique(refusals) {
		object.Steps = slices.DeleteFunc(object.Steps, func(step preview.Step) bool {
			isRepeated := step.Action == preview.Blocked && strings.Contains(step.Reason, strings.TrimSuffix(refusal, "."))
			return step.Action == preview.Create || isRepeated
		})
		object.Steps.Note(preview.Blocked, refusal)
	}
}

// authorize checks the references of an object against the grants that c reads. It returns the denied references to
// Garage's kinds, and a message for each refusal. The previews of streams and NatsClusters check their own references.
func authorize(
	ctx context.Context, c client.Client, object client.Object,
) (denied []policy.Reference, refusals []string, err error) {
	reader := &kube.DryRun{Client: c}
	denied, err = managed.Denied(ctx, reader, managed.DeclaredReferences(object))
	if len(denied) > 0 {
		refusals = append(refusals, managed.DescribeDenied(denied))
	}

	results := sources.CheckGrants(ctx, reader, object)
	results = append(results, authorizeNATS(ctx, reader, object, referencesOfMover(object))...)
	for _, target := range refs.Targets(object) {
		results = append(results, refs.Authorize(ctx, reader, object, target))
	}
	others, othersErr := splitResults(results)

	// A controller's advice for a denied read is about its own role, but here the user lacks the permission.
	return denied, append(refusals, others...), cmp.Or(reader.Denied(), err, othersErr)
}

// splitResults returns a message for each check that has refused a reference, and the first other error.
func splitResults(results []error) (refusals []string, err error) {
	for _, result := range results {
		if refusal := describeDenial(result); refusal != "" {
			refusals = append(refusals, refusal)
		} else {
			err = cmp.Or(err, result)
		}
	}
	return refusals, err
}

// describeDenial returns the missing or insufficient grant that err stands for, or "".
func describeDenial(err error) string {
	if denied, isDenied := errors.AsType[*grants.DeniedError](err); isDenied {
		return denied.Error()
	}
	refusals := []string{backupv1alpha1.ReasonReferenceNotPermitted, backupv1alpha1.ReasonCredentialsNotShareable}
	if refs.IsDenied(err) || slices.Contains(refusals, resource.ReasonOf(err)) {
		return wait.Describe(resource.WaitOf(err))
	}
	return ""
}

// A reference leads to an object of the same kind as target.
type reference struct {
	natsv1beta1.ObjectReference
	target client.Object
}

// authorizeNATS returns the result of checking each reference of an object against the NatsReferenceGrants.
func authorizeNATS(ctx context.Context, reader client.Reader, object client.Object, references []reference) []error {
	kind, _ := apiutil.GVKForObject(object, kube.Scheme) // it is one of Holdfast's types
	from := grants.Referrer{Group: kind.Group, Kind: kind.Kind, Namespace: object.GetNamespace()}
	return lists.Map(references, func(r reference) error {
		return grants.Check(ctx, reader, kube.Scheme, from, r.ObjectReference, r.target)
	})
}

func toConnection(ref natsv1beta1.ObjectReference) reference {
	return reference{ObjectReference: ref, target: &natsv1beta1.NatsConnection{}}
}

// referencesOfMover returns the reference of a balancer or an evacuation, and none for other kinds.
func referencesOfMover(object client.Object) []reference {
	switch object := object.(type) {
	case *natsjetstream.NatsBalancer:
		return []reference{toConnection(object.Spec.ConnectionRef)}
	case *natsjetstream.NatsSystemBalancer:
		return []reference{toConnection(object.Spec.ConnectionRef)}
	case *natsjetstream.NatsClusterEvacuation:
		return []reference{toConnection(object.Spec.ConnectionRef)}
	}
	return nil
}

func referencesOfCluster(cluster *natscluster.NatsCluster) (all []reference) {
	if auth := cluster.Spec.Auth; auth != nil {
		all = append(all, reference{ObjectReference: auth.TrustRef, target: &natsv1beta1.NatsOperatorTrust{}})
	}
	for _, remote := range cluster.Spec.LeafRemotes {
		all = append(all, toConnection(remote.ConnectionRef),
			reference{ObjectReference: remote.LocalAccountTrustRef, target: &natsv1beta1.NatsAccountTrust{}})
	}
	return all
}
