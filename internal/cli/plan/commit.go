package plan

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
)

// A commit has the objects that are applied together, so that their references to each other can be resolved.
type commit struct {
	live client.Client
	// objects has the accepted objects of Holdfast's kinds as the API server would store them, and the built-in
	// objects that they can depend on.
	objects map[objectID]client.Object
	// unreadable has the Secrets whose values the manifests do not show, each with the data keys that they do show.
	unreadable map[client.ObjectKey][]string
	// taken has the names of the objects that are planned so far.
	taken claims
}

type objectID struct {
	kind reflect.Type
	client.ObjectKey
}

func newCommit(live client.Client) commit {
	return commit{
		live: live, objects: map[objectID]client.Object{}, unreadable: map[client.ObjectKey][]string{}, taken: claims{},
	}
}

func (c commit) add(object client.Object) {
	c.objects[objectID{kind: reflect.TypeOf(object), ObjectKey: client.ObjectKeyFromObject(object)}] = object
}

// addIfReferable adds a Secret, ConfigMap, NetworkPolicy, PVC or Namespace. namespace is the default.
func (c commit) addIfReferable(manifest *unstructured.Unstructured, namespace string) {
	namespace = cmp.Or(manifest.GetNamespace(), namespace)
	if name, dataKeys := unreadableSecretOf(manifest); name != "" {
		c.unreadable[client.ObjectKey{Namespace: namespace, Name: name}] = dataKeys
	}

	typed, err := toTyped(manifest)
	if err != nil || isEncrypted(manifest) {
		return
	}

	typed.SetNamespace(namespace)
	switch typed := typed.(type) {
	case *corev1.ConfigMap, *networkingv1.NetworkPolicy:
		c.add(typed)
	case *corev1.PersistentVolumeClaim:
		typed.Status.Phase = corev1.ClaimBound // a preview assumes that of the operator's new PVCs too
		c.add(typed)
	case *corev1.Namespace:
		typed.Namespace = ""
		typed.UID = "planned"                                // these tell a new namespace from an earlier one of its name
		typed.CreationTimestamp = metav1.Now().Rfc3339Copy() // in seconds, as the API server has it
		typed.Labels = merged(typed.Labels, map[string]string{corev1.LabelMetadataName: typed.Name})
		c.add(typed)
	case *corev1.Secret:
		if typed.Data == nil {
			typed.Data = map[string][]byte{}
		}
		for key, value := range typed.StringData {
			typed.Data[key] = []byte(value)
		}
		c.add(typed)
	}
}

// secrets returns the commit's Secrets in a namespace, by name.
func (c commit) secrets(namespace string) map[string]*corev1.Secret {
	found := map[string]*corev1.Secret{}
	for id, object := range c.objects {
		if secret, isSecret := object.(*corev1.Secret); isSecret && id.Namespace == namespace {
			found[id.Name] = secret
		}
	}
	return found
}

// get reads the live object or, if there is none, the one that the commit creates. isNew is true in that case.
func (c commit) get(ctx context.Context, key client.ObjectKey, into client.Object) (isNew bool, err error) {
	err = c.live.Get(ctx, key, into)
	return c.complete(key, into, err)
}

// complete is get after the live object was read with the given result.
func (c commit) complete(key client.ObjectKey, into client.Object, err error) (bool, error) {
	planned := c.find(key, into)
	if planned == nil || !apierrors.IsNotFound(err) {
		return false, err
	}

	overwrite(into, planned)
	return true, nil
}

// edit turns a stored object into what the commit makes of it. A Secret or a ConfigMap keeps its other keys,
// and a Namespace its other labels.
func (c commit) edit(stored client.Object) {
	switch planned := c.find(client.ObjectKeyFromObject(stored), stored).(type) {
	case *corev1.Secret:
		secret := stored.(*corev1.Secret)
		secret.Data = merged(secret.Data, planned.Data)
	case *corev1.ConfigMap:
		configMap := stored.(*corev1.ConfigMap)
		configMap.Data = merged(configMap.Data, planned.Data)
	case *corev1.Namespace:
		stored.SetLabels(merged(stored.GetLabels(), planned.Labels))
	case *natsv1beta1.NatsOperatorTrust, *natsv1beta1.NatsAccountTrust, *natsv1beta1.NatsConnection:
		overwrite(stored, planned)
	}
}

