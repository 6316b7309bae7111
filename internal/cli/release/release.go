// Package release hands a JetStream object back to the application that declares it.
//
// nats-server compares the metadata when a client creates an object that exists, so the server can keep no trace of the
// release. It is recorded on the NatsConnection instead, where it also stops a resource that GitOps creates again.
//
// The record comes before the removal of the marker, and the controller confirms it in between. An interrupted command
// therefore leaves an object that no resource changes or deletes, and can be repeated.
package release

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/operate"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/managed"
)

const (
	// confirmTime is how long the controller gets to confirm a release. One that is down reads the record when it starts.
	confirmTime  = 30 * time.Second
	pollInterval = 250 * time.Millisecond
)

// A Releaser releases objects, and prints the result for each.
type Releaser struct {
	Session *kube.Session
	Printer *view.Printer
}

// A Target is a server object, and the NatsConnection through which it is reached.
type Target struct {
	Connection client.ObjectKey
	Path       managed.Path
	// resource is the one that the user named, or nil.
	resource client.Object
}

// TargetOf returns the server object of a resource. kind is in lower case.
func (r Releaser) TargetOf(ctx context.Context, kind, name string) (Target, error) {
	found, exists := findKind(kind)
	if !exists {
		return Target{}, errors.New("specify a natsstream, natsconsumer, natskeyvalue or natsobjectstore as KIND/NAME, " +
			"or natsconnection/NAME and the names on the server")
	}

	object := found.NewObject()
	err := r.Session.Get(ctx, client.ObjectKey{Namespace: r.Session.Namespace, Name: name}, object)
	if apierrors.IsNotFound(err) {
		return Target{}, fmt.Errorf("%w; without a resource, specify natsconnection/NAME and the name on the server", err)
	}
	if err != nil {
		return Target{}, err
	}
	return r.resolve(ctx, object)
}

func findKind(name string) (managed.Kind, bool) {
	return lists.Lookup(managed.Kinds, func(k managed.Kind) bool { return strings.EqualFold(k.Name, name) })
}

// resolve follows the references of a resource.
func (r Releaser) resolve(ctx context.Context, object client.Object) (Target, error) {
	resource := managed.View(object)
	parent := resource.Stream
	connection := keyOf(resource.ConnectionRef, object)
	if resource.StreamRef.Name != "" {
		stream := &v1beta1.NatsStream{}
		if err := r.Session.Get(ctx, keyOf(resource.StreamRef, object), stream); err != nil {
			return Target{}, err
		}

		parent = managed.View(stream).Spec.Name
		if connection.Name == "" {
			connection = keyOf(stream.Spec.ConnectionRef, stream)
		}
	}
	return Target{Connection: connection, Path: managed.PathOf(parent, resource.Spec.ServerName()), resource: object}, nil
}

func keyOf(ref natsv1beta1.ObjectReference, from client.Object) client.ObjectKey {
	return client.ObjectKey{Namespace: ref.NamespaceFrom(from.GetNamespace()), Name: ref.Name}
}

// Cancel lets resources manage the object again.
func (r Releaser) Cancel(ctx context.Context, target Target) error {
	connection := &natsv1beta1.NatsConnection{}
	if err := r.Session.Get(ctx, target.Connection, connection); err != nil {
		return err
	}
	if !managed.IsReleased(connection, target.Path) {
		return fmt.Errorf("%w: NatsConnection %s does not list %s as released", operate.ErrRefused, target.Connection,
			target.Path)
	}

	const released = false
	if err := r.record(ctx, target, released); err != nil {
		return err
	}

	r.Printer.Heading(title(target.Path))
	r.Printer.Field(view.Green, "Done", "A resource can manage it again, and then adds its marker.")
	return nil
}

