package natsconvert

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// convertStaticAuth converts the users and accounts of a release without a NATS operator.
func (c *conversion) convertStaticAuth(config *section) {
	if c.Options.SystemCredentials.Name != "" {
		c.plan.Block("The release has no NATS operator, so the system user is generated. Remove --system-credentials")
	}

	users := c.newUsers(config.text("no_auth_user"))
	auth := v1beta1.StaticAuth{
		SystemAccount: config.text("system_account", "system"),
		Mappings:      c.convertMappings(c.child(config, "mappings", "maps")),
	}
	if auth.SystemAccount == render.DefaultSystemAccount {
		auth.SystemAccount = ""
	}

	authorization := c.child(config, "authorization")
	c.dropTimeout(authorization)
	if token := authorization.take("token"); textOf(token) != "" {
		auth.TokenSecretRef = c.refOf(token, "token")
	}

	defaults := c.convertPermissions(c.child(authorization, "default_permissions", "default_permission", "permissions"))
	auth.Users = users.convertAll(authorization, defaults)
	if name := authorization.text("user", "username"); name != "" { // the default permissions do not apply to it
		auth.Users = append(auth.Users, users.logins(v1beta1.StaticUser{Name: name}, authorization)...)
	}

	accounts := c.child(config, "accounts")
	for _, name := range accounts.keys() {
		if !accounts.variables[name] {
			block := c.open("accounts."+name+".", accounts.values[name])
			auth.Accounts = append(auth.Accounts, c.convertAccount(name, block, users))
			delete(accounts.values, name)
		}
	}

	// nats-server admits everyone if it has no login, or if nothing but the system account is configured.
	system := v1beta1.AccountName(render.StaticSystemAccount(v1beta1.NatsClusterSpec{StaticAuth: &auth}))
	hasLogin := auth.TokenSecretRef.Name != "" || len(render.StaticUsers(&auth)) > 0
	hasOnlySystem := len(auth.Accounts) == 1 && auth.Accounts[0].Name == system
	admitsEveryone := !hasLogin || (hasOnlySystem && !authorization.exists() && users.noAuth == "")
	if !hasLogin {
		c.plan.Note("The servers ignore credentials now, and will refuse clients that send any")
	}
	if admitsEveryone && len(auth.Accounts)+len(auth.Mappings) == 0 {
		return
	}

	if admitsEveryone {
		auth.Users = append(auth.Users, v1beta1.StaticUser{Name: anonymousUser, Anonymous: new(true)})
	}
	c.spec.StaticAuth = &auth
}

// anonymousUser names the user for clients without credentials.
const anonymousUser = "anonymous-clients"

// users converts the logins of all accounts.
type users struct {
	*conversion
	// noAuth is the value of no_auth_user.
	noAuth string
	// byCertificate is true if the listeners take the user from the client certificate.
	byCertificate bool
	// unnamed counts the users that have no name in nats.conf.
	unnamed int
}

func (c *conversion) newUsers(noAuth string) *users {
	mapped := 0
	listeners := render.ClientAuths(*c.spec)
	for _, auth := range listeners {
		if deref(auth.MapUsers) {
			mapped++
		}
	}

	// In a NatsCluster, each user logs in either by certificate or otherwise.
	if mapped > 0 && (mapped < len(listeners) || noAuth != "") {
		c.plan.Block("verify_and_map can be kept only if every listener has it and there is no no_auth_user. Change " +
			"that with helm upgrade")
	}
	return &users{conversion: c, noAuth: noAuth, byCertificate: mapped > 0}
}

// convertAll converts the users of a section. Those without permissions get defaults.
func (u *users) convertAll(parent *section, defaults *v1beta1.Permissions) (all []v1beta1.StaticUser) {
	for i, value := range parent.list("users") {
		block := u.open(fmt.Sprintf("%susers[%d].", parent.path, i), value)
		user := v1beta1.StaticUser{Name: block.text("user", "username"), Permissions: defaults}
		if own := u.child(block, "permissions", "permission", "authorization"); own.exists() {
			user.Permissions = u.convertPermissions(own)
		}

		for _, kind := range texts[string](block, "allowed_connection_types", "connection_types", "clients") {
			user.ConnectionTypes = append(user.ConnectionTypes, v1beta1.ConnectionType(strings.ToUpper(kind)))
		}
		user.ConnectionTypes = lists.Unique(user.ConnectionTypes)
		all = append(all, u.logins(user, block)...)
	}
	return all
}

