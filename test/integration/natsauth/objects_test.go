//go:build integration

package natsauth

import (
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/test/integration/env"
)

func (l *lab) operatorRef() string {
	return "operatorRef: {name: demo, namespace: " + l.namespaces[0] + "}"
}

// accountRef returns a reference to an account in l's namespace.
func (l *lab) accountRef(name string) string {
	kind := accountKind
	if name == "sys" {
		kind = systemKind
	}
	return fmt.Sprintf("accountRef: {kind: %s, name: %s, namespace: %s}", kind, name, l.Namespace)
}

// addAccount creates an account and waits until every server has it.
func (l *lab) addAccount(name string, fields ...string) {
	l.Helper()
	l.Create(accountKind, name, append(fields, l.operatorRef())...)
	l.awaitDistributed(name)
}

// addUser creates a user and returns its credentials.
func (l *lab) addUser(name, account string, fields ...string) []byte {
	l.Helper()
	l.Create(userKind, name, append(fields, l.accountRef(account))...)
	return l.credentials(name)
}

func (l *lab) grant(name string, from *lab, fromKind, toKind string) {
	l.Helper()
	l.Create(grantKind, name,
		fmt.Sprintf("from: [{group: %s, kind: %s, namespace: %s}]",
			path.Dir(l.Env.APIVersions[fromKind]), fromKind, from.Namespace),
		fmt.Sprintf("to: [{group: %s, kind: %s}]", v1beta1.GroupVersion.Group, toKind))
}

func (l *lab) mergePatch(text string) client.Patch {
	l.Helper()
	body, err := yaml.YAMLToJSON([]byte(text))
	l.Must(err)
	return client.RawPatch(types.MergePatchType, body)
}

func (l *lab) edit(kind, name, fields string) {
	l.Helper()
	l.Must(l.Client.Patch(l.Context(), l.Object(kind, name), l.mergePatch("spec: {"+fields+"}")))
}

func (l *lab) editStatus(kind, name, value string) {
	l.Helper()
	l.Must(l.Client.Status().Patch(l.Context(), l.Object(kind, name), l.mergePatch("status: "+value)))
}

// resync triggers a reconcile. The tests disable the periodic resync, which would hide a missing watch.
func (l *lab) resync(kind, name string) {
	l.Helper()
	patch := l.mergePatch(fmt.Sprintf("metadata: {annotations: {resync: '%d'}}", time.Now().UnixNano()))
	l.Must(l.Client.Patch(l.Context(), l.Object(kind, name), patch))
}

func (l *lab) removeAndWait(kind, name string) {
	l.Helper()
	l.Delete(kind, name)
	l.AwaitGone(kind, name)
}

// abandon deletes a prerequisite of revocations, with the consent that the NatsOperator's wait offers.
func (l *lab) abandon(kind, name string) {
	l.Helper()
	l.Delete(kind, name)

	var command []string
	l.Eventually(func() []string {
		for _, wait := range l.Waits(operatorKind, "demo") {
			if wait.Gate == "AccountsAndUsersRevoked" {
				command = wait.Remedies[len(wait.Remedies)-1].Command
			}
		}
		return command
	}).Should(gomega.ContainElement(gomega.ContainSubstring("=" + kind + "/")))

	key, token, _ := strings.Cut(command[len(command)-1], "=")
	l.Patch(l.Object(operatorKind, "demo"), fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, key, token))
	l.AwaitGone(kind, name)
}

func (l *lab) operator() v1beta1.NatsOperatorStatus {
	return env.Get(l, "demo", &v1beta1.NatsOperator{}).Status
}

func (l *lab) account(name string) v1beta1.NatsAccountStatus {
	return env.Get(l, name, &v1beta1.NatsAccount{}).Status
}

func (l *lab) user(name string) v1beta1.NatsUserStatus {
	return env.Get(l, name, &v1beta1.NatsUser{}).Status
}

func (l *lab) awaitReady(kind, name, reason string) {
	l.Helper()
	l.Await(kind, name, v1beta1.ConditionReady, reason)
}

func (l *lab) awaitDistributed(account string) {
	l.Helper()
	l.Eventually(l.account).WithArguments(account).Should(gomega.HaveField("Distribution",
		gomega.HaveValue(gomega.HaveField("Current", gomega.HaveValue(gomega.BeEquivalentTo(len(l.servers)))))))
	l.awaitReady(accountKind, account, v1beta1.ReasonDistributed)
}

// awaitRevocations waits until an account's status has at least n revocations. The servers can have them earlier,
// because the controller pushes a revocation even if the status update conflicts.
func (l *lab) awaitRevocations(account string, n int) {
	l.Helper()
	l.Eventually(func() int { return len(l.account(account).Revocations) }).Should(gomega.BeNumerically(">=", n))
}

func (l *lab) credentials(user string) []byte {
	l.Helper()
	l.awaitReady(userKind, user, v1beta1.ReasonSigned)
	return env.Get(l, user+"-creds", &corev1.Secret{}).Data["user.creds"]
}

func (l *lab) newKey(prefix nkeys.PrefixByte) keys.Key {
	key, err := keys.Generate(prefix)
	l.Must(err)
	return key
}

// addSeed stores a new key in a Secret.
func (l *lab) addSeed(name string, prefix nkeys.PrefixByte) keys.Key {
	key := l.newKey(prefix)
	seed, err := key.Pair.Seed()
	l.Must(err)
	l.Must(l.Client.Create(l.Context(), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.Namespace, Name: name}, Data: map[string][]byte{"seed": seed},
	}))
	return key
}

// signingKeys returns spec.keys for the given Secrets.
func signingKeys(active string, retiring ...string) string {
	var list []string
	for _, name := range append(retiring, active) {
		list = append(list, fmt.Sprintf("{name: %s, secretKeyRef: {name: %[1]s, key: seed}, retiring: %t}", name,
			name != active))
	}
	return "keys: {signing: [" + strings.Join(list, ", ") + "]}"
}

func (l *lab) encode(content jwt.Claims, signer keys.Key) string {
	token, err := content.Encode(signer.Pair)
	l.Must(err)
	return token
}

func (l *lab) credentialsFile(token string, key keys.Key) []byte {
	l.Helper()
	seed, err := key.Pair.Seed()
	l.Must(err)
	file, err := jwt.FormatUserConfig(token, seed)
	l.Must(err)
	return file
}
