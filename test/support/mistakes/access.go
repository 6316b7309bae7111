package mistakes

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"
)

// This file states, independently of the operators, who may do what under the manifests.

const (
	jwtCluster    = "NatsCluster/demo"
	staticCluster = "NatsCluster/static"
	garageCluster = "GarageCluster/garage"
	website       = "www.example.com"
)

func secretIn(namespace, name string) client.ObjectKey {
	return client.ObjectKey{Namespace: namespace, Name: name}
}

var (
	admin = &login{
		name: "admin", cluster: jwtCluster, secret: secretIn(Platform, "admin-creds"),
		endsWith: []string{"NatsUser/admin", "NatsAccount/orders"},
	}
	shop = &login{
		name: "shop", cluster: jwtCluster, secret: secretIn(Platform, "shop-creds"),
		endsWith: []string{"NatsUser/shop", "NatsAccount/orders"},
	}
	app = &login{
		name: "app", cluster: jwtCluster, secret: secretIn(Team, "app-creds"),
		endsWith: []string{"NatsUser/app", "NatsAccount/team", "NatsReferenceGrant/team"},
	}

	sales = &login{
		name: "sales", cluster: staticCluster, secret: secretIn(Platform, "logins"), passwordKey: "sales",
		endsWith: []string{"Secret/logins"},
	}
	auditor = &login{
		name: "auditor", cluster: staticCluster, secret: secretIn(Platform, "logins"), passwordKey: "auditor",
		endsWith: []string{"Secret/logins"},
	}
	guest = &login{
		name: "guest", cluster: staticCluster, secret: secretIn(Platform, "guest-login"), passwordKey: "password",
		endsWith: []string{"Secret/guest-login"},
	}

	writer = &login{
		name: "writer", cluster: garageCluster, secret: secretIn(Platform, "writer"),
		endsWith: []string{"GarageKey/writer"},
	}
	reader = &login{
		name: "reader", cluster: garageCluster, secret: secretIn(Platform, "reader"),
		endsWith: []string{"GarageKey/reader"},
	}
	uploader = &login{
		name: "uploader", cluster: garageCluster, secret: secretIn(Team, "uploader"),
		endsWith: []string{"GarageKey/uploader", "GarageReferenceGrant/team"},
	}
	visitor = &login{name: "a visitor", cluster: garageCluster, endsWith: []string{"GarageBucket/site"}}

	logins = []*login{admin, shop, app, sales, auditor, guest, writer, reader, uploader, visitor}
)

// A probe is one thing that a client can do under the manifests, or cannot.
type probe struct {
	login    *login
	action   action
	isDenied bool
	// decidedBy has patterns for the edits after which the new spec may say otherwise. See edit.String.
	decidedBy []string
}

// Patterns that several probes share. A client does not depend on the connections that the controllers use, or on a
// reference to a Secret that does not exist.
const (
	ordersAccount = `^NatsAccount/orders .*jetstream|^NatsAccount/orders spec.limits omit`
	ordersStream  = `^NatsStream/orders spec.subjects`
	salesAccount  = `^NatsCluster/static spec.staticAuth.accounts\[0\](.jetstream|.users|.name)?( |\.maxFileStore)`
	staticJS      = `^NatsCluster/static spec.jetstream`
	jwtJS         = `^NatsCluster/demo spec.jetstream`
	teamKey       = `^GarageKey/uploader spec|^GarageReferenceGrant/team spec`
)

// staticUser returns the pattern for the edits of one static user.
func staticUser(account, user int) string {
	return fmt.Sprintf(`^NatsCluster/static spec.staticAuth.accounts( omit|\[%d\](.users)? omit|\[%[1]d\].users\[%d\]`+
		`( |.name|.permissions|.passwordSecretRef\S* (swap|omit)))`, account, user)
}

