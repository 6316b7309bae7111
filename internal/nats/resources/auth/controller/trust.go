package controller

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

func startOperatorTrust(s *resource.Session, trust *natsv1beta1.NatsOperatorTrust) resource.Handler {
	var source v1beta1.NatsOperator
	status := &trust.Status
	status.OperatorJWT = ""
	status.SystemAccountJWT = ""
	return mirror(s, trust, trust.Spec.OperatorRef, &source, func() bool {
		if source.Status.JWT != "" && source.Status.SystemAccount.JWT != "" {
			status.OperatorJWT = source.Status.JWT
			status.SystemAccountJWT = source.Status.SystemAccount.JWT
		}
		return status.OperatorJWT != ""
	})
}

func startAccountTrust(s *resource.Session, trust *natsv1beta1.NatsAccountTrust) resource.Handler {
	var source v1beta1.NatsAccount
	trust.Status.PublicKey = ""
	trust.Status.JWT = ""
	return mirror(s, trust, trust.Spec.AccountRef, &source, func() bool {
		if source.Status.JWT != "" {
			trust.Status.PublicKey = source.Status.PublicKey
			trust.Status.JWT = source.Status.JWT
		}
		return trust.Status.JWT != ""
	})
}

// mirror reads the object that a trust references into source and calls copyJWTs, which reports whether the source is
// signed. A trust without a reference has no conditions.
func mirror(
	s *resource.Session, trust client.Object, ref natsv1beta1.ObjectReference, source client.Object, copyJWTs func() bool,
) resource.Handler {
	return resource.Handler{Sync: func(ctx context.Context) error {
		if ref.Name == "" {
			s.RemoveConditions(v1beta1.ConditionReady, v1beta1.ConditionReferencesResolved)
			return nil
		}

		id := refs.Target(trust, refs.Of(source).Kind, ref)
		err := refs.Resolve(ctx, s.Client, trust, id, source)
		setReferences(s, err)
		if err != nil {
			return err
		}

		if signed := copyJWTs(); !signed {
			return refs.NotSigned(id)
		}
		s.SetCondition(v1beta1.ConditionReady, true, v1beta1.ReasonMirrored, "The status has the current JWTs.")
		return nil
	}}
}
