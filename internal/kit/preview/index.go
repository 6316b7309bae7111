package preview

import (
	"context"
	"reflect"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// An Index stands in for the field index of a controller's cache, for a whole plan. It lists and indexes each kind
// once. It is safe for concurrent use.
type Index struct {
	// Values returns the entries of an object.
	Values func(client.Object) []string
	// NeedsAll, if set, reports whether a lookup must fail if the user may not list every namespace and the own one has
	// no match. Other lookups then return the matches in the own namespace.
	NeedsAll func(value string) bool

	mu     sync.Mutex
	tables map[tableKey]table
}

type tableKey struct {
	list      reflect.Type
	namespace string
}

type table struct {
	objects map[string][]runtime.Object
	err     error
}

// Over returns a client that answers the lists with a field selector from the index. Their items must not be modified.
// namespace is that of the previewed object.
func (i *Index) Over(c client.Client, namespace string) client.Client {
	return indexed{Client: c, index: i, namespace: namespace}
}

func (i *Index) load(ctx context.Context, reader client.Reader, like client.ObjectList, namespace string) table {
	i.mu.Lock()
	defer i.mu.Unlock()
	key := tableKey{list: reflect.TypeOf(like), namespace: namespace}
	if known, isKnown := i.tables[key]; isKnown {
		return known
	}

	list := reflect.New(key.list.Elem()).Interface().(client.ObjectList)
	loaded := table{objects: map[string][]runtime.Object{}}
	loaded.err = reader.List(ctx, list, client.InNamespace(namespace))
	items, _ := meta.ExtractList(list) // it is a typed list
	for _, item := range items {
		for _, value := range i.Values(item.(client.Object)) {
			loaded.objects[value] = append(loaded.objects[value], item)
		}
	}

	if i.tables == nil {
		i.tables = map[tableKey]table{}
	}
	i.tables[key] = loaded
	return loaded
}

type indexed struct {
	client.Client
	index     *Index
	namespace string
}

// List implements client.Reader.
func (c indexed) List(ctx context.Context, list client.ObjectList, options ...client.ListOption) error {
	selector := (&client.ListOptions{}).ApplyOptions(options).FieldSelector
	if selector == nil || selector.Empty() {
		return c.Client.List(ctx, list, options...)
	}

	value := selector.Requirements()[0].Value
	all := c.index.load(Optional(ctx), c.Client, list, "")
	found := all
	if apierrors.IsForbidden(all.err) {
		found = c.index.load(Optional(ctx), c.Client, list, c.namespace)
		if len(found.objects[value]) == 0 && c.index.NeedsAll != nil && c.index.NeedsAll(value) {
			return all.err
		}
	}
	if found.err != nil && !apierrors.IsForbidden(found.err) {
		return found.err
	}
	return meta.SetList(list, found.objects[value])
}
