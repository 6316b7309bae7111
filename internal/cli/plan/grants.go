package plan

import (
	"context"
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

// checkGrants blocks an object whose references to other namespaces no grant allows. The previews of the NatsCluster
// and the JetStream kinds check their own.
func (p Planner) checkGrants(ctx context.Context, object *Object, accepted client.Object) {
	reader := overlay{Client: p.Session.Client, commit: p.commit, self: accepted}
	var refusal string
	denied, err := managed.Denied(ctx, reader, managed.DeclaredReferences(accepted))
	if len(denied) > 0 {
		refusal = managed.DescribeDenied(denied)
		object.Grants = managed.GrantManifests(denied)
	}
	if target, isAuth := authTarget(accepted); isAuth {
		err = refs.Authorize(ctx, reader, accepted, target)
	}

	switch {
	case refs.IsDenied(err):
		refusal = err.Error()
	case err != nil:
		p.Warn(fmt.Sprintf("the grants of %s %s are not checked: %v", object.Kind, object.Name, err))
	}
	if refusal != "" {
		object.Steps = slices.DeleteFunc(object.Steps, func(step preview.Step) bool { return step.Action == preview.Create })
		object.Steps.Note(preview.Blocked, refusal)
	}
}

// authTarget returns the object without which a NATS operator, account or user cannot be signed.
func authTarget(object client.Object) (target refs.ID, isAuth bool) {
	switch object := object.(type) {
	case *natsauth.NatsOperator:
		return refs.SystemAccountOf(object), true
	case *natsauth.NatsAccount:
		return refs.Target(object, natsauth.KindNatsOperator, object.Spec.OperatorRef), true
	case *natsauth.NatsSystemAccount:
		return refs.Target(object, natsauth.KindNatsOperator, object.Spec.OperatorRef), true
	case *natsauth.NatsUser:
		return refs.AccountTarget(object, object.Spec.AccountRef), true
	}
	return refs.ID{}, false
}
