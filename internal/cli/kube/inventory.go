package kube

import (
	"context"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// An Inventory has all objects of a kind in one namespace, or in all. Every call returns the same pointer for an
// object, which the caller must not change. It is safe for concurrent use.
type Inventory struct {
	unstructured.UnstructuredList
	byKey map[client.ObjectKey]*unstructured.Unstructured
	typed sync.Map // *unstructured.Unstructured to client.Object
}

// Inventory returns an inventory that covers the namespace, which is empty after an error. The session must be a
// snapshot. That answers its later reads of a Holdfast kind from the same list.
func (s *Session) Inventory(ctx context.Context, kind schema.GroupVersionKind, namespace string) (*Inventory, error) {
	return s.snapshot.inventory(ctx, kind, namespace)
}

// Raw returns an object, or nil.
func (i *Inventory) Raw(key client.ObjectKey) *unstructured.Unstructured { return i.byKey[key] }

// Typed returns one of the inventory's objects as its type in Scheme, or nil for nil.
func (i *Inventory) Typed(raw *unstructured.Unstructured) client.Object {
	if raw == nil {
		return nil
	}

	object, isKnown := i.typed.Load(raw)
	if !isKnown {
		decoded, _ := Scheme.New(raw.GroupVersionKind()) // callers use only the scheme's kinds
		_ = decode(raw, decoded)                         // validated by the API server
		object, _ = i.typed.LoadOrStore(raw, decoded)
	}
	return object.(client.Object)
}

// listed returns an inventory that was read already and covers the namespace, or nil.
func (s *snapshot) listed(kind schema.GroupVersionKind, namespace string) *Inventory {
	for _, scope := range []string{namespace, metav1.NamespaceAll} {
		stored, _ := s.answers.Load(query{kind: kind, namespace: scope})
		if a, exists := stored.(*answer); exists && a.isKnown.Load() && a.err == nil {
			return a.object.(*Inventory)
		}
	}
	return nil
}

// inventory returns an inventory that covers the namespace.
func (s *snapshot) inventory(ctx context.Context, kind schema.GroupVersionKind, namespace string) (*Inventory, error) {
	if all := s.listed(kind, namespace); all != nil {
		return all, nil
	}

	all, err := s.once(query{kind: kind, namespace: namespace}, func() (runtime.Object, error) {
		items, err := List(ctx, s.Client, kind, client.InNamespace(namespace))
		byKey := map[client.ObjectKey]*unstructured.Unstructured{}
		for i := range items {
			byKey[client.ObjectKeyFromObject(&items[i])] = &items[i]
		}
		return &Inventory{UnstructuredList: unstructured.UnstructuredList{Items: items}, byKey: byKey}, err
	})
	return all.(*Inventory), err
}
