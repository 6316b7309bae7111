package nack

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/nats-io/nkeys"
	"k8s.io/apimachinery/pkg/util/validation"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// logins are the fields of a NatsConnection that exclude each other, in the order of preference.
var logins = []string{"credentials", "nkey", "token", "password"}

// addAccount converts an Account to a NatsConnection of the same name.
func (c *converter) addAccount(account tree) error {
	name := c.object.GetName()
	c.accounts[c.key(name)] = account
	_, err := c.addConnection(name, account, nil)
	return err
}

// connectionOf returns the name of the NatsConnection for a resource. Resources with the same settings share one.
func (c *converter) connectionOf(spec tree) (string, error) {
	inline := tree{}
	for _, name := range []string{"servers", "creds", "nkey", "tls", "tlsFirst", "jsDomain"} {
		set(inline, name, spec[name])
	}

	accountName := get[string](spec, "account")
	account, isKnown := c.accounts[c.key(accountName)]
	if accountName != "" && !isKnown {
		c.omit("its Account %s is not in the input. Add it, or create NatsConnection %[1]s with the settings of both.",
			accountName)
	}
	if accountName != "" && (!isKnown || len(inline) == 0) {
		return accountName, nil
	}

	id := c.key(fmt.Sprintf("%q %q", accountName, inline))
	if c.connections[id] != "" {
		return c.connections[id], nil
	}

	name := c.Connection
	if len(inline) > 0 {
		name = strings.ToLower(c.object.GetKind()) + "-" + c.object.GetName()
	}

	name, err := c.addConnection(name, account, inline)
	c.connections[id] = name
	return name, err
}

// addConnection adds a NatsConnection under an unused name. The inline settings of a resource override its Account.
func (c *converter) addConnection(base string, account, inline tree) (name string, err error) {
	name = base
	for i := 2; c.taken[c.key(name)]; i++ {
		name = fmt.Sprintf("%s-%d", base, i)
	}

	c.taken[c.key(name)] = true
	spec, err := c.secretsOf(account)
	if err != nil {
		return "", err
	}

	servers := get[[]any](inline, "servers")
	if servers == nil {
		servers = get[[]any](account, "servers")
	}
	if servers == nil && c.URL == "" {
		const message = "it uses the server in NACK's flags. Pass that as --nats-url, or create NatsConnection %s."
		if len(spec) == 0 && len(inline) == 0 {
			c.warn(message, name)
		} else {
			c.omit(message, name)
		}
		return name, nil
	}

	if servers == nil {
		servers = []any{c.URL}
		c.warn("it uses NACK's flags. If those include a login or TLS files, add them to NatsConnection %s.", name)
	}

	urls, login, err := splitURLs(servers)
	if err != nil {
		return "", err
	}

	c.referToNewSecret(spec, name+"-nats", inline, login)
	c.keepOneLogin(spec)
	spec["servers"] = urls
	set(spec, "tls.handshakeFirst", account["tlsFirst"])
	set(spec, "tls.handshakeFirst", inline["tlsFirst"]) // overrides the Account's value, if it is set
	set(spec, "jetStreamDomain", inline["jsDomain"])
	c.add(natsv1beta1.GroupVersion.WithKind("NatsConnection"), name, spec)
	return name, nil
}

// secretReferences maps the Secret references of an Account to those of a NatsConnection.
var secretReferences = []struct {
	// from is the Account's field, and key is the field in it that names a key of the Secret.
	from, key string
	// namePath and keyPath are where a NatsConnection has the Secret's name and that key.
	namePath, keyPath string
}{
	{
		from:     "creds",
		key:      "file",
		namePath: "credentials.secretKeyRef.name",
		keyPath:  "credentials.secretKeyRef.key",
	},
	{
		from:     "nkey",
		key:      "seed",
		namePath: "nkey.secretKeyRef.name",
		keyPath:  "nkey.secretKeyRef.key",
	},
	{
		from:     "token",
		key:      "token",
		namePath: "token.secretKeyRef.name",
		keyPath:  "token.secretKeyRef.key",
	},
	{
		from:     "user",
		key:      "password",
		namePath: "password.secretKeyRef.name",
		keyPath:  "password.secretKeyRef.key",
	},
	{
		from:     "user",
		key:      "user",
		namePath: "password.secretKeyRef.name",
		keyPath:  "password.usernameKey",
	},
	{
		from:     "tls",
		key:      "ca",
		namePath: "tls.ca.secretKeyRef.name",
		keyPath:  "tls.ca.secretKeyRef.key",
	},
	{
		from:     "tls",
		key:      "cert",
		namePath: "tls.clientCertificate.secretRef.name",
		keyPath:  "tls.clientCertificate.certificateKey",
	},
	{
		from:     "tls",
		key:      "key",
		namePath: "tls.clientCertificate.secretRef.name",
		keyPath:  "tls.clientCertificate.privateKeyKey",
	},
}

