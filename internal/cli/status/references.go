package status

import (
	"cmp"
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
)

// serves reports whether objects of the API group can use this kind of cluster.
func (c *Cluster) serves(group string) bool {
	switch cluster := c.Object.(type) {
	case *v1beta2.GarageCluster:
		return group == v1beta2.GroupVersion.Group
	case *natscluster.NatsCluster:
		if group == natsauth.GroupVersion.Group {
			return cluster.Spec.Auth != nil
		}
		return group == natsv1beta1.GroupVersion.Group || group == natsjetstream.GroupVersion.Group
	}
	return false
}

// A target is an object that a spec refers to.
type target struct {
	kind schema.GroupVersionKind
	client.ObjectKey
}

// parents are the fields that lead from an object towards its cluster. They form no cycle.
var parents = []struct {
	field string
	kind  schema.GroupVersionKind
}{
	{field: "clusterRef", kind: v1beta2.GroupVersion.WithKind(v1beta2.KindGarageCluster)},
	{field: "connectionRef", kind: natsv1beta1.GroupVersion.WithKind(natsv1beta1.KindNatsConnection)},
	{field: "streamRef", kind: natsjetstream.GroupVersion.WithKind(natsjetstream.KindNatsStream)},
	{field: "accountRef", kind: natsauth.GroupVersion.WithKind(natsauth.KindNatsAccount)},
	{field: "operatorRef", kind: natsauth.GroupVersion.WithKind(natsauth.KindNatsOperator)},
}

// references follows the references between objects. It lists each kind once per namespace.
type references struct {
	snapshot *kube.Session
	// failed has the kinds that could not be listed in a namespace. The snapshot would try again for each object.
	failed map[target]bool
}

func newReferences(s *kube.Session) *references {
	return &references{snapshot: s.Snapshot(), failed: map[target]bool{}}
}

// get returns nil if the object is missing or cannot be read.
func (r *references) get(ctx context.Context, t target) *unstructured.Unstructured {
	scope := target{kind: t.kind, ObjectKey: client.ObjectKey{Namespace: t.Namespace}}
	if r.failed[scope] {
		return nil
	}

	all, err := r.snapshot.Inventory(ctx, t.kind, t.Namespace)
	r.failed[scope] = err != nil
	return all.Raw(t.ObjectKey)
}

// root returns the GarageCluster, NatsConnection or NatsOperator of an object, or the last one known on the way.
func (r *references) root(ctx context.Context, object *unstructured.Unstructured) target {
	for _, parent := range parents {
		ref, _, _ := unstructured.NestedStringMap(object.Object, "spec", parent.field)
		if ref["name"] == "" {
			continue
		}

		next := target{
			kind:      parent.kind.GroupVersion().WithKind(cmp.Or(ref["kind"], parent.kind.Kind)),
			ObjectKey: client.ObjectKey{Namespace: cmp.Or(ref["namespace"], object.GetNamespace()), Name: ref["name"]},
		}
		if found := r.get(ctx, next); found != nil {
			return r.root(ctx, found)
		}
		return next
	}
	return target{kind: object.GroupVersionKind(), ObjectKey: client.ObjectKeyFromObject(object)}
}

// leadsTo reports whether root is the cluster, a connection to its Services, or the NATS operator that it trusts.
func (r *references) leadsTo(ctx context.Context, root target, c *Cluster) bool {
	cluster, isNATS := c.Object.(*natscluster.NatsCluster)
	switch {
	case !isNATS:
		if root.kind.Kind != c.Kind || root.Namespace != c.Namespace {
			return false
		}
		return slices.Contains(r.connectToChain(ctx, root), c.Name)
	case root.kind.Kind == natsv1beta1.KindNatsConnection:
		return connectsTo(r.get(ctx, root), c)
	case cluster.Spec.Auth == nil:
		return false
	}

	trust := r.get(ctx, target{
		kind:      natsv1beta1.GroupVersion.WithKind(natsv1beta1.KindNatsOperatorTrust),
		ObjectKey: cluster.Spec.Auth.TrustRef.KeyFrom(c.Namespace),
	})
	if trust == nil {
		return false
	}
	return r.root(ctx, trust) == root
}

// connectToChain returns the name of a GarageCluster, and those that it reaches through connectTo.
func (r *references) connectToChain(ctx context.Context, t target) (names []string) {
	t.kind = v1beta2.GroupVersion.WithKind(v1beta2.KindGarageCluster)
	for t.Name != "" && !slices.Contains(names, t.Name) {
		names = append(names, t.Name)
		if handle := r.get(ctx, t); handle != nil {
			t.Name, _, _ = unstructured.NestedString(handle.Object, "spec", "connectTo", "clusterRef", "name")
		}
	}
	return names
}

// Dependents returns the objects of a kind, in all namespaces, whose references lead to the cluster.
func (c *Cluster) Dependents(
	ctx context.Context, s *kube.Session, kind schema.GroupVersionKind,
) ([]unstructured.Unstructured, error) {
	all := newReferences(s)
	objects, err := kube.List(ctx, s, kind)
	return slices.DeleteFunc(objects, func(object unstructured.Unstructured) bool {
		return !all.leadsTo(ctx, all.root(ctx, &object), c)
	}), err
}

// connectsTo reports whether a NatsConnection names one of the cluster's Services.
func connectsTo(connection *unstructured.Unstructured, c *Cluster) bool {
	if connection == nil {
		return false
	}

	typed := &natsv1beta1.NatsConnection{}
	err := runtime.DefaultUnstructuredConverter.FromUnstructured(connection.Object, typed)
	return err == nil && slices.Contains(connect.ClustersAt(connect.Servers(typed)), client.ObjectKeyFromObject(c.Object))
}
