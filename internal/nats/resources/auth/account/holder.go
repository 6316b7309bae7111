package account

import (
	"cmp"
	"slices"

	"github.com/nats-io/jwt/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
)

func (s *State) uid() string { return string(s.Object.GetUID()) }

func (s *State) marker() claims.Marker {
	return claims.Marker{
		ID:        s.OwnerID.String(),
		Namespace: s.Object.GetNamespace(),
		Holder:    s.uid(),
		Cluster:   s.Site.Cluster,
	}
}

// hasHeld reports whether a server has accepted a JWT of this object.
func (s *State) hasHeld() bool { return s.Status.Ownership.Since != nil }

// foreignJWT returns the servers' newest JWT that the controller signed for another object, or nil.
func (s *State) foreignJWT() (newest *jwt.AccountClaims) {
	for _, other := range s.OnServers {
		foreign := claims.IsManaged(other) && claims.MarkerOf(other).Holder != s.uid()
		if foreign && (newest == nil || other.IssuedAt > newest.IssuedAt) {
			newest = other
		}
	}
	return newest
}

// OtherCluster returns the Kubernetes cluster of the other object that has the account, as far as it is known.
func (s *State) OtherCluster() owner.Cluster {
	return cmp.Or(claims.MarkerOf(s.foreignJWT()).Cluster, owner.ParseCluster(s.Status.Ownership.Cluster))
}

// CheckNamespace returns a problem if the servers have a tenant's account only for another namespace. The key in its
// status is then no proof that the tenant may change or remove the account.
func (s *State) CheckNamespace() error {
	own := s.Object.GetNamespace()
	marked := claims.MarkerOf(s.foreignJWT()).Namespace
	isOwn := func(stored *jwt.AccountClaims) bool { return claims.MarkerOf(stored).Namespace == own }
	if own == s.Operator().Namespace || slices.ContainsFunc(s.OnServers, isOwn) || marked == "" {
		return nil
	}
	return keyOfOther(s.foreignJWT().Subject, marked)
}

func keyOfOther(key, namespace string) error {
	return resource.Waiting(v1beta1.ReasonPublicKeyInUse, "The key %s belongs to an account of namespace %s.", key,
		namespace).With(wait.Do("Use another key, or supply its identity seed"))
}

// WasSignedBefore reports whether a server has a JWT from an earlier incarnation of the account.
func (s *State) WasSignedBefore() bool { return s.foreignJWT() != nil }

// WasDisabled reports whether a NatsOperator has disabled the account on the servers since this object held it.
func (s *State) WasDisabled() bool {
	if !s.hasHeld() || s.Current == nil || len(s.Others) == 0 {
		return false
	}
	newest := s.Others[len(s.Others)-1]
	return claims.IsManaged(newest) && len(newest.SigningKeys) == 0 && newest.IssuedAt > s.Current.IssuedAt
}

// CheckTenant returns a problem if the account names a public key, without having its seed, that another namespace
// used. recorded is that namespace according to the NatsOperator, if it knows. An account in the
// NatsOperator's namespace can take any key.
func (s *State) CheckTenant(key, recorded string) error {
	own := s.Object.GetNamespace()
	if s.Spec.PublicKey == "" || own == s.Operator().Namespace {
		return nil
	}
	for _, namespace := range []string{recorded, claims.MarkerOf(s.foreignJWT()).Namespace} {
		if namespace != "" && namespace != own {
			return keyOfOther(key, namespace)
		}
	}
	return nil
}

// CheckHolder updates status.ownership, and returns a problem if a copy or another installation has the account on the
// servers. If the servers did not reply, the previous result stands.
func (s *State) CheckHolder() error {
	holder := &s.Status.Ownership
	if holder.UID != s.uid() {
		*holder = v1beta1.Ownership{} // restored with the status
	}
	if s.observed {
		s.decideHolder(consent.Value(s.Object, owner.AnnotationReclaim))
	}

	reclaim := owner.Reclaim(s.Object, holder.DisplacedBy)
	switch {
	case !s.IsDisplaced():
		return nil
	case holder.Cluster != "" && s.Site.Via != nil:
		return resource.Blocked(s.Site.Refusal("this account", s.OtherCluster()))
	case !s.hasHeld():
		return resource.Stalled(v1beta1.ReasonDisplaced,
			"An installation with another owner ID manages this account on the servers, so this one changes and deletes "+
				"nothing.").With(reclaim.Remedy("To reclaim it, run"))
	default:
		cause := s.OwnerID.Of(s.ID().Kind, s.Object).DisplacedCause("its account")
		return resource.Stalled(v1beta1.ReasonDisplaced, "%s", cause).With(reclaim.Remedy("To reclaim it, run"))
	}
}

// decideHolder updates status.ownership from the markers on the servers. reclaim is the value of the reclaim
// annotation.
func (s *State) decideHolder(reclaim string) {
	holder := &s.Status.Ownership
	foreign := s.foreignJWT()
	marked := claims.MarkerOf(foreign)
	holder.DisplacedBy = ""
	holder.Cluster = ""
	if marked.Holder == "" {
		return
	}

	// A server that was away can have a JWT from before this object took the account.
	if s.hasHeld() && foreign.IssuedAt <= holder.Since.Unix() {
		return
	}

	marked.Holder = msgfmt.Truncate(marked.Holder, maxHolderBytes)
	verdict := owner.Claim{
		Identity:       s.OwnerID.String(),
		Holder:         s.uid(),
		MarkedIdentity: marked.ID,
		MarkedHolder:   marked.Holder,
		HasHeld:        s.hasHeld(),
		Reclaim:        reclaim,
		IsElsewhere:    !s.Site.Admits(marked.Cluster),
	}.Verdict()
	if verdict == owner.Elsewhere {
		holder.Cluster = string(marked.Cluster)
	} else if verdict == owner.Reclaimable || reclaim == marked.Holder {
		*holder = v1beta1.Ownership{}
		return
	}

	holder.UID = s.uid()
	holder.DisplacedBy = marked.Holder
}

// Hold records that a server has accepted the current JWT, and reports whether that took the account from an earlier
// incarnation or a copy.
func (s *State) Hold() (reclaimed bool) {
	if s.hasHeld() {
		return false
	}
	s.Status.Ownership = v1beta1.Ownership{UID: s.uid(), Since: new(metav1.Unix(s.Current.IssuedAt, 0))}
	return claims.MarkerOf(s.foreignJWT()).Holder != ""
}
