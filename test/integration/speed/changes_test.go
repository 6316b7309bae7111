//go:build integration

package speed

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/onsi/gomega"
	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	watchtools "k8s.io/client-go/tools/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

type object = unstructured.Unstructured

// A change is what a user does to some resources, and the requests that a bare client sends to the server for that.
type change struct {
	objects []*object
	// server may be nil.
	server func() error
}

func changeOf(server func() error, objects ...*object) change {
	return change{objects: objects, server: server}
}

// times returns the changes for each index below count.
func times(count int, build func(i int) change) (changes []change) {
	for i := range count {
		changes = append(changes, build(i))
	}
	return changes
}

// An action is a user's request about one object.
type action struct {
	send func(ctx context.Context, c client.Client, o *object) error
	// isDone reports whether the controller has finished with the object. before is the object before the request.
	isDone func(before *object, event watch.Event) bool
}

var (
	creation = action{
		send:   func(ctx context.Context, c client.Client, o *object) error { return c.Create(ctx, o) },
		isDone: isReady,
	}
	deletion = action{
		send:   func(ctx context.Context, c client.Client, o *object) error { return c.Delete(ctx, o) },
		isDone: func(_ *object, event watch.Event) bool { return event.Type == watch.Deleted },
	}
)

// edit returns the action that applies a merge patch to the spec.
func edit(format string, args ...any) action {
	patch := client.RawPatch(types.MergePatchType, []byte(`{"spec":`+fmt.Sprintf(format, args...)+`}`))
	return action{
		send:   func(ctx context.Context, c client.Client, o *object) error { return c.Patch(ctx, o, patch) },
		isDone: isReady,
	}
}

// isReady reports whether the object is Ready in a later generation than the one that the user had before the action.
func isReady(before *object, event watch.Event) bool {
	conditions, _, _ := unstructured.NestedSlice(event.Object.(*object).Object, "status", "conditions")
	return slices.ContainsFunc(conditions, func(item any) bool {
		c := item.(map[string]any)
		generation, _ := c["observedGeneration"].(int64)
		isDistributing := c["reason"] == "Signed" && before.GetKind() == "NatsAccount"
		return c["type"] == "Ready" && c["status"] == "True" && generation > before.GetGeneration() && !isDistributing
	})
}

// step compares an action on the resources with a bare client that gets the same result.
func (l *lab) step(name string, do action, changes ...change) {
	l.Helper()
	secrets := l.secrets()
	l.compare(name, func() { l.perform(do, changes) }, func() func() { return l.prepareBare(do, changes, secrets) })
}

// setUp creates resources for both Holdfast and the bare client, without measuring that.
func (l *lab) setUp(changes ...change) {
	l.Helper()
	secrets := l.secrets()
	l.perform(creation, changes)
	l.prepareBare(creation, changes, secrets)()
}

// perform sends the user's requests, and waits until the controllers have finished with each object.
func (l *lab) perform(do action, changes []change) {
	l.Helper()
	pending := map[string]map[string]*object{} // by kind and name
	for _, c := range changes {
		for _, o := range c.objects {
			if pending[o.GetKind()] == nil {
				pending[o.GetKind()] = map[string]*object{}
			}
			pending[o.GetKind()][o.GetName()] = o.DeepCopy()
		}
	}

	ctx, cancel := context.WithTimeout(l.Context(), timeout)
	defer cancel()
	var watches errgroup.Group
	for kind, objects := range pending {
		events := l.watch(ctx, kind)
		watches.Go(func() error { return awaitAll(events, objects, do) })
	}

	l.concurrently(len(changes), func(i int) (err error) {
		for _, o := range changes[i].objects {
			err = errors.Join(err, do.send(ctx, l.Client, o))
		}
		return err
	})
	l.Must(watches.Wait())
}

func awaitAll(events watch.Interface, pending map[string]*object, do action) error {
	defer events.Stop()
	var latest any
	for event := range events.ResultChan() {
		o, isObject := event.Object.(*object)
		if !isObject || pending[o.GetName()] == nil {
			continue
		}
		if !do.isDone(pending[o.GetName()], event) {
			latest = o.Object["status"]
			continue
		}
		delete(pending, o.GetName())
		if len(pending) == 0 {
			return nil
		}
	}
	return fmt.Errorf("%d objects are not done; the latest status is %v", len(pending), latest)
}

func (l *lab) emptyList(kind string) *unstructured.UnstructuredList {
	return &unstructured.UnstructuredList{Object: l.Object(kind, "").Object}
}

