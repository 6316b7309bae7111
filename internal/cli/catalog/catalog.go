// Package catalog reads the resources and servers of several teams for one command. It lists each kind once, so that
// the number of requests does not grow with the number of objects. It remembers what it could not read.
package catalog

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
)

// A Catalog is a client.Reader that reads each kind as a whole list. It is not safe for concurrent use.
type Catalog struct {
	// Session is read-only. Unlike the catalog, it reads an object without listing its whole kind.
	Session *kube.Session

	snapshot *kube.Session
	// results has the error of each list, or nil.
	results map[scope]error
	pool    *connect.Pool
	err     error
}

type scope struct {
	kind      schema.GroupVersionKind
	namespace string
}

// New returns an empty catalog. The caller must close it.
func New(s *kube.Session) *Catalog {
	s = s.ReadOnly()
	return &Catalog{Session: s, snapshot: s.Snapshot(), results: map[scope]error{}, pool: s.NATSConnections(s)}
}

// Close closes the connections to NATS.
func (c *Catalog) Close() { c.pool.Close() }

// Err returns the first failure to list a kind, other than a missing permission or CRD.
func (c *Catalog) Err() error { return c.err }

// listing returns the objects of all namespaces, or else those of the given one.
func (c *Catalog) listing(
	ctx context.Context, kind schema.GroupVersionKind, namespace string,
) (*kube.Inventory, error) {
	all, err := c.fetch(ctx, scope{kind: kind})
	if apierrors.IsForbidden(err) {
		return c.fetch(ctx, scope{kind: kind, namespace: namespace})
	}
	return all, err
}

// fetch lists a scope, unless that has failed before. A missing CRD is no error.
func (c *Catalog) fetch(ctx context.Context, of scope) (*kube.Inventory, error) {
	if err := c.results[of]; err != nil {
		return &kube.Inventory{}, err
	}

	all, err := c.snapshot.Inventory(ctx, of.kind, of.namespace)
	if meta.IsNoMatchError(err) {
		err = nil
	}
	if !apierrors.IsForbidden(err) {
		c.err = cmp.Or(c.err, err)
	}
	c.results[of] = err
	return all, err
}

func kindOf(object runtime.Object) schema.GroupVersionKind {
	kind, _ := apiutil.GVKForObject(object, kube.Scheme) // callers use only the scheme's types
	kind.Kind = strings.TrimSuffix(kind.Kind, "List")
	return kind
}

// Get implements client.Reader.
func (c *Catalog) Get(ctx context.Context, key client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	kind := kindOf(into)
	all, err := c.listing(ctx, kind, key.Namespace)
	found := all.Typed(all.Raw(key))
	if found == nil {
		return cmp.Or[error](err,
			apierrors.NewNotFound(schema.GroupResource{Group: kind.Group, Resource: kind.Kind}, key.Name))
	}
	reflect.ValueOf(into).Elem().Set(reflect.ValueOf(found).Elem())
	return nil
}

// List implements client.Reader.
func (c *Catalog) List(ctx context.Context, into client.ObjectList, options ...client.ListOption) error {
	_, err := c.listing(ctx, kindOf(into), new(client.ListOptions).ApplyOptions(options).Namespace)
	if err == nil {
		err = c.snapshot.List(ctx, into, append(options, client.UnsafeDisableDeepCopy)...)
	}
	if meta.IsNoMatchError(err) {
		return nil
	}
	return err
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
	var seen []*kube.Inventory
	var objects []P
	for _, namespace := range append([]string{cmp.Or(c.Session.Namespace, c.Session.HomeNamespace)}, namespaces...) {
		all, _ := c.listing(ctx, kind, namespace) // Err and Denied report it
		if slices.Contains(seen, all) {
			continue
		}

		seen = append(seen, all)
		for i := range all.Items {
			objects = append(objects, all.Typed(&all.Items[i]).(P))
		}
	}
	return objects
}

// Find returns an object, or nil if it is missing or cannot be read.
func Find[T any, P Object[T]](ctx context.Context, c *Catalog, namespace, name string) P {
	all, _ := c.listing(ctx, kindOf(P(new(T))), namespace)
	object, _ := all.Typed(all.Raw(client.ObjectKey{Namespace: namespace, Name: name})).(P)
	return object
}

// Sees reports whether All returns every object of a namespace, or of all namespaces if that is "".
func Sees[T any, P Object[T]](ctx context.Context, c *Catalog, namespace string) bool {
	kind := kindOf(P(new(T)))
	ownErr, hasOwn := c.results[scope{kind: kind, namespace: namespace}]
	_, err := c.fetch(ctx, scope{kind: kind})
	return err == nil || (hasOwn && ownErr == nil)
}

// Denied returns the kinds that were needed, and that RBAC does not let the user list in all namespaces.
func (c *Catalog) Denied() []string {
	var kinds []string
	for of, err := range c.results {
		if apierrors.IsForbidden(err) && kube.OwnsGroup(of.kind.Group) {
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
