package render

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
)

const (
	// GlobalAccount is the account of users that belong to no other.
	GlobalAccount = "$G"
	// AccountsKey is the key of the file that package accounts writes to the Secret AccountsSecretName. The file has
	// the line IncludeConfig.
	AccountsKey = "accounts.conf"
	// IncludeConfig includes nats.conf from a file in another volume.
	IncludeConfig = `include "../..` + dirConfig + "/" + ConfigKey + "\"\n"

	volumeAccounts = "accounts"
	dirAccounts    = "/etc/nats-accounts"
)

// AccountsSecretName returns the name of the Secret with the configuration of spec.staticAuth.
func AccountsSecretName(cluster string) string { return cluster + "-" + volumeAccounts }

// AccountsKeyFor returns the key of that file for the servers with the given value of AnnotationAuthCallout.
func AccountsKeyFor(callout string) string {
	if callout == "" {
		return AccountsKey
	}
	return digest.Of(callout)[:digestLength] + "." + AccountsKey
}

// MountsAccounts reports whether the Pod's server reads the Secret AccountsSecretName.
func MountsAccounts(pod corev1.PodSpec) bool { return secretOf(pod, volumeAccounts) != "" }

// ReadsSecretConfig reports whether the Pod's server takes settings from a Secret.
func ReadsSecretConfig(pod corev1.PodSpec) bool {
	return ExtraConfigKey(pod) != "" || MountsAccounts(pod) || ReadsLeafLogins(pod)
}

// StaticSystemAccount returns the name of the system account of a cluster without spec.auth.
func StaticSystemAccount(spec v1beta1.NatsClusterSpec) string {
	return cmp.Or(ptr.Deref(spec.StaticAuth, v1beta1.StaticAuth{}).SystemAccount, DefaultSystemAccount)
}

// systemAccount returns the value of system_account, which is "" for the default.
func (p plan) systemAccount() string {
	if p.trust != nil {
		return p.trust.SystemAccount
	}
	return ptr.Deref(p.cluster.Spec.StaticAuth, v1beta1.StaticAuth{}).SystemAccount
}

// JetStreamAccounts returns the accounts in which spec.staticAuth enables JetStream, with their limits.
func JetStreamAccounts(spec v1beta1.NatsClusterSpec) map[string]v1beta1.AccountJetStream {
	found := map[string]v1beta1.AccountJetStream{GlobalAccount: {}}
	for _, account := range spec.StaticAuth.Accounts {
		if name := string(account.Name); name != StaticSystemAccount(spec) {
			delete(found, GlobalAccount)
			if account.JetStream != nil {
				found[name] = *account.JetStream
			}
		}
	}
	return found
}

// rawJetStreamAccounts is like JetStreamAccounts for the value of accounts in spec.extraConfig, but omits the limits.
// It returns nil for a form that it cannot read.
func rawJetStreamAccounts(value any) map[string]v1beta1.AccountJetStream {
	accounts, isMap := value.(object)
	if value != nil && !isMap {
		return nil
	}

	isEnabled := func(v any) bool { return v != false && !strings.HasPrefix(strings.ToLower(fmt.Sprint(v)), "disable") }
	found := map[string]v1beta1.AccountJetStream{GlobalAccount: {}}
	for name, account := range accounts {
		if name != DefaultSystemAccount {
			delete(found, GlobalAccount)
		}
		if slices.ContainsFunc(lookUp([]any{account}, "jetstream"), isEnabled) {
			found[name] = v1beta1.AccountJetStream{}
		}
	}
	return found
}

// accountsIn returns the JetStream accounts of the first extra configuration that defines accounts.
func accountsIn(extra []any) map[string]v1beta1.AccountJetStream {
	var accounts any
	if found := lookUp(extra, "accounts"); len(found) > 0 {
		accounts = found[0]
	}
	return rawJetStreamAccounts(accounts)
}

// StaticUsers returns the users of all accounts.
func StaticUsers(auth *v1beta1.StaticAuth) []v1beta1.StaticUser {
	users := slices.Clone(auth.Users)
	for _, account := range auth.Accounts {
		users = append(users, account.Users...)
	}
	return users
}

// planAccounts rejects extra configuration that competes with spec.staticAuth, and records what a reload cannot apply.
func (p *plan) planAccounts(in Input, secret object) error {
	spec := p.cluster.Spec
	extra := []any{p.sections, secret}
	if spec.StaticAuth == nil {
		if spec.Auth == nil {
			p.jetStreamAccounts = accountsIn(extra)
		}
		return nil
	}

	replaced := `accounts authorization no_auth_user websocket.authorization mqtt.authorization
		websocket.authentication mqtt.authentication websocket.no_auth_user mqtt.no_auth_user`
	if len(spec.StaticAuth.Mappings) > 0 {
		replaced += " mappings maps"
	}

	for path := range strings.FieldsSeq(replaced) {
		if len(lookUp(extra, strings.Split(path, ".")...)) > 0 {
			return refuse("spec.extraConfig", "%s is replaced by spec.staticAuth; remove it", path)
		}
	}

	p.jetStreamAccounts = JetStreamAccounts(spec)
	for name, limits := range in.RetainedAccounts {
		delete(p.jetStreamAccounts, GlobalAccount)
		p.jetStreamAccounts[name] = limits
	}

	// A reload neither takes JetStream from the global account nor adds an anonymous user.
	_, global := p.jetStreamAccounts[GlobalAccount]
	atStartup := []any{global}
	for _, user := range StaticUsers(spec.StaticAuth) {
		if ptr.Deref(user.Anonymous, false) {
			atStartup = append(atStartup, user.Name)
		}
	}

	if p.noSystemUser != "" {
		atStartup = append(atStartup, in.AccountsRevision)
	}

	p.accounts = digest.Of(atStartup)[:digestLength]
	return nil
}

// EffectiveLimits returns the servers' JetStream limits once their volumes have the requested size. They are nil for a
// spec that Render rejects.
func EffectiveLimits(cluster *v1beta1.NatsCluster) v1beta1.JetStreamEffectiveLimits {
	p := plan{cluster: cluster}
	p.limits, _ = limitsOf(cluster.Spec)
	if status := cluster.Status.JetStream; status != nil && p.pvc() != nil {
		p.grown = status.GrownVolumes
	}
	return p.lowestLimits().effective()
}