func merged[V any](stored, planned map[string]V) map[string]V {
	all := map[string]V{}
	maps.Copy(all, stored)
	maps.Copy(all, planned)
	return all
}

// overwrite makes into a copy of from, which has the same type.
func overwrite(into, from client.Object) {
	reflect.ValueOf(into).Elem().Set(reflect.ValueOf(from.DeepCopyObject()).Elem())
}

// find returns the commit's object of the same kind as like, or nil.
func (c commit) find(key client.ObjectKey, like client.Object) client.Object {
	return c.objects[objectID{kind: reflect.TypeOf(like), ObjectKey: key}]
}

// creates reports whether the commit has an object of the same kind as empty, and that does not exist yet.
func (c commit) creates(ctx context.Context, key client.ObjectKey, empty client.Object) bool {
	if c.find(key, empty) == nil {
		return false
	}
	isNew, _ := c.get(ctx, key, empty)
	return isNew
}

// HasStream implements the Commit of the JetStream controller.
func (c commit) HasStream(connection client.ObjectKey, name string) bool {
	return c.taken[claim{noun: "stream", name: name, server: connection}] != ""
}

// CreatesAccount implements the Commit of the JetStream controller.
func (c commit) CreatesAccount(ctx context.Context, key client.ObjectKey) bool {
	connection := &natsv1beta1.NatsConnection{}
	if len(c.objects) == 0 {
		return false
	}
	if _, err := c.get(ctx, key, connection); err != nil || c.checkUnedited(connection) != nil {
		return false
	}

	for _, cluster := range connect.ClustersAt(connect.Servers(connection)) {
		if c.creates(ctx, cluster, &natscluster.NatsCluster{}) {
			return true
		}
	}

	credentials := connection.Spec.Credentials.SecretKeyRef.Name
	for _, object := range c.objects {
		user, isUser := object.(*natsauth.NatsUser)
		if !isUser || credentials == "" || user.Namespace != key.Namespace || keys.CredentialsOf(user).Name != credentials {
			continue
		}

		ref := user.Spec.AccountRef
		account := client.ObjectKey{Namespace: ref.NamespaceFrom(user.Namespace), Name: ref.Name}
		planned := &natsauth.NatsAccount{}
		isNew := c.creates(ctx, account, planned)
		adoptsAccount := planned.Spec.Keys != nil || planned.Spec.PublicKey != ""
		return isNew && !adoptsAccount
	}
	return false
}

// checkMayDial returns an error if a new NatsConnection would send a stored Secret to anything but a NatsCluster of its
// namespace. A plan runs before its manifests are reviewed.
func (c commit) checkMayDial(ctx context.Context, connection *natsv1beta1.NatsConnection) error {
	isOwnCluster := func(cluster client.ObjectKey) bool {
		if cluster.Namespace != connection.Namespace {
			return false
		}
		err := c.live.Get(ctx, cluster, &natscluster.NatsCluster{})
		return err == nil
	}
	if lists.All(connect.ClustersAt(connect.Servers(connection)), isOwnCluster) {
		return nil
	}

	spec := connection.Spec
	for _, name := range []string{
		spec.Credentials.SecretKeyRef.Name, spec.NKey.SecretKeyRef.Name, spec.Password.SecretKeyRef.Name,
		spec.Token.SecretKeyRef.Name, spec.TLS.ClientCertificate.SecretRef.Name,
	} {
		if name == "" {
			continue
		}

		err := c.live.Get(ctx, client.ObjectKey{Namespace: connection.Namespace, Name: name}, &corev1.Secret{})
		if !apierrors.IsNotFound(err) {
			return fmt.Errorf("NatsConnection %s is new, and plan does not send Secret %s to servers outside its namespace",
				connection.Name, name)
		}
	}
	return nil
}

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
		o.commit.addPolicies(policies, filter.Namespace)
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
