package account

import (
	"slices"

	"github.com/nats-io/jwt/v2"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
)

// UsingRetiringKeys names the users and importers of an account whose JWT or activation token a retiring key signed.
func UsingRetiringKeys(signers keys.Signers, users []v1beta1.NatsUser, importers []refs.Account) (names []string) {
	retiring := sets.New(signers.Public()...).Delete(signers.Active().Public()...)
	if retiring.Len() == 0 {
		return nil
	}

	for i := range users {
		if retiring.Has(users[i].Status.Issuer) {
			names = append(names, refs.Of(&users[i]).String())
		}
	}

	usesRetiring := func(imported *jwt.Import) bool { return retiring.Has(claims.Header(imported.Token).Issuer) }
	for _, importer := range importers {
		signed := claims.DecodeAccount(importer.JWT, importer.Status.PublicKey)
		if signed != nil && slices.ContainsFunc(signed.Imports, usesRetiring) {
			names = append(names, importer.ID().String())
		}
	}
	return names
}

// UsingRetiringOperatorKeys names the accounts for which a server may still need a retiring key of the NATS operator.
func UsingRetiringOperatorKeys(signers keys.Signers, system refs.Account, accounts []refs.Account) (names []string) {
	active := signers.Active().Public()
	if len(active) == len(signers) && slices.Contains(active, claims.Header(system.JWT).Issuer) {
		return nil
	}
	for _, view := range append(slices.Clone(accounts), system) {
		if view.JWT != "" && (!slices.Contains(active, claims.Header(view.JWT).Issuer) || !view.IsInEffect()) {
			names = append(names, view.ID().String())
		}
	}
	return names
}

// OperatorKeys returns the signing keys for the NATS operator's JWT. A removed key stays until the system account is
// re-signed. Otherwise, replacing the only key in one step would make restarted servers reject every account.
func OperatorKeys(signers keys.Signers, status v1beta1.NatsOperatorStatus) []string {
	listed := sets.New(signers.Public()...)
	if issuer := claims.Header(status.SystemAccount.JWT).Issuer; slices.Contains(status.SigningKeys, issuer) {
		listed.Insert(issuer)
	}
	return sets.List(listed)
}
