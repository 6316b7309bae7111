package access

import (
	"context"
	"maps"
	"slices"
	"strings"

	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// anyone is the party that needs no credentials.
const anyone = "anyone"

// An Edit is a change of one resource.
type Edit struct {
	// Before is the stored resource, or nil if it is new. After is the edited one.
	Before, After client.Object
	// Stored and Planned read the other resources, before and after the change.
	Stored, Planned client.Reader
	// IsBlocked is true if the operator would not apply the edit.
	IsBlocked bool
	// IsAdopted is true if the resource starts to manage something that exists.
	IsAdopted bool
}

// Preview returns a Lose and a Gain step for each party whose access the specs declare differently. It needs no server.
func (e Edit) Preview(ctx context.Context) (steps preview.Steps) {
	before := e.declaredBy(ctx, e.Before, e.Stored)
	after := e.declaredBy(ctx, e.After, e.Planned)
	isOpen := after[anyone] != nil // removing authentication ends no access
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if e.IsBlocked && after[name] != nil { // a login keeps its account and its password while the edit waits
			after[name].login = before[name].login
		}
		if lost := before[name].beyond(after.including(name)); lost != "" && !isOpen {
			steps.Add(preview.Lose, "can no longer "+lost, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if gained := after[name].beyond(before.including(name)); gained != "" {
			steps.Add(preview.Gain, "can "+gained, name)
		}
	}
	return slices.Concat(steps, e.compareWebsites(), e.compareExpiries())
}

// declaredBy returns what one version of the resource declares. object may be nil.
func (e Edit) declaredBy(ctx context.Context, object client.Object, others client.Reader) parties {
	all := parties{}
	switch object := object.(type) {
	case *garagev1beta1.GarageBucket:
		all.addBucket(object)
		e.addKeysOfBucket(ctx, all, others)
	case *garagev1beta1.GarageKey:
		all.addKey(object)
		e.addBucketsOfKey(ctx, all, others)
	case *garagev1beta1.GarageReferenceGrant:
		all.addGarageGrant(object)
	case *natsv1beta1.NatsReferenceGrant:
		all.addNATSGrant(object)
	case *natscluster.NatsCluster:
		all.addCluster(object)
	case *natsauth.NatsUser:
		all.addUser(object)
	case *natsauth.NatsAccount:
		all.addAccount(object)
		e.addRoleBindings(all, object)
	case *natsauth.NatsSystemAccount:
		all.addSystemAccount(object)
	}
	return all
}

// versions returns the stored and the edited resource, as far as they exist and have the type.
func versions[T client.Object](e Edit) (found []T) {
	for _, object := range []client.Object{e.Before, e.After} {
		if typed, hasType := object.(T); hasType {
			found = append(found, typed)
		}
	}
	return found
}

// parties has the clients, accounts and namespaces to which a spec gives access, by the name that the user sees.
type parties map[string]*party

// get returns a party, which it adds if necessary.
func (all parties) get(name string) *party {
	if all[name] == nil {
		all[name] = &party{}
	}
	return all[name]
}

// including returns a party, which may be new, with the rights that every account has added to its own.
func (all parties) including(name string) party {
	own := ptr.Deref(all[name], party{})
	if public := all[everyAccount]; public != nil {
		own.rights = slices.Concat(own.rights, public.rights)
	}
	return own
}

// A party has what one spec allows it.
type party struct {
	rights []right
	// login describes how a NATS user logs in, and protocols has its connection types.
	login              string
	protocols          []string
	publish, subscribe filter
}

// A right is a verb and its object. The same verb with the wider object, if there is one, includes it.
type right struct{ verb, object, wider string }

func (p *party) allow(verb, object, wider string) {
	p.rights = append(p.rights, right{verb: verb, object: object, wider: wider})
}

func (p *party) has(wanted right) bool {
	return slices.ContainsFunc(p.rights, func(own right) bool {
		return own.verb == wanted.verb && (own.object == wanted.object || own.object == wanted.wider)
	})
}

// beyond describes what the party may do and the other may not, or returns "".
func (p *party) beyond(other party) string {
	var clauses []string
	add := func(verb, object string) {
		if object != "" {
			clauses = append(clauses, verb+" "+object)
		}
	}

	if len(other.protocols) == 0 { // the party is added or removed as a whole
		other.protocols = p.protocols
	}
	if p.login != other.login {
		add("log in", p.login)
	}
	protocols := lists.Filter(p.protocols, func(one string) bool { return !slices.Contains(other.protocols, one) })
	add("connect as", strings.Join(protocols, ", "))
	add("publish to", p.publish.beyond(other.publish))
	add("subscribe to", p.subscribe.beyond(other.subscribe))

	verbs := map[string][]string{}
	for _, own := range p.rights {
		if !other.has(own) && !slices.Contains(verbs[own.object], own.verb) {
			verbs[own.object] = append(verbs[own.object], own.verb)
		}
	}
	for _, object := range slices.Sorted(maps.Keys(verbs)) {
		add(strings.Join(verbs[object], " and "), object)
	}
	return strings.Join(clauses, "; ")
}
