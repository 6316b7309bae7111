package accounts

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/nats-io/jwt/v2"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// InEffect returns the users and accounts that the controller has written to the cluster's accounts Secret, or nil if
// the Secret has none. They differ from the spec while an edit is pending or blocked, or a password is missing.
func InEffect(cluster *v1beta1.NatsCluster, secret *corev1.Secret) *v1beta1.StaticAuth {
	var applied *v1beta1.StaticAuth
	if err := json.Unmarshal(secret.Data[keyApplied], &applied); err != nil || applied == nil {
		return nil
	}
	if cluster.Status.ObservedGeneration == cluster.Generation {
		applied = Intersect(applied, cluster.Spec)
	}

	isOmitted := func(user v1beta1.StaticUser) bool {
		entry := []byte(`"user": ` + natsconf.Quote(user.Name))
		return user.PasswordSecretRef.Name != "" && !bytes.Contains(secret.Data[render.AccountsKey], entry)
	}
	applied.Users = slices.DeleteFunc(applied.Users, isOmitted)
	for i, account := range applied.Accounts {
		applied.Accounts[i].Users = slices.DeleteFunc(account.Users, isOmitted)
	}
	return applied
}

// All returns the accounts, followed by the global account.
func All(auth *v1beta1.StaticAuth) []v1beta1.StaticAccount { return withGlobal(auth) }

// PermissionsOf returns the subjects that the servers let a user publish and subscribe to.
func PermissionsOf(user v1beta1.StaticUser) jwt.Permissions {
	return effectiveAccess(ptr.Deref(user.Permissions, v1beta1.Permissions{}))
}
