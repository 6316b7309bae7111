package plan

import (
	"context"
	"errors"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"

	backupv1alpha1 "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/grants"
)

// checkGrants blocks an object whose references to other namespaces no grant allows. The previews of the NatsCluster,
// streams and consumers check their own.
func (p Planner) checkGrants(ctx context.Context, object *Object, accepted client.Object) {
	reader := overlay{Client: p.Session.Client, commit: p.commit, self: accepted}
	var refusals []string
	denied, err := managed.Denied(ctx, reader, managed.DeclaredReferences(accepted))
	if len(denied) > 0 {
		refusals = append(refusals, managed.DescribeDenied(denied))
		object.Grants = managed.GrantManifests(denied)
	}

	results := append(sources.CheckGrants(ctx, reader, accepted), err, authorizeMover(ctx, reader, object.Kind, accepted))
	results = append(results, sources.CheckLogins(ctx, logins{p.commit}, accepted)...)
	for _, target := range refs.Targets(accepted) {
		results = append(results, refs.Authorize(ctx, reader, accepted, target))
	}
	for _, err := range results {
		if refusal := describeDenial(err); refusal != "" {
			refusals = append(refusals, refusal)
		} else if err != nil {
			object.Steps.Note(preview.Unknown, "The grants cannot be checked: "+err.Error())
		}
	}

	for _, refusal := range lists.Unique(refusals) {
		object.Steps = slices.DeleteFunc(object.Steps, func(step preview.Step) bool {
			isRepeated := step.Action == preview.Blocked && strings.Contains(step.Reason, strings.TrimSuffix(refusal, "."))
			return step.Action == preview.Create || isRepeated
		})
		object.Steps.Note(preview.Blocked, refusal)
	}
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

// authorizeMover checks the NatsConnection of a balancer or an evacuation. It returns nil for other kinds.
func authorizeMover(ctx context.Context, reader client.Reader, kind string, object client.Object) error {
	var ref natsv1beta1.ObjectReference
	switch object := object.(type) {
	case *natsjetstream.NatsBalancer:
		ref = object.Spec.ConnectionRef
	case *natsjetstream.NatsSystemBalancer:
		ref = object.Spec.ConnectionRef
	case *natsjetstream.NatsClusterEvacuation:
		ref = object.Spec.ConnectionRef
	default:
		return nil
	}

	from := grants.Referrer{Group: natsjetstream.GroupVersion.Group, Kind: kind, Namespace: object.GetNamespace()}
	return grants.Check(ctx, reader, kube.Scheme, from, ref, &natsv1beta1.NatsConnection{})
}
