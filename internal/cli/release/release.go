// Package release hands a JetStream object back to the application that declares it.
//
// nats-server compares the metadata when a client creates an object that exists, so the server can keep no trace of the
// release. It is recorded on the NatsConnection instead, where it also stops a resource that GitOps creates again.
//
// Only the NatsConnection that the user names, directly or through a resource, gets the record, so that one command
// cancels it. A backup or a copy of the files also has the marker, so the marker never decides what to change.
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
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/operate"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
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
	// resources are those that are known to manage the object through that NatsConnection.
	resources []client.Object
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

	target, err := r.resolve(ctx, object)
	if apierrors.IsNotFound(err) {
		return Target{}, fmt.Errorf("%w; without its NatsStream, specify natsconnection/NAME and STREAM/%s", err,
			managed.View(object).Spec.ServerName())
	}
	return target, err
}

func findKind(name string) (managed.Kind, bool) {
	return lists.Lookup(managed.Kinds, func(k managed.Kind) bool { return strings.EqualFold(k.Name, name) })
}

// resolve follows the references of a resource.
func (r Releaser) resolve(ctx context.Context, object client.Object) (Target, error) {
	resource := managed.View(object)
	connection, parent, err := catalog.Resolve(ctx, r.Session, resource)
	if err != nil {
		return Target{}, err
	}

	path := managed.PathOf(parent, resource.Spec.ServerName())
	return Target{Connection: connection, Path: path, resources: []client.Object{object}}, nil
}

// Cancel lets resources manage the object again.
func (r Releaser) Cancel(ctx context.Context, target Target) error {
	connection := &natsv1beta1.NatsConnection{}
	if err := r.Session.Get(ctx, target.Connection, connection); err != nil {
		return err
	}
	// Without a resource, the name may be misspelled, or the object released through another NatsConnection.
	if !managed.IsReleased(connection, target.Path) && len(target.resources) == 0 {
		return fmt.Errorf("%w: NatsConnection %s does not list %s as released", operate.ErrRefused, target.Connection,
			target.Path)
	}

	if err := r.record(ctx, target, false /* released */); err != nil {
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

	api := jsapi.Client{Transport: jswire.Over(conn).InDomain(connection.Spec.JetStreamDomain), Stream: parent}
	before, err := readIfHarmless(ctx, api, name)
	if err != nil {
		return err
	}
	if before == nil && len(target.resources) == 0 {
		return fmt.Errorf("%s does not exist; the stream of a bucket is named KV_BUCKET or OBJ_BUCKET", target.Path)
	}

	owned, err := r.findOwner(ctx, target, before)
	if err != nil {
		return err
	}

	var elsewhere *Target
	switch {
	case owned == nil:
	case owned.Connection == target.Connection:
		target.resources = append(target.resources, owned.resources...)
	case r.reachesSameObject(ctx, pool, *owned, conn, before):
		return fmt.Errorf("%w: %s manages %s through another NatsConnection, and would mark it again; "+
			"run kubectl holdfast release natsconnection/%s %s -n %s", operate.ErrRefused, describe(owned.resources[0]),
			target.Path, owned.Connection.Name, target.Path, owned.Connection.Namespace)
	default:
		elsewhere = owned
	}

	r.Printer.Heading(title(target.Path))
	if err := r.stopManaging(ctx, target); err != nil {
		return err
	}
	if err := unmark(ctx, api, name); err != nil {
		return fmt.Errorf("%s is no longer managed, but still has its marker; repeat the command: %w", target.Path, err)
	}

	r.Printer.Field(view.Green, "Released", "It has no marker, and keeps its data and its other settings.")
	if elsewhere != nil {
		r.Printer.Field(view.Yellow, "Warning", fmt.Sprintf("The marker named %s, which stays as it is, because its "+
			"NatsConnection %s was not shown to lead to this object. That is expected for a restored copy. If it does "+
			"lead here, that resource marks the object again, so release it through that NatsConnection.",
			describe(elsewhere.resources[0]), elsewhere.Connection))
	}
	r.printNextSteps(ctx, api, target, before)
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

// stopManaging records the release, and waits until no resource has an update in flight that would restore the marker.
func (r Releaser) stopManaging(ctx context.Context, target Target) error {
	if err := r.record(ctx, target, true /* released */); err != nil {
		return err
	}

	for _, object := range target.resources {
		if err := r.awaitStop(ctx, object); err != nil {
			return err
		}
	}
	return nil
}

func (r Releaser) awaitStop(ctx context.Context, object client.Object) error {
	hasStopped := func(context.Context) (bool, error) { return r.hasStopped(ctx, object) }
	err := wait.PollUntilContextTimeout(ctx, pollInterval, confirmTime, true /* immediate */, hasStopped)
	if wait.Interrupted(err) && ctx.Err() == nil {
		r.Printer.Field(view.Yellow, "Warning", "The controller has not confirmed the release. If it is running, repeat "+
			"the command once "+describe(object)+" reports Released.")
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
	return resource.WasReleased() || resource.Has(v1beta1.ConditionTerminal), nil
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
func (r Releaser) printNextSteps(ctx context.Context, api jsapi.Client, target Target, before *jsapi.Info) {
	for _, object := range target.resources {
		r.Printer.Field(view.Plain, "Next", "Remove "+describe(object)+" from Git, and delete it. That deletes nothing "+
			"on the server.")
		if stream, isStream := object.(*v1beta1.NatsStream); isStream {
			r.printDependents(ctx, stream)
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

// printDependents names the NatsConsumers that stop working without the NatsStream. They can be in any namespace.
func (r Releaser) printDependents(ctx context.Context, stream *v1beta1.NatsStream) {
	const advice = " Release and delete those first, or recreate them with stream and connectionRef, after setting " +
		"deletionPolicy to Retain."

	consumers := &v1beta1.NatsConsumerList{}
	if err := r.Session.List(ctx, consumers); err != nil {
		r.Printer.Field(view.Yellow, "Warning", "Cannot list the NatsConsumers that have it as their streamRef: "+
			err.Error()+"."+advice)
		return
	}

	var names []string
	for _, consumer := range consumers.Items {
		if consumer.Spec.StreamRef.KeyFrom(consumer.Namespace) == client.ObjectKeyFromObject(stream) {
			names = append(names, client.ObjectKeyFromObject(&consumer).String())
		}
	}
	if len(names) > 0 {
		r.Printer.Field(view.Yellow, "Still needed",
			"It is the streamRef of NatsConsumer "+msgfmt.Names(names)+"."+advice)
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