// Release stops every resource from managing the object, and removes its marker.
func (r Releaser) Release(ctx context.Context, target Target) error {
	parent, name := target.Path.Split()
	for _, part := range []string{name, cmp.Or(parent, name)} {
		if err := (config.Spec{Name: part}).CheckName(); err != nil {
			return err
		}
	}

	connection := &natsv1beta1.NatsConnection{}
	if err := r.Session.Get(ctx, target.Connection, connection); err != nil {
		return err
	}

	pool := r.Session.NATSConnections(r.Session)
	defer pool.Close()
	conn, err := pool.Get(ctx, connection)
	if err != nil {
		return err
	}

	api := jsapi.Client{Transport: jsapi.Over(conn).InDomain(connection.Spec.JetStreamDomain), Stream: parent}
	before, err := readIfHarmless(ctx, api, name)
	if err != nil {
		return err
	}
	if before == nil && target.resource == nil {
		return fmt.Errorf("%s does not exist; the stream of a bucket is named KV_BUCKET or OBJ_BUCKET", target.Path)
	}

	owners, err := r.withOwner(ctx, target, before)
	if err != nil {
		return err
	}

	r.Printer.Heading(title(target.Path))
	for _, one := range owners {
		if err := r.stopManaging(ctx, one); err != nil {
			return err
		}
	}
	if err := unmark(ctx, api, name); err != nil {
		return fmt.Errorf("%s is no longer managed, but still has its marker; repeat the command: %w", target.Path, err)
	}

	r.Printer.Field(view.Green, "Released", "It has no marker, and keeps its data and its other settings.")
	r.printNextSteps(ctx, api, owners, before)
	return nil
}

func title(path managed.Path) string {
	if parent, _ := path.Split(); parent != "" {
		return "Consumer " + string(path)
	}
	return "Stream " + string(path)
}

// readIfHarmless returns the object, or nil if it does not exist. It fails if removing the marker could discard
// something, because an update sends the whole configuration.
func readIfHarmless(ctx context.Context, api jsapi.Client, name string) (*jsapi.Info, error) {
	info, err := api.Get(ctx, name)
	if err != nil || info == nil || !info.Config.IsMarked() {
		return info, err
	}
	if !info.IsAuthoritative() {
		return nil, fmt.Errorf("%s has no leader, so its configuration may be outdated; try again later", name)
	}
	if api.Stream == "" {
		return info, nil // a stream's own limits already apply
	}

	stream, err := api.Parent(ctx)
	if err != nil {
		return nil, err
	}
	if effect := discard.ConsumerUpdate(info, stream, info.Config.Unmarked()); len(effect.Loss) > 0 {
		return nil, fmt.Errorf("%w: any update gives %s the inactiveThreshold in its stream's consumerLimits, which can "+
			"discard %s; remove that limit first", operate.ErrRefused, name, effect.Loss)
	}
	return info, nil
}

// withOwner returns the target, followed by that of the resource in the marker if the user has not named it. That
// resource can use another NatsConnection to the same account.
func (r Releaser) withOwner(ctx context.Context, target Target, info *jsapi.Info) ([]Target, error) {
	targets := []Target{target}
	if info == nil {
		return targets, nil
	}

	identity, _ := owner.Parse(info.Config.Owner().Identity)
	kind, isValid := findKind(identity.Kind)
	if !isValid {
		return targets, nil
	}

	object := kind.NewObject()
	if err := r.Session.Get(
		ctx,
		client.ObjectKey{Namespace: identity.Namespace, Name: identity.Name},
		object,
	); err != nil {
		return targets, client.IgnoreNotFound(err)
	}

	// Any client can write a marker, and a resource of the same name can be for another object by now.
	isNamed := target.resource != nil && target.resource.GetUID() == object.GetUID()
	if isNamed || managed.View(object).Status.Ownership.UID != info.Config.Owner().UID {
		return targets, nil
	}

	owned, err := r.resolve(ctx, object)
	if err != nil || owned.Path != target.Path {
		return targets, client.IgnoreNotFound(err)
	}
	return append(targets, owned), nil
}

// stopManaging records the release, and waits until the resource has no update in flight that would restore the marker.
func (r Releaser) stopManaging(ctx context.Context, target Target) error {
	const released = true
	if err := r.record(ctx, target, released); err != nil {
		return err
	}
	if target.resource == nil {
		return nil
	}

	const immediate = true
	err := wait.PollUntilContextTimeout(ctx, pollInterval, confirmTime, immediate, func(context.Context) (bool, error) {
		return r.hasStopped(ctx, target.resource)
	})
	if wait.Interrupted(err) && ctx.Err() == nil {
		r.Printer.Field(view.Yellow, "Warning", "The controller has not confirmed the release. If it is running, repeat "+
			"the command once "+describe(target.resource)+" reports Released.")
		return nil
	}
	return err
}

