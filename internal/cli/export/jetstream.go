package export

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/deadletters"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

const released = "it was handed back to its application"

// JetStream exports the account of a NatsConnection.
func (e *Exporter) JetStream(ctx context.Context, name string) error {
	connection := &natsv1beta1.NatsConnection{}
	ref := natsv1beta1.ObjectReference{Name: name}
	owners, err := e.jetStreamOwners(ctx)
	key := client.ObjectKey{Namespace: e.Session.Namespace, Name: name}
	getErr := e.Session.Get(ctx, key, connection)
	if err := cmp.Or(err, getErr); err != nil {
		return err
	}

	pool := e.Session.NATSConnections(e.Session)
	defer pool.Close()
	conn, err := pool.Get(ctx, connection)
	if err != nil {
		return err
	}

	transport := jswire.Over(conn).InDomain(connection.Spec.JetStreamDomain)
	return each(ctx, jsapi.Client{Transport: transport}, func(stream *jsapi.Info) error {
		if strings.HasPrefix(stream.Name(), "$MQTT_") {
			return nil // internal to the server
		}
		if managed.IsReleased(connection, managed.Path(stream.Name())) {
			e.Skip("stream "+stream.Name(), released)
		} else if deadletters.IsList(stream.Config) {
			e.Skip("stream "+stream.Name(), "spec.deadLetters of its NatsConsumer manages it")
		} else if !e.addManaged("stream "+stream.Name(), stream, owners) {
			e.addStream(ref, stream.Name(), stream.Config)
		}

		consumers := jsapi.Client{Transport: transport, Stream: stream.Name()}
		return each(ctx, consumers, func(consumer *jsapi.Info) error {
			what := "consumer " + stream.Name() + "/" + consumer.Name()
			switch {
			case consumer.Config.Text("durable_name") == "":
				e.Skip(what, "it is not durable")
			case consumer.Config["sourcing"] == true:
				e.Skip(what, "the server manages it for a mirror or source")
			case managed.IsReleased(connection, managed.PathOf(stream.Name(), consumer.Name())):
				e.Skip(what, released)
			default:
				if !e.addManaged(what, consumer, owners) {
					e.addConsumer(ref, stream.Name(), consumer.Name(), consumer.Config)
				}
			}
			return nil
		})
	})
}

// jetStreamOwners reserves the names of the existing resources. It returns the resources by their UID, and by the
// creation time of their server object, which identifies one whose marker a client has removed.
func (e *Exporter) jetStreamOwners(ctx context.Context) (map[string]*unstructured.Unstructured, error) {
	owners := map[string]*unstructured.Unstructured{}
	e.taken = map[string]bool{}
	for _, name := range []string{
		natsjetstream.KindNatsStream, natsjetstream.KindNatsConsumer,
		natsjetstream.KindNatsKeyValue, natsjetstream.KindNatsObjectStore,
	} {
		kind := natsjetstream.GroupVersion.WithKind(name)
		objects, err := kube.List(ctx, e.Session, kind)
		if apierrors.IsForbidden(err) {
			objects, err = kube.List(ctx, e.Session, kind, client.InNamespace(e.Session.Namespace))
		}
		if err != nil {
			return nil, err
		}

		for _, object := range objects {
			created, _, _ := unstructured.NestedString(object.Object, "status", "server", "created")
			owners[string(object.GetUID())] = &object
			owners[created] = &object
			if object.GetNamespace() == e.Session.Namespace {
				e.taken[name+"/"+object.GetName()] = true
			}
		}
	}
	return owners, nil
}

// addManaged exports or skips an object that has or had an owner. It returns false if the object needs a manifest that
// adopts it.
func (e *Exporter) addManaged(what string, info *jsapi.Info, owners map[string]*unstructured.Unstructured) bool {
	uid := info.Config.Owner().UID
	created := info.Created.UTC().Format(time.RFC3339Nano)
	owner := owners[cmp.Or(uid, created)]
	switch {
	case owner == nil && (uid == "" || e.All):
		return false
	case !e.All:
		e.Skip(what, alreadyManaged)
	case owner.GetNamespace() != e.Session.Namespace:
		e.Skip(what, "a resource in namespace "+owner.GetNamespace()+" manages it")
	default:
		e.addExisting(owner)
	}
	return true
}

// each visits the streams or consumers in the order of their names.
func each(ctx context.Context, api jsapi.Client, visit func(*jsapi.Info) error) error {
	found := map[string]*jsapi.Info{}
	if err := api.List(ctx, func(name string, info *jsapi.Info) { found[name] = info }); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if err := visit(found[name]); err != nil {
			return err
		}
	}
	return nil
}

// addStream exports a stream as a key-value bucket, an object store or a plain stream, whichever fits first.
func (e *Exporter) addStream(connection natsv1beta1.ObjectReference, stream string, current config.Config) {
	// addAs exports the stream as the kind, if it has that kind's name and layout.
	addAs := func(kind, name string, spec, fields any, lifecycle *natsjetstream.StreamLifecycle) bool {
		target := config.Spec{Name: name, Fields: fields}
		if target.ServerName() != stream || !target.Fits(current) {
			return false
		}

		target.Fill(current)
		lifecycle.Name = name
		lifecycle.ConnectionRef = connection
		lifecycle.AdoptionPolicy = natsjetstream.AdoptionAdopt
		lifecycle.DeletionPolicy = natsjetstream.DeletionRetain
		e.add(natsjetstream.GroupVersion.WithKind(kind), name, spec)
		return true
	}

	var (
		kv    natsjetstream.NatsKeyValueSpec
		store natsjetstream.NatsObjectStoreSpec
		plain natsjetstream.NatsStreamSpec
	)
	_, bucketName, _ := strings.Cut(stream, "_")
	if addAs(natsjetstream.KindNatsKeyValue, bucketName, &kv, &kv.KeyValueConfig, &kv.StreamLifecycle) {
		return
	}

	if addAs(natsjetstream.KindNatsObjectStore, bucketName, &store, &store.ObjectStoreConfig, &store.StreamLifecycle) {
		return
	}
	addAs(natsjetstream.KindNatsStream, stream, &plain, &plain.StreamConfig, &plain.StreamLifecycle)
}

func (e *Exporter) addConsumer(connection natsv1beta1.ObjectReference, stream, name string, current config.Config) {
	spec := natsjetstream.NatsConsumerSpec{
		Lifecycle:      natsjetstream.Lifecycle{Name: name, AdoptionPolicy: natsjetstream.AdoptionAdopt},
		ConnectionRef:  connection,
		Stream:         stream,
		DeletionPolicy: natsjetstream.DeletionRetain,
	}
	config.Spec{Name: name, Fields: &spec.ConsumerConfig}.Fill(current)
	e.add(natsjetstream.GroupVersion.WithKind(natsjetstream.KindNatsConsumer), stream+"-"+name, spec)
}
