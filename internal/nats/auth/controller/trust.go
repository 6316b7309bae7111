package controller

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/auth/blocked"
)

func (r *reconciler) reconcileOperatorTrust(
	ctx context.Context, trust *natsv1beta1.NatsOperatorTrust,
) (reconcile.Result, error) {
	var operator v1beta1.NatsOperator
	var next natsv1beta1.NatsOperatorTrustStatus
	p, err := r.mirror(ctx, trust, trust.Spec.OperatorRef, &operator, func() bool {
		if operator.Status.JWT != "" && operator.Status.SystemAccount.JWT != "" {
			next.OperatorJWT, next.SystemAccountJWT = operator.Status.JWT, operator.Status.SystemAccount.JWT
		}
		return next.OperatorJWT != ""
	})
	return r.finish(ctx, &p, err, func(ctx context.Context) error {
		return writeStatus(ctx, r, trust, &p, &trust.Status, &next,
			func(s *natsv1beta1.NatsOperatorTrustStatus) (*[]metav1.Condition, *int64) {
				return &s.Conditions, &s.ObservedGeneration
			})
	})
}

func (r *reconciler) reconcileAccountTrust(
	ctx context.Context, trust *natsv1beta1.NatsAccountTrust,
) (reconcile.Result, error) {
	var source v1beta1.NatsAccount
	var next natsv1beta1.NatsAccountTrustStatus
	p, err := r.mirror(ctx, trust, trust.Spec.AccountRef, &source, func() bool {
		if source.Status.JWT != "" {
			next.PublicKey, next.JWT = source.Status.PublicKey, source.Status.JWT
		}
		return next.JWT != ""
	})
	return r.finish(ctx, &p, err, func(ctx context.Context) error {
		return writeStatus(ctx, r, trust, &p, &trust.Status, &next,
			func(s *natsv1beta1.NatsAccountTrustStatus) (*[]metav1.Condition, *int64) {
				return &s.Conditions, &s.ObservedGeneration
			})
	})
}

// mirror reads the object that a trust references into source and calls copyJWTs, which reports whether the source is
// signed. A trust without a reference has no conditions.
func (r *reconciler) mirror(
	ctx context.Context, trust client.Object, ref natsv1beta1.ObjectReference, source client.Object, copyJWTs func() bool,
) (report, error) {
	var p report
	if ref.Name == "" {
		return p, nil
	}
	id := target(trust, idOf(source).kind, ref)
	err := r.resolve(ctx, trust, id, source)
	p.setReferences(err)
	if err != nil {
		return p, err
	}
	if !copyJWTs() {
		return p, notSigned(id)
	}
	p.set(v1beta1.ConditionReady, metav1.ConditionTrue, v1beta1.ReasonMirrored, "The status has the current JWTs.")
	return p, nil
}

func notSigned(id objectID) error {
	return blocked.Errorf(v1beta1.ReasonPending, "%s is not signed yet. Check its Ready condition.", id)
}