// watch resumes by itself, because the API server ends a watch whose client falls behind.
func (l *lab) watch(ctx context.Context, kind string) watch.Interface {
	list := l.emptyList(kind)
	l.Must(l.Client.List(ctx, list, client.InNamespace(l.Namespace), client.Limit(1)))
	events, err := watchtools.NewRetryWatcherWithContext(ctx, list.GetResourceVersion(), &cache.ListWatch{
		WatchFuncWithContext: func(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
			return l.Client.Watch(ctx, list, &client.ListOptions{Namespace: l.Namespace, Raw: &options})
		},
	})
	l.Must(err)
	return events
}

// secrets returns the Secrets of the namespace by name.
func (l *lab) secrets() map[string]corev1.Secret {
	var list corev1.SecretList
	l.Must(l.Client.List(l.Context(), &list, client.InNamespace(l.Namespace)))
	byName := map[string]corev1.Secret{}
	for _, secret := range list.Items {
		byName[secret.Name] = secret
	}
	return byName
}

// prepareBare returns the bare client for an action that Holdfast has finished. In its own namespace, it sends the
// user's requests and the server's, and makes the writes that any controller must make: one for each finalizer that
// is added or removed, one for each status, and one for each Secret that has changed since before.
func (l *lab) prepareBare(do action, changes []change, before map[string]corev1.Secret) func() {
	results := map[string]*object{}
	listed := map[string]bool{}
	for _, c := range changes {
		for _, o := range c.objects {
			if !listed[o.GetKind()] {
				listed[o.GetKind()] = true
				l.collect(o.GetKind(), results)
			}
		}
	}

	var secrets []corev1.Secret
	for name, secret := range l.secrets() {
		if secret.ResourceVersion != before[name].ResourceVersion {
			secrets = append(secrets, secret)
		}
	}

	return func() {
		l.concurrently(len(changes)+len(secrets), func(i int) error {
			if i < len(changes) {
				return l.imitate(do, changes[i], results)
			}
			secret := secrets[i-len(changes)]
			return l.copySecret(secret, before[secret.Name].UID != "")
		})
	}
}

func (l *lab) collect(kind string, into map[string]*object) {
	list := l.emptyList(kind)
	l.Must(l.Client.List(l.Context(), list, client.InNamespace(l.Namespace)))
	for _, item := range list.Items {
		into[kind+"/"+item.GetName()] = &item
	}
}

// imitate performs one change in the bare client's namespace. results has Holdfast's objects that still exist.
func (l *lab) imitate(do action, c change, results map[string]*object) (err error) {
	ctx := l.Context()
	copies := make([]*object, len(c.objects))
	for i, o := range c.objects {
		copies[i] = l.In(l.bareNamespace).Object(o.GetKind(), o.GetName())
		copies[i].Object["spec"] = o.DeepCopy().Object["spec"]
		err = errors.Join(err, do.send(ctx, l.Client, copies[i]))
	}
	if c.server != nil {
		err = errors.Join(err, c.server())
	}

	for _, o := range copies {
		id := o.GetKind() + "/" + o.GetName()
		result, exists := results[id]
		if !exists {
			if _, hasFinalizer := l.finalized.Load(id); hasFinalizer {
				err = errors.Join(err, l.setFinalizers(o, "null"))
			}
			continue
		}
		if len(result.GetFinalizers()) > len(o.GetFinalizers()) {
			l.finalized.Store(id, true)
			err = errors.Join(err, l.setFinalizers(o, `["example.com/bare"]`))
		}
		o.Object["status"] = result.Object["status"]
		err = errors.Join(err, l.bareAPI.Status().Update(ctx, o))
	}
	return err
}

func (l *lab) setFinalizers(o *object, value string) error {
	patch := client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":`+value+`}}`))
	return l.bareAPI.Patch(l.Context(), o, patch)
}

// copySecret writes a Secret of Holdfast to the bare client's namespace. One that existed before may be from a step
// that the bare client did not take.
func (l *lab) copySecret(secret corev1.Secret, existed bool) error {
	next := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: l.bareNamespace, Name: secret.Name}, Data: secret.Data,
	}
	if existed {
		return client.IgnoreNotFound(l.bareAPI.Update(l.Context(), next))
	}
	return l.bareAPI.Create(l.Context(), next)
}

// awaitReady waits for a resource that no step creates.
func (l *lab) awaitReady(kind, name string) {
	l.Helper()
	l.Eventually(func() metav1.Condition { return l.Condition(kind, name, "Ready") }).
		Should(gomega.HaveField("Status", metav1.ConditionTrue), "%s %s", kind, name)
}