// logins adds the login to a user. The no_auth_user can become two users, because the anonymous one has no other login.
func (u *users) logins(user v1beta1.StaticUser, block *section) []v1beta1.StaticUser {
	anonymous := user
	anonymous.Anonymous = new(true)
	login := user.Name
	password := block.take("password", "pass")
	nkey := block.take("nkey")

	switch {
	case nkey != nil:
		login = textOf(nkey)
		user.Name = u.nextName("nkey")
		user.NKeySecretRef = u.refOf(nkey, user.Name)
	case u.byCertificate: // nats-server ignores the password
		user.Certificate = login
		user.Name = u.nextName("certificate")
	case textOf(password) != "":
		user.PasswordSecretRef = u.refOf(password, passwordKey(user.Name))
	case login == u.noAuth:
		return []v1beta1.StaticUser{anonymous}
	default:
		u.plan.Block("The user %s has no password, which a NatsCluster requires. Set one with helm upgrade", login)
		return nil
	}

	if login != u.noAuth {
		return []v1beta1.StaticUser{user}
	}
	anonymous.Name = anonymousUser
	return []v1beta1.StaticUser{user, anonymous}
}

func (u *users) nextName(kind string) string {
	u.unnamed++
	return kind + "-" + strconv.Itoa(u.unnamed)
}

// passwordKey returns a Secret key that differs for every user name. Keys cannot contain @.
func passwordKey(user string) string {
	return "password." + strings.NewReplacer("_", "__", "@", "_at_").Replace(user)
}

// convertPermissions returns nil if the section restricts nothing.
func (c *conversion) convertPermissions(block *section) *v1beta1.Permissions {
	permissions := v1beta1.Permissions{
		Publish:   c.convertSubjects(block, "publish", "pub", "import"),
		Subscribe: c.convertSubjects(block, "subscribe", "sub", "export"),
	}
	if block.flag("allow_responses", "publish_allow_responses") {
		permissions.AllowResponses = new(true)
	}

	if permissions == (v1beta1.Permissions{}) {
		return nil
	}
	return &permissions
}

// convertSubjects returns nil if every subject is allowed. For nats-server, an empty list of allowed subjects means so.
func (c *conversion) convertSubjects(permissions *section, names ...string) *v1beta1.SubjectPermission {
	var subjects v1beta1.SubjectPermission
	if _, isBlock := permissions.values[permissions.find(names...)].(*section); isBlock {
		block := c.child(permissions, names...)
		subjects.Allow = texts[v1beta1.Subject](block, "allow")
		subjects.Deny = texts[v1beta1.Subject](block, "deny")
	} else {
		subjects.Allow = texts[v1beta1.Subject](permissions, names...)
	}

	if len(subjects.Allow)+len(subjects.Deny) == 0 {
		return nil
	}
	return &subjects
}

func (c *conversion) convertAccount(name string, block *section, users *users) v1beta1.StaticAccount {
	account := v1beta1.StaticAccount{
		Name:           v1beta1.AccountName(name),
		Users:          users.convertAll(block, c.convertPermissions(c.child(block, "default_permissions"))),
		Mappings:       c.convertMappings(c.child(block, "mappings", "maps")),
		MaxConnections: takeCount(c.child(block, "limits"), "max_connections", "max_conn"),
		JetStream:      c.convertAccountJetStream(block),
	}
	if c.spec.JetStream == nil { // nats-server ignores the account's setting then
		account.JetStream = nil
	}

	for i, value := range block.list("exports") {
		export := c.open(fmt.Sprintf("%sexports[%d].", block.path, i), value)
		account.Exports = append(account.Exports, convertExport(export))
	}
	for i, value := range block.list("imports") {
		from := c.open(fmt.Sprintf("%simports[%d].", block.path, i), value)
		account.Imports = append(account.Imports, c.convertImport(from))
	}
	return account
}

