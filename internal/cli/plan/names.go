package plan

import (
	"cmp"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	garagemanaged "github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/refs"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// A claim is something that only one resource can have, such as the name of a bucket in a GarageCluster.
type claim struct {
	noun, name string
	// server is the GarageCluster, NatsConnection, account or namespace within which the name is unique, if any.
	server client.ObjectKey
}

// claims has the first manifest that asks for each name. The servers cannot show a conflict between two new objects.
type claims map[claim]string

// claimsOf returns what a resource asks for.
func claimsOf(accepted client.Object) (wanted []claim) {
	namespace := client.ObjectKey{Namespace: accepted.GetNamespace()}
	switch typed := accepted.(type) {
	case *garagev1beta1.GarageBucket:
		cluster := garagemanaged.Locate(typed, typed.Spec.ClusterRef)
		wanted = []claim{
			{noun: "bucket", name: cmp.Or(typed.Spec.GlobalAlias, typed.Name), server: cluster},
			{noun: "bucket ID", name: typed.Spec.BucketID, server: cluster},
		}
		if exposure := typed.Spec.WebsiteExposure; exposure != nil {
			for _, host := range exposure.Hostnames {
				wanted = append(wanted, claim{noun: "hostname", name: host})
			}
		}
	case *garagev1beta1.GarageKey:
		wanted = []claim{{noun: "Secret", name: cmp.Or(typed.Spec.SecretTemplate.Name, typed.Name), server: namespace}}
	case *natsauth.NatsUser:
		wanted = []claim{
			{noun: "Secret", name: keys.CredentialsOf(typed).Name, server: namespace},
			{noun: "key", name: typed.Spec.PublicKey, server: refs.AccountTarget(typed, typed.Spec.AccountRef).ObjectKey},
		}
	case *natsjetstream.NatsStream, *natsjetstream.NatsKeyValue, *natsjetstream.NatsObjectStore:
		view := managed.View(typed)
		wanted = []claim{{noun: "stream", name: view.Spec.ServerName(), server: catalog.ConnectionKey(view)}}
	}
	return lists.Filter(wanted, func(c claim) bool { return c.name != "" })
}

// add blocks the object if an earlier manifest asks for the same name.
func (c claims) add(object *Object, accepted client.Object) {
	own := object.Kind + " " + object.Namespace + "/" + object.Name
	for _, wanted := range claimsOf(accepted) {
		if holder := c[wanted]; holder != "" && holder != own {
			object.Steps = slices.DeleteFunc(object.Steps, func(step preview.Step) bool {
				return slices.Contains([]preview.Action{preview.Create, preview.Adopt, preview.Blocked}, step.Action)
			})
			object.Steps.Note(preview.Blocked, holder+" also declares "+wanted.noun+" "+wanted.name+". Change one of them.")
		} else if !object.Steps.Has(preview.Blocked, preview.Rejected) { // otherwise it will not get the name
			c[wanted] = own
		}
	}
}
