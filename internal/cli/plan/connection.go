package plan

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// checkUnedited returns an error if the commit changes the spec of a stored NatsConnection. The stored spec may then
// lead to other streams, and the edited one can send any Secret of the namespace to any server.
func (c commit) checkUnedited(stored *natsv1beta1.NatsConnection) error {
	planned, isPlanned := c.find(client.ObjectKeyFromObject(stored), stored).(*natsv1beta1.NatsConnection)
	if !isPlanned || equality.Semantic.DeepEqual(planned.Spec, stored.Spec) {
		return nil
	}
	return fmt.Errorf("not checked, because the input edits NatsConnection %s. Apply that edit first", stored.Name)
}

// previewConnection returns the steps for the edit of a NatsConnection, whose users may not be in the input.
func (p Planner) previewConnection(ctx context.Context, object *Object, accepted client.Object) (steps preview.Steps) {
	stored, isConnection := object.stored.(*natsv1beta1.NatsConnection)
	if !isConnection || p.commit.checkUnedited(stored) == nil {
		return nil
	}

	steps.Note(preview.Unknown, "An edited connection is not tried, so the resources that use it are not checked.")
	edited, _ := accepted.(*natsv1beta1.NatsConnection)
	if !slices.Equal(edited.Spec.Servers, stored.Spec.Servers) && p.isSystemConnection(ctx, stored) {
		steps.Note(preview.Caution, changedSystemConnection)
	}
	return steps
}

// isSystemConnection reports whether a NatsOperator that the user may list has reached servers through the connection.
func (p Planner) isSystemConnection(ctx context.Context, connection *natsv1beta1.NatsConnection) bool {
	var operators natsauth.NatsOperatorList
	p.Session.ListVisible(ctx, &operators, connection.Namespace)
	return slices.ContainsFunc(operators.Items, func(operator natsauth.NatsOperator) bool {
		return hasUsed(&operator, client.ObjectKeyFromObject(connection))
	})
}
