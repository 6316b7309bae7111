package natsconvert

import (
	"cmp"
	"encoding/json"
	"strings"
	"time"

	"github.com/nats-io/jwt/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/trust"
)

var operatorKeys = []string{"operator", "operators", "root", "roots", "root_operator", "root_operators"}

// convertOperator keeps a NATS operator. Its JWTs are public, so they go into the manifests.
func (c *conversion) convertOperator(config *section) {
	token, operator := c.takeOperator(config)
	system := cmp.Or(config.text("system_account", "system"), operator.SystemAccount)
	c.convertResolver(config)
	c.spec.Auth = &v1beta1.Auth{TrustRef: natsv1beta1.ObjectReference{Name: c.name}}
	c.convertSystemCredentials(system)

	chain := &natsv1beta1.NatsOperatorTrust{Spec: natsv1beta1.NatsOperatorTrustSpec{OperatorJWT: token}}
	chain.TypeMeta, chain.ObjectMeta = c.trustMeta(natsv1beta1.KindNatsOperatorTrust, c.name)
	c.Result.Others = append(c.Result.Others, chain)

	preloads := c.child(config, "resolver_preload")
	for _, key := range preloads.keys() {
		accountJWT := preloads.text(strings.ToLower(key))
		if key == system {
			chain.Spec.SystemAccountJWT = accountJWT
			continue
		}

		account := &natsv1beta1.NatsAccountTrust{Spec: natsv1beta1.NatsAccountTrustSpec{PublicKey: key, JWT: accountJWT}}
		account.TypeMeta, account.ObjectMeta = c.trustMeta("NatsAccountTrust", c.name+"-"+strings.ToLower(key))
		c.Result.Others = append(c.Result.Others, account)
		c.spec.Auth.AccountTrustRefs = append(c.spec.Auth.AccountTrustRefs, natsv1beta1.ObjectReference{Name: account.Name})
	}

	if chain.Spec.SystemAccountJWT == "" {
		c.plan.Block("resolver_preload lacks the JWT of the system account. Add it with helm upgrade")
	} else if problem := trust.Problem(chain, c.spec.Version, time.Now()); token != "" && problem != "" {
		c.plan.Block("The NatsOperatorTrust would be refused: %s. Correct the JWTs with helm upgrade", problem)
	}

	if sentinel := config.text("default_sentinel"); sentinel != "" { // a bearer token
		settings, _ := json.Marshal(map[string]string{"default_sentinel": sentinel}) // only strings
		c.spec.ExtraConfig.SecretKeyRef = c.refOf(string(settings), "extra-config")
	}
}

func (c *conversion) trustMeta(kind, name string) (metav1.TypeMeta, metav1.ObjectMeta) {
	return metav1.TypeMeta{APIVersion: natsv1beta1.GroupVersion.String(), Kind: kind},
		metav1.ObjectMeta{Namespace: c.Cluster.Namespace, Name: name}
}

// takeOperator returns the operator's JWT, which the setting contains or names the file of.
func (c *conversion) takeOperator(config *section) (string, jwt.OperatorClaims) {
	tokens := texts[string](config, operatorKeys...)
	if len(tokens) != 1 {
		c.plan.Block("A NatsCluster trusts exactly one NATS operator. Remove the others with helm upgrade")
		return "", jwt.OperatorClaims{}
	}

	token := tokens[0]
	if file, isFile := c.readFile(token); isFile {
		token, _ = jwt.ParseDecoratedJWT([]byte(file.text)) // it returns the text itself if that is not decorated
	}

	token = strings.TrimSpace(token)
	claims, err := jwt.DecodeOperatorClaims(token)
	if err != nil {
		c.plan.Block("The operator's JWT cannot be read. Put it in config.merge.operator with helm upgrade")
		return "", jwt.OperatorClaims{}
	}
	return token, *claims
}

// convertResolver finds the volume with the account JWTs.
func (c *conversion) convertResolver(config *section) {
	names := []string{"resolver", "account_resolver", "accounts_resolver"}
	kind := config.text(names...)
	resolver := c.child(config, names...)
	kind = strings.ToLower(cmp.Or(kind, resolver.text("type")))
	dir := resolver.text("dir")
	for _, tuning := range []string{"interval", "timeout", "limit", "hard_delete"} {
		if resolver.discard(tuning) {
			c.drop("resolver.%s, which returns to the default of nats-server", tuning)
		}
	}

	allowsDelete := resolver.flag("allow_delete")
	claim, inVolume := c.claimAt(dir)
	switch {
	case kind == "mem" || kind == "memory":
		c.plan.Note("The servers get a full resolver, which keeps an account until it is deleted with nsc")
		return
	case kind != "full":
		c.plan.Block("Only a full or a memory resolver can be kept. Change config.resolver with helm upgrade")
	case claim != "" && claim != c.DataClaim && inVolume == "":
		c.ResolverClaim = claim
	case claim == "" || claim != c.DataClaim || inVolume != "resolver":
		c.plan.Refuse("resolver.dir is neither the root of its own PVC nor the directory resolver of the JetStream PVC. %s",
			useBackup)
	}

	if !allowsDelete {
		c.plan.Note("The resolver will accept requests to delete an account that the NATS operator has signed")
	}
}

func (c *conversion) convertSystemCredentials(system string) {
	ref := c.Options.SystemCredentials
	if ref.Name == "" {
		return
	}

	ref.Key = cmp.Or(ref.Key, "user.creds")
	credentials := []byte(c.secretContents(ref.Name)[ref.Key].text)
	token, _ := jwt.ParseDecoratedJWT(credentials) // it returns the text itself if that is not decorated
	user, errUser := jwt.DecodeUserClaims(token)
	_, errSeed := jwt.ParseDecoratedUserNKey(credentials)
	if errUser != nil || errSeed != nil || cmp.Or(user.IssuerAccount, user.Issuer) != system {
		c.plan.Block("Key %s of Secret %s is not the credentials file of a user in the system account %s. Correct "+
			"--system-credentials", ref.Key, ref.Name, system)
	}

	c.spec.Auth.SystemCredentials = &natsv1beta1.Credentials{
		SecretKeyRef: natsv1beta1.CredentialsSecretKey{Name: ref.Name, Key: ref.Key},
	}
}
