// Package kube connects the kubectl plugin to the API server and, through it, to Pods.
package kube

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/kubernetes"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	_ "k8s.io/client-go/plugin/pkg/client/auth" // the auth providers of a kubeconfig, as in kubectl
	"k8s.io/client-go/rest"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupv1alpha1 "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// Lasting is the field manager of an annotation that must stay. Flux removes those that kubectl has set.
const Lasting = client.FieldOwner("flux-client-side-apply")

// Scheme has the built-in kinds and Holdfast's.
var Scheme = func() *runtime.Scheme {
	scheme := runtime.NewScheme()
	builder := runtime.NewSchemeBuilder(clientgoscheme.AddToScheme,
		garagev1beta1.AddToScheme, v1beta2.AddToScheme, backupv1alpha1.AddToScheme,
		natscluster.AddToScheme, natsjetstream.AddToScheme, natsauth.AddToScheme, natsv1beta1.AddToScheme)
	utilruntime.Must(builder.AddToScheme(scheme))
	return scheme
}()

// OwnsGroup reports whether the API group is one of Holdfast's.
func OwnsGroup(group string) bool {
	return group == v1beta2.GroupVersion.Group || group == backupv1alpha1.GroupVersion.Group ||
		strings.HasSuffix(group, natsv1beta1.GroupVersion.Group)
}

// Kinds returns the newest version of each Holdfast kind, sorted by name.
func Kinds() []schema.GroupVersionKind {
	var kinds []schema.GroupVersionKind
	for kind := range Scheme.AllKnownTypes() {
		if OwnsGroup(kind.Group) && Scheme.Recognizes(kind.GroupVersion().WithKind(kind.Kind+"List")) {
			kinds = append(kinds, kind)
		}
	}
	slices.SortFunc(kinds, func(a, b schema.GroupVersionKind) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(b.Version, a.Version))
	})
	return slices.CompactFunc(kinds, func(a, b schema.GroupVersionKind) bool { return a.Kind == b.Kind })
}

// List returns the objects of a kind.
func List(
	ctx context.Context, reader client.Reader, kind schema.GroupVersionKind, options ...client.ListOption,
) ([]unstructured.Unstructured, error) {
	var list unstructured.UnstructuredList
	list.SetGroupVersionKind(kind.GroupVersion().WithKind(kind.Kind + "List"))
	err := reader.List(ctx, &list, options...)
	if meta.IsNoMatchError(err) {
		err = &meta.NoKindMatchError{GroupKind: kind.GroupKind()} // the original does not always name the kind
	}
	return list.Items, err
}

// A Session has the clients of one command.
type Session struct {
	client.Client
	Config    *rest.Config
	Clientset kubernetes.Interface
	// Namespace is the selected namespace, or "" for all.
	Namespace string
	// HomeNamespace is that of the flag or the kubeconfig. It stands in for all namespaces if RBAC denies those.
	HomeNamespace string
	// OperatorNamespace limits the search for the operators' Deployments. It is "" for all.
	OperatorNamespace string
	// FallbackOwnerID is the owner ID to assume if the operators' Deployments cannot be read.
	FallbackOwnerID owner.ID

	tunnels *sync.Map // Pod UID to *tunnel
	guard   *guard    // nil unless the session is read-only
	// snapshot and garagePools are nil unless the session is a snapshot.
	snapshot *snapshot
	// garagePools maps a namespace to its *garageconnect.Pool.
	garagePools *sync.Map
}

// New returns a session. The caller must close it.
func New(config *rest.Config, namespace string) (*Session, error) {
	config = rest.CopyConfig(config)
	config.QPS = -1 // commands bound their concurrency, and the API server has its own flow control
	c, err := client.NewWithWatch(config, client.Options{Scheme: Scheme, FieldOwner: "kubectl-holdfast"})
	if err != nil {
		return nil, err
	}
	clientset, err := kubernetes.NewForConfig(config)
	return &Session{Client: c, Config: config, Clientset: clientset, Namespace: namespace, tunnels: &sync.Map{}}, err
}

// ListVisible lists all namespaces, or else the given one. The list stays empty if both requests fail.
func (s *Session) ListVisible(ctx context.Context, list client.ObjectList, namespace string) {
	if err := s.List(ctx, list); err != nil {
		_ = s.List(ctx, list, client.InNamespace(namespace))
	}
}

// A DryRun is a client that cannot change anything. It also remembers denied reads, which the controllers would report
// as a problem of the cluster.
type DryRun struct {
	client.Client
	denied, skipped atomic.Pointer[error]
}

// DryRun returns a new DryRun client that turns each write into a dry run.
func (s *Session) DryRun() *DryRun { return &DryRun{Client: client.NewDryRunClient(s.Client)} }

// Get implements client.Reader.
func (d *DryRun) Get(ctx context.Context, key client.ObjectKey, into client.Object, options ...client.GetOption) error {
	return d.record(ctx, d.Client.Get(ctx, key, into, options...))
}

// List implements client.Reader.
func (d *DryRun) List(ctx context.Context, into client.ObjectList, options ...client.ListOption) error {
	return d.record(ctx, d.Client.List(ctx, into, options...))
}

func (d *DryRun) record(ctx context.Context, err error) error {
	if !apierrors.IsForbidden(err) {
		return err
	}

	first := &d.denied
	if preview.IsOptional(ctx) {
		first = &d.skipped
	}
	first.CompareAndSwap(nil, &err)
	return err
}

// Skipped is like Denied, for the reads that a preview can do without.
func (d *DryRun) Skipped() error { return ptr.Deref(d.skipped.Load(), nil) }

// Denied returns the error of the first read that RBAC denied, or nil.
func (d *DryRun) Denied() error { return ptr.Deref(d.denied.Load(), nil) }