var probes = []probe{
	{login: admin, action: publishes("orders.refunded"), decidedBy: []string{
		`^NatsUser/admin spec`, ordersAccount, ordersStream, jwtJS,
	}},
	{login: shop, action: publishes("orders.new"), decidedBy: []string{
		`^NatsUser/shop spec.(accountRef|permissions.publish.allow\[0\])`, ordersAccount, ordersStream, jwtJS,
	}},
	{login: shop, action: publishes("orders.refunded"), isDenied: true, decidedBy: []string{`^NatsUser/shop spec.perm`}},
	{login: app, action: publishes("events"), decidedBy: []string{
		`^NatsUser/app spec`, `^NatsReferenceGrant/team spec`, `^NatsAccount/team spec.limits`,
		`^NatsStream/events spec.subjects`, jwtJS,
	}},
	{login: app, action: publishes("orders.new"), isDenied: true},
	{login: &login{name: "anyone", cluster: jwtCluster}, action: connects, isDenied: true, decidedBy: []string{
		`^NatsCluster/demo spec.auth omit`,
	}},

	{login: sales, action: publishes("sales.closed"), decidedBy: []string{
		staticUser(0, 0), salesAccount, `^NatsStream/sales spec.subjects`, `^Secret/logins \S*(stringData|sales) `, staticJS,
	}},
	{login: auditor, action: connects, decidedBy: []string{staticUser(0, 1), `^Secret/logins \S*(stringData|auditor) `}},
	{login: auditor, action: publishes("sales.closed"), isDenied: true, decidedBy: []string{staticUser(0, 1)}},
	{login: guest, action: connects, decidedBy: []string{staticUser(1, 0), `^Secret/guest-login stringData`}},
	{login: guest, action: publishes("sales.opened"), isDenied: true},
	{login: &login{name: "anyone", cluster: staticCluster}, action: connects, isDenied: true, decidedBy: []string{
		`^NatsCluster/static spec.staticAuth(.accounts)? omit`,
	}},

	{login: writer, action: writes("data"), decidedBy: []string{`^GarageKey/writer spec.bucketPermissions( |\[0\])`}},
	{login: writer, action: reads(website), decidedBy: []string{
		`^GarageKey/writer spec.bucketPermissions( |\[1\])`, `^GarageBucket/site spec.globalAlias`,
	}},
	{login: reader, action: reads("data"), decidedBy: []string{
		`^GarageKey/reader spec.(bucketPermissions|importKey)`, `^Secret/reader-import stringData`,
	}},
	{login: reader, action: writes("data"), isDenied: true, decidedBy: []string{`^GarageKey/reader .*write mistype`}},
	{login: uploader, action: writes("uploads"), decidedBy: []string{teamKey}},
	{login: uploader, action: reads("data"), isDenied: true},
	{login: visitor, action: browses(website), decidedBy: []string{
		`^GarageBucket/site spec.(website|globalAlias)`,
	}},
	{login: visitor, action: browses("data"), isDenied: true},
}

// String describes what the probe tries.
func (p probe) String() string { return p.login.name + ": " + p.action.name }

func (p probe) isDecidedBy(e edit) bool {
	return len(p.decidedBy) > 0 && regexp.MustCompile(strings.Join(p.decidedBy, "|")).MatchString(e.String())
}

// try uses the credentials that the login's Secret has now. An application without them keeps its last ones.
func (p probe) try(ctx context.Context, in *Installation) error {
	s, err := in.open(ctx, p.login)
	if client.IgnoreNotFound(err) != nil {
		return err
	}
	if s.credentials.identity(p.login) == "" {
		s.credentials = in.issued[p.login.name]
	}
	return p.action.try(ctx, s)
}

// checkAccess returns an error that names every probe with another result than under the manifests.
func (in *Installation) checkAccess(ctx context.Context, which []probe) error {
	var problems []error
	for _, p := range which {
		err := p.try(ctx, in)
		if p.isDenied && err == nil {
			problems = append(problems, fmt.Errorf("\n  %s is allowed", p))
		}
		if !p.isDenied && err != nil {
			problems = append(problems, fmt.Errorf("\n  %s fails: %w", p, err))
		}
	}
	return errors.Join(problems...)
}

// tryEarlier returns nil if the login can still do anything with its credentials from before the mistake.
func (in *Installation) tryEarlier(ctx context.Context, l *login) error {
	earlier := session{Installation: in, login: l, credentials: in.issued[l.name]}
	if l.cluster != garageCluster {
		return connects.try(ctx, earlier)
	}
	first := slices.IndexFunc(probes, func(p probe) bool { return p.login == l })
	return probes[first].action.try(ctx, earlier)
}

func (l *login) isEndedBy(objects []string) bool {
	return slices.ContainsFunc(l.endsWith, func(id string) bool { return slices.Contains(objects, id) })
}

// checkEarlierCredentials returns an error if credentials were replaced although the mistake did not concern them, or
// if they were replaced and still work.
func (in *Installation) checkEarlierCredentials(ctx context.Context, touched []string) error {
	current, err := in.readAllCredentials(ctx)
	if err != nil {
		return err
	}

	for _, l := range logins {
		switch {
		case current[l.name].identity(l) == in.issued[l.name].identity(l):
		case !l.isEndedBy(touched):
			return fmt.Errorf("%s has new credentials, although the mistake did not revoke it", l.name)
		case in.tryEarlier(ctx, l) == nil:
			return fmt.Errorf("%s has new credentials, and its earlier ones still work", l.name)
		}
	}
	return nil
}
