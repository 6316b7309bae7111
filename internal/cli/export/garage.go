package export

import (
	"cmp"
	"context"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/bucket"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// unfinishedAliasPrefix starts the alias of a bucket that the operator has not finished creating.
const unfinishedAliasPrefix = "garage-rsv-"

var bucketKind = v1beta1.GroupVersion.WithKind(v1beta1.KindGarageBucket)

// Garage exports the buckets of a GarageCluster.
func (e *Exporter) Garage(ctx context.Context, name string) error {
	api, err := e.Session.GarageAdmin(ctx, client.ObjectKey{Namespace: e.Session.Namespace, Name: name})
	if err != nil {
		return err
	}

	e.ownerID = e.Session.OwnerID(ctx, garagecontroller.Owner, e.Session.Namespace)
	managers, err := e.listBucketManagers(ctx)
	all, listErr := api.ListBuckets(ctx)
	if err := cmp.Or(err, listErr); err != nil {
		return err
	}

	uses := countNames(all)
	for _, listed := range all {
		id := listed.ID
		switch manager := managers[id]; {
		case manager == nil:
			observed, err := api.GetBucket(ctx, id)
			if err := adminapi.IgnoreTooLarge(err); err != nil {
				return err
			}
			observed.Markers = listed.Markers
			if len(observed.GlobalAliases) == 0 && !observed.Website.Enabled { // a global alias would publish it
				observed.GlobalAliases = freeLocalAliases(listed, uses)
			}
			if err := e.addBucket(ctx, name, listed, observed); err != nil {
				return err
			}
		case manager.GetNamespace() != e.Session.Namespace:
			e.Skip("bucket "+aliasOf(manager), "a GarageBucket in namespace "+manager.GetNamespace()+" manages it")
		case e.All:
			e.addExisting(manager)
		default:
			e.Skip("bucket "+aliasOf(manager), alreadyManaged)
		}
	}
	return nil
}

// localAliases returns the names that keys have for a bucket. One that a client has created through S3 has no others.
func localAliases(bucket adminapi.Bucket) []string {
	return lists.Unique(lists.FlatMap(bucket.Keys, func(key adminapi.BucketKey) []string { return key.LocalAliases }))
}

// countNames returns how many buckets have each global or local alias.
func countNames(all []adminapi.Bucket) map[string]int {
	uses := map[string]int{}
	for _, listed := range all {
		for _, name := range lists.Unique(append(localAliases(listed), listed.GlobalAliases...)) {
			uses[name]++
		}
	}
	return uses
}

// freeLocalAliases returns the local aliases that can become global, because no other bucket has that name.
func freeLocalAliases(listed adminapi.Bucket, uses map[string]int) []string {
	return lists.Filter(localAliases(listed), func(name string) bool { return uses[name] == 1 })
}

// addBucket exports a bucket that no GarageBucket manages, or reports why it is skipped.
func (e *Exporter) addBucket(ctx context.Context, cluster string, listed, observed adminapi.Bucket) error {
	id := listed.ID
	marked := marker.OfBucket(observed)
	spec := bucket.SpecOf(observed)
	switch {
	case observed.ID == "":
		e.Skip("bucket "+id, "its settings are too large to read")
	case marked.Holder != "" && !marked.IsFrom(e.ownerID):
		e.Skip("bucket "+cmp.Or(spec.GlobalAlias, id), "an installation with another owner ID manages it")
	case spec.GlobalAlias == "" && observed.Website.Enabled:
		e.Skip("bucket "+id, "adopting it would add a global alias, which publishes its website")
	case spec.GlobalAlias == "" && len(localAliases(listed)) > 0:
		e.Skip("bucket "+id, "its local alias "+msgfmt.Names(localAliases(listed))+" also names another bucket; "+
			"adopt it with this ID as spec.bucketId, and a free spec.globalAlias")
	case spec.GlobalAlias == "":
		e.Skip("bucket "+id, "it has no name; adopt it with this ID as spec.bucketId")
	case strings.HasPrefix(spec.GlobalAlias, unfinishedAliasPrefix):
		e.Skip("bucket "+id, "the operator has not finished creating it")
	default:
		spec.ClusterRef.Name = cluster
		e.add(bucketKind, spec.GlobalAlias, spec)

		// Grants apply by name, so the check needs the name that add has chosen.
		last := len(e.Manifests) - 1
		name := client.ObjectKey{Namespace: e.Session.Namespace, Name: e.Manifests[last].Metadata["name"].(string)}
		grant, err := bucket.SharingGrant(ctx, e.Session, name)
		if grant != "" {
			e.Manifests = e.Manifests[:last]
			e.Skip("bucket "+spec.GlobalAlias, "GarageReferenceGrant "+grant+" would share it with other namespaces; "+
				"name the shared buckets in its spec.to")
		}
		return err
	}
	return nil
}

// listBucketManagers returns the GarageBuckets by the ID that they manage or wait to adopt. It also reserves their
// names, so that no manifest overwrites one.
func (e *Exporter) listBucketManagers(ctx context.Context) (map[string]*unstructured.Unstructured, error) {
	objects, err := kube.List(ctx, e.Session, bucketKind)
	if apierrors.IsForbidden(err) {
		objects, err = kube.List(ctx, e.Session, bucketKind, client.InNamespace(e.Session.Namespace))
	}

	managers := map[string]*unstructured.Unstructured{}
	e.taken = map[string]bool{}
	for i, object := range objects {
		if id := text(&object, "status", "bucketId"); id != "" {
			managers[id] = &objects[i]
		} else if id := text(&object, "spec", "bucketId"); managers[id] == nil {
			managers[id] = &objects[i]
		}
		if object.GetNamespace() == e.Session.Namespace {
			e.taken[bucketKind.Kind+"/"+object.GetName()] = true
		}
	}
	return managers, err
}

func aliasOf(manager *unstructured.Unstructured) string {
	return cmp.Or(text(manager, "spec", "globalAlias"), manager.GetName())
}

func text(object *unstructured.Unstructured, path ...string) string {
	value, _, _ := unstructured.NestedString(object.Object, path...)
	return value
}
