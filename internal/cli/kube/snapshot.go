package kube

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// getsBeforeList is how many objects of a Holdfast kind a snapshot reads by name in one namespace, before it lists the
// kind there. A small input thus never pays for a large namespace.
const getsBeforeList = 4

// Snapshot returns a read-only session that sends each read to the API server once, and repeats the answer from then
// on. It also keeps one connection pool for each Garage cluster. It is safe for concurrent use, and needs no Close.
func (s *Session) Snapshot() *Session {
	if s.snapshot != nil {
		return s
	}

	frozen := *s.ReadOnly()
	frozen.snapshot = &snapshot{Client: frozen.Client}
	frozen.Client = frozen.snapshot
	frozen.garagePools = &sync.Map{}
	return &frozen
}

// A snapshot is a client that remembers what it has read. Each caller gets its own copy.
type snapshot struct {
	client.Client
	answers sync.Map // query to *answer
	gets    sync.Map // query without a name to *atomic.Int64
}

// A query identifies a read.
type query struct {
	kind schema.GroupVersionKind
	// goType tells the typed, unstructured and metadata forms apart. It is nil for the source of all three.
	goType          reflect.Type
	namespace, name string
	// filter has the selectors and the page of a list.
	filter string
}

// An answer is the result of a query. Its mutex makes concurrent callers wait for one request.
type answer struct {
	mu      sync.Mutex
	isKnown atomic.Bool
	object  runtime.Object
	err     error
}

// once returns the shared result of read. It repeats a read that has failed for a reason that can pass.
func (s *snapshot) once(q query, read func() (runtime.Object, error)) (runtime.Object, error) {
	stored, _ := s.answers.LoadOrStore(q, &answer{})
	a := stored.(*answer)
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.isKnown.Load() {
		a.object, a.err = read()
		a.isKnown.Store(a.err == nil || apierrors.IsNotFound(a.err) || apierrors.IsForbidden(a.err) ||
			meta.IsNoMatchError(a.err))
	}
	return a.object, a.err
}

// Get implements client.Reader.
func (s *snapshot) Get(ctx context.Context, key client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	kind, err := s.GroupVersionKindFor(into)
	if err != nil {
		return err
	}

	q := query{kind: kind, goType: reflect.TypeOf(into), namespace: key.Namespace, name: key.Name}
	object, err := s.once(q, func() (runtime.Object, error) {
		found := emptyLike(into, kind).(client.Object)
		if !OwnsGroup(kind.Group) || key.Name == "" || key.Namespace == "" {
			return found, s.Client.Get(ctx, key, found)
		}

		item, err := s.getResource(ctx, kind, key)
		if err != nil {
			return nil, err
		}
		return found, decode(item, found)
	})
	if err == nil {
		reflect.ValueOf(into).Elem().Set(reflect.ValueOf(object.DeepCopyObject()).Elem())
	}
	return err
}

// getResource reads an object of a Holdfast kind: by name at first, and later from the list of its kind.
func (s *snapshot) getResource(
	ctx context.Context, kind schema.GroupVersionKind, key client.ObjectKey,
) (*unstructured.Unstructured, error) {
	item, err := s.once(query{kind: kind, namespace: key.Namespace, name: key.Name}, func() (runtime.Object, error) {
		gets, _ := s.gets.LoadOrStore(query{kind: kind, namespace: key.Namespace}, &atomic.Int64{})
		count := gets.(*atomic.Int64).Add(1)
		if count > getsBeforeList {
			_, _ = s.inventory(ctx, kind, key.Namespace) // a user who may not list can still be allowed to get
		}

		all := s.listed(kind, key.Namespace)
		if all == nil {
			found := &unstructured.Unstructured{}
			found.SetGroupVersionKind(kind)
			return found, s.Client.Get(ctx, key, found)
		}
		if found := all.byKey[key]; found != nil {
			return found, nil
		}
		resource, _ := meta.UnsafeGuessKindToResource(kind)
		return nil, apierrors.NewNotFound(resource.GroupResource(), key.Name)
	})
	if err != nil {
		return nil, err
	}
	return item.(*unstructured.Unstructured), nil
}

// List implements client.Reader. With client.UnsafeDisableDeepCopy, each caller gets its own slice of shallow copies,
// as from a controller's cache. It may sort or filter the slice, but must not change what the items point to.
func (s *snapshot) List(ctx context.Context, into client.ObjectList, options ...client.ListOption) error {
	listKind, err := s.GroupVersionKindFor(into)
	if err != nil {
		return err
	}

	o := (&client.ListOptions{}).ApplyOptions(options)
	raw := o.AsListOptions()
	q := query{kind: listKind, goType: reflect.TypeOf(into), namespace: o.Namespace}
	if raw.LabelSelector != "" || raw.FieldSelector != "" || raw.Limit != 0 {
		q.filter = fmt.Sprintf("%q %q %d %q", raw.LabelSelector, raw.FieldSelector, raw.Limit, raw.Continue)
	}

	list, err := s.once(q, func() (runtime.Object, error) {
		found := emptyLike(into, listKind).(client.ObjectList)
		if OwnsGroup(listKind.Group) && q.filter == "" {
			return found, s.listFromInventory(ctx, found, listKind, o.Namespace)
		}
		return found, s.Client.List(ctx, found, options...)
	})
	if err != nil {
		return err
	}

	if o.UnsafeDisableDeepCopy == nil || !*o.UnsafeDisableDeepCopy {
		list = list.DeepCopyObject()
	}
	reflect.ValueOf(into).Elem().Set(reflect.ValueOf(list).Elem())
	items, err := meta.ExtractList(list)
	if err != nil {
		return err
	}
	return meta.SetList(into, items)
}

func (s *snapshot) listFromInventory(
	ctx context.Context, into client.ObjectList, listKind schema.GroupVersionKind, namespace string,
) error {
	kind := listKind.GroupVersion().WithKind(strings.TrimSuffix(listKind.Kind, "List"))
	all, err := s.inventory(ctx, kind, namespace)
	if err != nil {
		return err
	}

	selected := &unstructured.UnstructuredList{}
	selected.SetGroupVersionKind(listKind)
	for _, item := range all.Items {
		if namespace == metav1.NamespaceAll || item.GetNamespace() == namespace {
			selected.Items = append(selected.Items, item)
		}
	}
	return decode(selected, into)
}

// decode fills an object of any form. An unstructured one then shares its content with from.
func decode(from runtime.Unstructured, into runtime.Object) error {
	if raw, isRaw := into.(runtime.Unstructured); isRaw {
		raw.SetUnstructuredContent(from.UnstructuredContent())
		return nil
	}
	return runtime.DefaultUnstructuredConverter.FromUnstructured(from.UnstructuredContent(), into)
}

// emptyLike returns a new object of the same Go type and kind.
func emptyLike(object runtime.Object, kind schema.GroupVersionKind) runtime.Object {
	empty := reflect.New(reflect.TypeOf(object).Elem()).Interface().(runtime.Object)
	empty.GetObjectKind().SetGroupVersionKind(kind)
	return empty
}