// secretsOf returns a NatsConnection spec with the references of an Account.
func (c *converter) secretsOf(account tree) (tree, error) {
	spec := tree{}
	for _, ref := range secretReferences {
		secret := get[string](account, ref.from+".secret.name")
		key := get[string](account, ref.from+"."+ref.key)
		switch {
		case key == "" && (secret == "" || ref.from == "tls"):
			// The Account does not use this reference.
		case secret == "":
			c.omit("spec.%s.%s names no Secret. Store the value in one, and add it to the NatsConnection.", ref.from, ref.key)
		case key != "" && !isKeyName(key):
			return nil, fmt.Errorf("spec.%s.%s must be the name of a key in the Secret", ref.from, ref.key)
		default:
			set(spec, ref.namePath, secret)
			set(spec, ref.keyPath, key)
		}
	}
	return spec, nil
}

// isKeyName reports whether the value can name a key of a Secret, and is not a misplaced NKey seed.
func isKeyName(value string) bool {
	_, err := nkeys.FromSeed([]byte(value))
	isSeed := err == nil
	return !isSeed && len(validation.IsConfigMapKey(value)) == 0
}

// referToNewSecret replaces the files in NACK's Pod, and the login in a URL, with a Secret that the user must create.
func (c *converter) referToNewSecret(spec tree, secret string, inline tree, login string) {
	var keys []string
	refer := func(needed bool, path, contents string) {
		if !needed {
			return
		}

		// The new reference replaces the whole of the Account's.
		field, _, _ := strings.Cut(path, ".secret")
		parent, child, isNested := strings.Cut(field, ".")
		delete(spec, field)
		if isNested {
			delete(get[tree](spec, parent), child)
		}
		set(spec, path, secret)
		keys = append(keys, contents)
	}

	refer(inline["creds"] != nil, "credentials.secretKeyRef.name", "user.creds (from spec.creds)")
	refer(inline["nkey"] != nil, "nkey.secretKeyRef.name", "seed (from spec.nkey)")
	refer(login == "token", "token.secretKeyRef.name", "token (from the URL)")
	refer(login == "password", "password.secretKeyRef.name", "username and password (from the URL)")
	refer(get[any](inline, "tls.rootCas") != nil, "tls.ca.secretKeyRef.name", "ca.crt (from spec.tls.rootCas)")
	refer(get[any](inline, "tls.clientCert") != nil, "tls.clientCertificate.secretRef.name",
		"tls.crt and tls.key (from spec.tls)")
	if len(keys) > 0 {
		c.warn("create Secret %s with the keys %s.", secret, strings.Join(keys, ", "))
	}
}

func (c *converter) keepOneLogin(spec tree) {
	used := lists.Filter(logins, func(login string) bool { return spec[login] != nil })
	if len(used) > 1 {
		maps.DeleteFunc(spec, func(field string, _ any) bool { return slices.Contains(used[1:], field) })
		c.omit("a NatsConnection has one login. Kept %s, and left out %s.", used[0], strings.Join(used[1:], " and "))
	}
}

var (
	nextURL   = regexp.MustCompile(`,\s*((?:nats|tls|wss?)://)`)
	urlScheme = regexp.MustCompile(`^(nats|tls|wss?)://`)
	address   = regexp.MustCompile(`^([\w.-]+|\[[\da-fA-F:.]+\])(:\d{1,5})?(/[\w./-]*)?$`)
)

// splitURLs returns the URLs without credentials, and the kind of login that those were: "password", "token" or "".
// A password can contain commas and any other delimiter, so everything from a scheme to the last @ is removed.
func splitURLs(servers []any) (urls []any, login string, err error) {
	entries := lists.Map(servers, func(server any) string { return strings.TrimSpace(server.(string)) })
	const separator = "\x00" // inserted before each scheme but the first
	separated := nextURL.ReplaceAllString(strings.Join(entries, ","), separator+"$1")
	for part := range strings.SplitSeq(separated, separator) {
		scheme := urlScheme.FindString(part)
		part = part[len(scheme):]
		if at := strings.LastIndex(part, "@"); at >= 0 {
			login = "token"
			if strings.Contains(part[:at], ":") {
				login = "password"
			}
			part = part[at+1:]
		}

		for host := range strings.SplitSeq(part, ",") {
			host = strings.TrimSpace(host)
			if !address.MatchString(host) {
				return nil, "", errors.New("a server URL is invalid: use the form nats://host:port")
			}
			urls = append(urls, scheme+host)
			scheme = "" // only the first host had it
		}
	}
	return urls, login, nil
}
