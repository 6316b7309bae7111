// Package catalog reads the resources and servers of several teams for one command. It lists each kind once, so that
// the number of requests does not grow with the number of objects. It remembers what it could not read.
package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
)

// A Catalog is a client.Reader that caches whole lists. Of the list options, it supports only the namespace. It is not
// safe for concurrent use.
type Catalog struct {
	// Session is read-only.
	Session *kube.Session

	listings map[scope]*listing
	pool     *connect.Pool
	err      error
}

type scope struct {
	kind      schema.GroupVersionKind
	namespace string
}

type listing struct {
	objects     []runtime.Object
	byKey       map[client.ObjectKey]runtime.Object
	byNamespace map[string][]runtime.Object
	err         error
}

// New returns an empty catalog. The caller must close it.
func New(s *kube.Session) *Catalog {
	s = s.ReadOnly()
	return &Catalog{Session: s, listings: map[scope]*listing{}, pool: s.NATSConnections(s)}
}

// Close closes the connections to NATS.
func (c *Catalog) Close() { c.pool.Close() }

// Err returns the first failure to list a kind, other than a missing permission or CRD.
func (c *Catalog) Err() error { return c.err }

// listing returns the objects of all namespaces, or else those of the given one.
func (c *Catalog) listing(ctx context.Context, kind schema.GroupVersionKind, namespace string) *listing {
	all := c.fetch(ctx, scope{kind: kind})
	if apierrors.IsForbidden(all.err) {
		return c.fetch(ctx, scope{kind: kind, namespace: namespace})
	}
	return all
}

func (c *Catalog) fetch(ctx context.Context, of scope) *listing {
	if known := c.listings[of]; known != nil {
		return known
	}

	found := &listing{byKey: map[client.ObjectKey]runtime.Object{}, byNamespace: map[string][]runtime.Object{}}
	c.listings[of] = found
	list, _ := kube.Scheme.New(of.kind.GroupVersion().WithKind(of.kind.Kind + "List")) // every kind has one
	found.err = c.Session.List(ctx, list.(client.ObjectList), client.InNamespace(of.namespace))
	if meta.IsNoMatchError(found.err) {
		found.err = nil
	}
	if !apierrors.IsForbidden(found.err) {
		c.err = cmp.Or(c.err, found.err)
	}

	found.objects, _ = meta.ExtractList(list)
	for _, object := range found.objects {
		key := client.ObjectKeyFromObject(object.(client.Object))
		found.byKey[key] = object
		found.byNamespace[key.Namespace] = append(found.byNamespace[key.Namespace], object)
	}
	return found
}

func kindOf(object runtime.Object) schema.GroupVersionKind {
	kind, _ := apiutil.GVKForObject(object, kube.Scheme) // callers use only the scheme's types
	kind.Kind = strings.TrimSuffix(kind.Kind, "List")
	return kind
}

// Get implements client.Reader.
func (c *Catalog) Get(ctx context.Context, key client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	kind := kindOf(into)
	found := c.listing(ctx, kind, key.Namespace)
	if found.byKey[key] == nil {
		return cmp.Or[error](found.err,
			apierrors.NewNotFound(schema.GroupResource{Group: kind.Group, Resource: kind.Kind}, key.Name))
	}
	reflect.ValueOf(into).Elem().Set(reflect.ValueOf(found.byKey[key]).Elem())
	return nil
}

// List implements client.Reader.
func (c *Catalog) List(ctx context.Context, into client.ObjectList, options ...client.ListOption) error {
	namespace := new(client.ListOptions).ApplyOptions(options).Namespace
	found := c.listing(ctx, kindOf(into), namespace)
	objects := found.objects
	if namespace != metav1.NamespaceAll {
		objects = found.byNamespace[namespace]
	}
	return errors.Join(found.err, meta.SetList(into, objects))
}

// An Object is a pointer to a Kubernetes type.
type Object[T any] interface {
	*T
	client.Object
}

// All returns the objects of all namespaces. If RBAC denies that, it returns those of the session's namespace and the
// given ones, as far as RBAC allows.
func All[T any, P Object[T]](ctx context.Context, c *Catalog, namespaces ...string) []P {
	kind := kindOf(P(new(T)))
	var seen []*listing
	var objects []P
	for _, namespace := range append([]string{cmp.Or(c.Session.Namespace, c.Session.HomeNamespace)}, namespaces...) {
		if found := c.listing(ctx, kind, namespace); !slices.Contains(seen, found) {
			seen = append(seen, found)
			objects = append(objects, lists.Map(found.objects, func(object runtime.Object) P { return object.(P) })...)
		}
	}
	return objects
}

// Find returns an object, or nil if it is missing or cannot be read.
func Find[T any, P Object[T]](ctx context.Context, c *Catalog, namespace, name string) P {
	key := client.ObjectKey{Namespace: namespace, Name: name}
	object, _ := c.listing(ctx, kindOf(P(new(T))), namespace).byKey[key].(P)
	return object
}

// Sees reports whether All returns every object of a namespace, or of all namespaces if that is "".
func Sees[T any, P Object[T]](ctx context.Context, c *Catalog, namespace string) bool {
	kind := kindOf(P(new(T)))
	own := c.listings[scope{kind: kind, namespace: namespace}]
	return c.fetch(ctx, scope{kind: kind}).err == nil || (own != nil && own.err == nil)
}

// Denied returns the kinds that were needed, and that RBAC does not let the user list in all namespaces.
func (c *Catalog) Denied() []string {
	var kinds []string
	for of, found := range c.listings {
		if apierrors.IsForbidden(found.err) && kube.OwnsGroup(of.kind.Group) {
			kinds = append(kinds, of.kind.Kind)
		}
	}
	return lists.Unique(kinds)
}

// Explain returns a sentence that says why something could not be read.
func Explain(what string, err error) string {
	if kube.IsDenied(err) {
		return fmt.Sprintf("RBAC does not let you query %s.", what)
	}
	return fmt.Sprintf("Cannot query %s: %s.", what, strings.TrimSuffix(err.Error(), "."))
}
