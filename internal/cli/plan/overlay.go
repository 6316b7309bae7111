package plan

import (
	"cmp"
	"context"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// An overlay shows the preview of one object the other objects that the commit creates, and its grants. A cluster
// also sees the edits of what its servers are rendered from. The object itself stays as it is stored, because previews
// compare it with its manifest.
type overlay struct {
	client.Client
	commit commit
	self   client.Object
}

// Get implements client.Reader.
func (o overlay) Get(ctx context.Context, key client.ObjectKey, into client.Object, options ...client.GetOption) error {
	err := o.Client.Get(ctx, key, into, options...)
	if reflect.TypeOf(into) == reflect.TypeOf(o.self) && key == client.ObjectKeyFromObject(o.self) {
		return err
	}

	connection, isConnection := into.(*natsv1beta1.NatsConnection)
	if err == nil && isConnection && !o.rendersServers() { // the preview of a cluster does not dial its leaf remotes
		err = o.commit.checkUnedited(connection)
	}

	_, isNamespace := into.(*corev1.Namespace) // grants select it by its labels
	if err == nil && (isNamespace || isConnection || o.rendersServers()) {
		o.commit.edit(into)
	}

	isNew, err := o.commit.complete(key, into, err)
	if isNew && isConnection {
		return o.commit.checkMayDial(ctx, connection)
	}
	return err
}

// List implements client.Reader.
func (o overlay) List(ctx context.Context, into client.ObjectList, options ...client.ListOption) error {
	err := o.Client.List(ctx, into, options...)
	filter := (&client.ListOptions{}).ApplyOptions(options)
	if policies, isPolicies := into.(*networkingv1.NetworkPolicyList); isPolicies && filter.LabelSelector == nil {
		policies.Items = withPlanned(o.commit, filter.Namespace, policies.Items)
	}

	if nodes, isNodes := into.(*garagev1beta1.GarageNodeList); isNodes && o.rendersServers() {
		all := withPlanned(o.commit, filter.Namespace, nodes.Items)
		nodes.Items = lists.Filter(all, func(n garagev1beta1.GarageNode) bool {
			return filter.LabelSelector == nil || filter.LabelSelector.Matches(labels.Set(n.Labels))
		})
	}

	switch grants := into.(type) {
	case *natsv1beta1.NatsReferenceGrantList:
		grants.Items = withPlanned(o.commit, filter.Namespace, grants.Items)
	case *garagev1beta1.GarageReferenceGrantList:
		grants.Items = withPlanned(o.commit, filter.Namespace, grants.Items)
	}
	return err
}

// rendersServers reports whether the previewed object is a cluster or one of its members.
func (o overlay) rendersServers() bool {
	switch o.self.(type) {
	case *natscluster.NatsCluster, *v1beta2.GarageCluster, *garagev1beta1.GarageNode:
		return true
	}
	return false
}

// withPlanned returns the stored objects of a namespace, with those that the commit adds or replaces.
func withPlanned[T any, P interface {
	*T
	client.Object
}](c commit, namespace string, stored []T) []T {
	for _, object := range c.objects {
		if planned, isSameKind := object.(P); isSameKind && planned.GetNamespace() == namespace {
			isOld := func(old T) bool { return P(&old).GetName() == planned.GetName() }
			stored = append(slices.DeleteFunc(stored, isOld), *planned.DeepCopyObject().(P))
		}
	}
	slices.SortFunc(stored, func(a, b T) int { return cmp.Compare(P(&a).GetName(), P(&b).GetName()) })
	return stored
}