func (c *conversion) convertAccountJetStream(account *section) *v1beta1.AccountJetStream {
	if account.flag("jetstream") || strings.HasPrefix(strings.ToLower(account.text("jetstream")), "enable") {
		return &v1beta1.AccountJetStream{}
	}

	limits := c.child(account, "jetstream")
	if !limits.exists() {
		return nil
	}

	size := func(names ...string) *resource.Quantity {
		if bytes, isSet := takeAs[int64](limits, names...); isSet && bytes >= 0 {
			return resource.NewQuantity(bytes, resource.BinarySI)
		}
		return nil
	}
	return &v1beta1.AccountJetStream{
		MaxMemoryStore: size("max_memory", "max_mem", "mem", "memory"),
		MaxFileStore:   size("max_store", "max_file", "max_disk", "store", "disk"),
		MaxStreams:     takeCount(limits, "max_streams", "streams"),
		MaxConsumers:   takeCount(limits, "max_consumers", "consumers"),
	}
}

// takeCount returns a limit, or 0 for none. It leaves a limit of 0 in the section, because the spec cannot express it.
func takeCount(block *section, names ...string) (count int32) {
	block.takeIf(func(value any) bool {
		limit, _ := value.(int64)
		count = int32(min(max(limit, 0), math.MaxInt32))
		return limit != 0
	}, names...)
	return count
}

// kindOf returns whether an export or import is a service or a stream, and the key that names its subject.
func kindOf(block *section) (v1beta1.ExportType, string) {
	if block.find("service") != "" {
		return v1beta1.ExportService, "service"
	}
	return v1beta1.ExportStream, "stream"
}

func convertExport(block *section) v1beta1.StaticExport {
	kind, key := kindOf(block)
	export := v1beta1.StaticExport{
		Type:      kind,
		Subject:   v1beta1.Subject(block.text(key)),
		Importers: lists.Unique(texts[v1beta1.AccountName](block, "accounts")),
	}

	switch response := strings.ToLower(block.text("response_type", "response")); {
	case response == "stream":
		export.ResponseType = "Stream"
	case slices.Contains([]string{"chunk", "chunked"}, response):
		export.ResponseType = "Chunked"
	}
	return export
}

func (c *conversion) convertImport(block *section) v1beta1.StaticImport {
	kind, key := kindOf(block)
	source := c.child(block, key)
	from := v1beta1.StaticImport{
		Type:         kind,
		Account:      v1beta1.AccountName(source.text("account")),
		Subject:      v1beta1.Subject(source.text("subject")),
		LocalSubject: v1beta1.Subject(block.text("to")),
	}

	block.takeDefault(false, "share")
	if prefix := block.text("prefix"); prefix != "" && kind == v1beta1.ExportStream {
		from.LocalSubject = v1beta1.Subject(strings.TrimSuffix(prefix, ".")+".") + from.Subject
	}
	return from
}

func (c *conversion) convertMappings(block *section) (mappings []natsv1beta1.SubjectMapping) {
	for _, source := range block.keys() {
		value := block.values[source]
		if differsByPod(value) {
			continue
		}

		delete(block.values, source)
		destinations, isList := value.([]any)
		if !isList {
			destinations = []any{value}
		}

		mapping := natsv1beta1.SubjectMapping{Source: source}
		for _, destination := range destinations {
			mapping.Destinations = append(mapping.Destinations, c.convertDestination(block.path+source, destination))
		}
		mappings = append(mappings, mapping)
	}
	return mappings
}

func (c *conversion) convertDestination(path string, value any) natsv1beta1.MappingDestination {
	if subject := textOf(value); subject != "" {
		return natsv1beta1.MappingDestination{Subject: subject}
	}

	block := c.open(path+".", value)
	destination := natsv1beta1.MappingDestination{
		Subject: block.text("destination", "dest"),
		Cluster: block.text("cluster"),
	}
	block.takeIf(func(value any) bool {
		weight, _ := strconv.ParseInt(strings.TrimSuffix(fmt.Sprint(plain(value)), "%"), 10, 32) // 0 is refused below
		destination.Weight = int32(weight)
		return weight > 0
	}, "weight")
	return destination
}