// hasStopped reports whether the controller no longer sends requests for the resource.
func (r Releaser) hasStopped(ctx context.Context, object client.Object) (bool, error) {
	live := object.DeepCopyObject().(client.Object)
	*managed.View(live).Status = v1beta1.ResourceStatus{} // decoding would merge the two
	if err := r.Session.Get(ctx, client.ObjectKeyFromObject(object), live); err != nil {
		return apierrors.IsNotFound(err), client.IgnoreNotFound(err)
	}

	resource := managed.View(live)
	return resource.Ready().Reason == v1beta1.ReasonReleased || resource.Has(v1beta1.ConditionTerminal), nil
}

// record adds the target to the annotation of its NatsConnection, or removes it.
func (r Releaser) record(ctx context.Context, target Target, released bool) error {
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		connection := &natsv1beta1.NatsConnection{}
		if err := r.Session.Get(ctx, target.Connection, connection); err != nil {
			return err
		}

		paths := lists.Filter(managed.Released(connection), func(path managed.Path) bool { return path != target.Path })
		if released {
			paths = append(paths, target.Path)
		}
		slices.Sort(paths)
		value := strings.Join(lists.Map(paths, func(path managed.Path) string { return string(path) }), " ")

		return apply.Edit(ctx, r.Session, connection, func(next *natsv1beta1.NatsConnection) {
			metav1.SetMetaDataAnnotation(&next.ObjectMeta, v1beta1.AnnotationReleased, value)
			if value == "" {
				delete(next.Annotations, v1beta1.AnnotationReleased)
			}
		}, kube.Lasting)
	})
}

// unmark reads the object again, because the controller may have changed it until it confirmed the release.
func unmark(ctx context.Context, api jsapi.Client, name string) error {
	info, err := readIfHarmless(ctx, api, name)
	if err != nil || info == nil || !info.Config.IsMarked() {
		return err
	}

	_, err = api.Update(ctx, name, info.Config.Unmarked())
	return err
}

// printNextSteps names the resources to delete, and what the release has not covered. before may be nil.
func (r Releaser) printNextSteps(ctx context.Context, api jsapi.Client, targets []Target, before *jsapi.Info) {
	for _, target := range targets {
		if target.resource != nil {
			r.Printer.Field(view.Plain, "Next", "Remove "+describe(target.resource)+" from Git, and delete it. That "+
				"deletes nothing on the server.")
		}
	}
	if before == nil {
		return
	}

	marked := before.Config.Owner().Cluster
	if own, err := owner.ReadCluster(ctx, r.Session); err == nil && !(owner.Site{Cluster: own}).Admits(marked) {
		r.Printer.Field(view.Yellow, "Warning", "The marker was from another Kubernetes cluster. If its resource still "+
			"exists, release it there too, or it marks the object again.")
	}
	if api.Stream == "" {
		r.printMarkedConsumers(ctx, jsapi.Client{Transport: api.Transport, Stream: before.Name()})
	}
}

func (r Releaser) printMarkedConsumers(ctx context.Context, consumers jsapi.Client) {
	var marked []string
	err := consumers.List(ctx, func(name string, info *jsapi.Info) {
		if info.Config.IsMarked() {
			marked = append(marked, string(managed.PathOf(consumers.Stream, name)))
		}
	})
	if err != nil {
		r.Printer.Field(view.Yellow, "Warning", "Cannot list its consumers, which keep their markers: "+err.Error())
	} else if len(marked) > 0 {
		slices.Sort(marked)
		r.Printer.Field(view.Plain, "Still marked", msgfmt.Names(marked)+". Release those that the application creates.")
	}
}

func describe(object client.Object) string {
	return managed.View(object).Kind() + " " + client.ObjectKeyFromObject(object).String()
}
