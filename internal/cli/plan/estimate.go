package plan

import (
	"cmp"
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/bucket"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// plenty stands for a number of messages or bytes that exceeds every limit.
const plenty = 1 << 50

// estimateLoss returns what an edit can discard, if the preview could not ask the servers. Only what the status proves
// is a loss. The rest is Unknown, and names the data at risk.
func (p Planner) estimateLoss(ctx context.Context, object *Object, accepted client.Object) (steps preview.Steps) {
	isEdited := object.stored != nil && object.stored.GetGeneration() != accepted.GetGeneration()
	isPredicted := object.Steps.Has(preview.Create, preview.Update, preview.Replace, preview.Discard)
	if !isEdited || isPredicted || !object.Steps.Has(preview.Unknown) {
		return nil
	}

	switch accepted := accepted.(type) {
	case *garagev1beta1.GarageBucket:
		stored, _ := object.stored.(*garagev1beta1.GarageBucket)
		steps = mayDelete("lifecycle", bucket.PossibleExpiry(stored, accepted))
	case *natsjetstream.NatsStream, *natsjetstream.NatsKeyValue, *natsjetstream.NatsObjectStore,
		*natsjetstream.NatsConsumer:
		steps = p.estimateJetStreamLoss(ctx, managed.View(object.stored), managed.View(accepted))
	}
	return steps
}

func (p Planner) estimateJetStreamLoss(ctx context.Context, before, after managed.Resource) preview.Steps {
	declared, err := after.Declared()
	if err != nil {
		return preview.Only(preview.Blocked, err.Error())
	}

	current, _ := before.Declared() // an invalid spec was not applied
	if !before.IsApplied() {
		if !discard.HasRecord(before.Status.Applied) {
			return nil // the controller discards nothing before its first sync
		}
		current = discard.WithRecordedLimits(current, before.Status.Applied)
	}

	current = current.With(config.Config{"name": before.Spec.ServerName()})
	if hasDefaults(before) {
		current = before.Spec.Defaults().With(current)
	}
	if before.IsConsumer() {
		return p.estimateConsumerLoss(ctx, after, current, declared)
	}
	return p.estimateStreamLoss(ctx, before, current, declared)
}

// hasDefaults reports whether the fields that the spec omits have their defaults on the server. They may not if the
// object was adopted, or if a field has kept its value after it was removed from the spec.
func hasDefaults(r managed.Resource) bool {
	keepsValues := slices.ContainsFunc(r.Status.Conditions, func(condition metav1.Condition) bool {
		return condition.Reason == natsjetstream.ReasonValuesKept
	})
	return r.Status.Ownership.Origin == natsjetstream.OriginCreated && !keepsValues
}

// estimateStreamLoss returns what the status shows to be lost, and what the other fields discard from a full stream.
func (p Planner) estimateStreamLoss(
	ctx context.Context, stream managed.Resource, current, declared config.Config,
) (steps preview.Steps) {
	server := stream.Status.Server
	current = current.WithInt("num_replicas", server.ReplicaCount)
	desired := config.Merge(current, declared) // a removed field is not reset if that discards anything
	withDesired := func(fields ...string) config.Config {
		changes := config.Config{}
		for _, field := range fields {
			changes[field] = desired[field]
		}
		return current.With(changes)
	}

	reported := &jsapi.Info{Config: current, State: jsapi.State{Messages: server.Messages}}
	if server.Bytes != nil {
		reported.State.Bytes = server.Bytes.Value()
	}
	known := discard.StreamUpdate(reported, withDesired("max_msgs", "max_bytes", "num_replicas", "discard"), nil)
	steps.Discard(countedCause(stream.Spec.FieldNames(known.Fields)), known.Loss)

	origins := map[string]*jsapi.Info{}
	for _, name := range discard.Origins(current) {
		origins[name] = p.assumeFull(ctx, stream, name)
	}
	possible := discard.StreamUpdate(full(withDesired(known.Fields...)), desired, origins)
	return append(steps, mayDelete(stream.Spec.FieldNames(possible.Fields), possible.Loss)...)
}

// estimateConsumerLoss returns what an edit discards from a consumer that has a position and a backlog.
func (p Planner) estimateConsumerLoss(
	ctx context.Context, consumer managed.Resource, current, declared config.Config,
) (steps preview.Steps) {
	stream := p.assumeFull(ctx, consumer, consumer.Stream)
	stream.Config = stream.Config.WithInt("num_replicas", consumer.Status.Server.ReplicaCount) // unless it sets its own
	busy := &jsapi.Info{Config: current, Pending: plenty}
	busy.Delivered.Count = plenty

	desired := config.Merge(current, declared)
	effect := discard.ConsumerUpdate(busy, stream, desired)
	if fields := config.ImmutableChanges(current, desired); len(fields) > 0 && consumer.MayRecreate {
		effect = discard.Effect{Fields: fields, Loss: append(discard.Unprocessed(busy, stream), discard.Position(busy)...)}
	}

	fields := consumer.Spec.FieldNames(effect.Fields)
	isCounted := func(item loss.Item) bool { return item.Unit == "replica" }
	steps.Discard(countedCause(fields), lists.Filter(effect.Loss, isCounted))
	return append(steps, mayDelete(fields, slices.DeleteFunc(effect.Loss, isCounted))...)
}

// assumeFull returns a full stream that a resource reads from: its streamRef, or else the one with the name. It has
// Interest retention, unless a NatsStream that the user may read declares another.
func (p Planner) assumeFull(ctx context.Context, reader managed.Resource, name string) *jsapi.Info {
	namespace := reader.Object.GetNamespace()
	var streams natsjetstream.NatsStreamList
	_ = p.Session.List(ctx, &streams, client.InNamespace(reader.StreamRef.NamespaceFrom(namespace))) // none is known then
	found, isFound := lists.Lookup(streams.Items, func(stream natsjetstream.NatsStream) bool {
		view := managed.View(&stream)
		return stream.Name == reader.StreamRef.Name || (view.ConnectionRef == reader.ConnectionRef && view.Spec.Name == name)
	})

	assumed := config.Config{"name": cmp.Or(name, reader.StreamRef.Name), "retention": "interest"}
	if view := managed.View(&found); isFound && view.IsApplied() {
		declared, _ := view.Declared() // it was applied
		assumed = config.Config{"name": view.Spec.Name, "retention": declared["retention"]}
	}
	return full(assumed)
}

// full returns a stream with consumers, and with more and older messages than any limit allows.
func full(stream config.Config) *jsapi.Info {
	state := jsapi.State{Messages: plenty, Bytes: plenty, Consumers: plenty}
	return &jsapi.Info{Config: stream, Time: time.Now(), State: state}
}

func countedCause(fields string) string {
	return "the spec changes " + fields + " (counted from the status)"
}

// mayDelete returns the Unknown step for an edit that loses something from assumed contents, without their numbers.
func mayDelete(fields string, assumed loss.Loss) preview.Steps {
	if len(assumed) == 0 {
		return nil
	}

	return preview.Steps{{
		Action: preview.Unknown,
		Reason: "The change of " + fields + " may delete data. The amount was not checked on the servers.",
		AtRisk: lists.Map(assumed, func(item loss.Item) loss.Item { return loss.Unknown(item.Kind, item.Name, item.Unit) }),
	}}
}
