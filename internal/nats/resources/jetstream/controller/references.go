package controller

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fairqueue"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/access"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/grants"
)

var (
	// gateStream waits for a consumer's NatsStream, or its stream on the server, to exist.
	gateStream = wait.Gate{Name: "StreamFound", Patience: resource.Patience, Reason: v1beta1.ReasonStreamNotFound}
	// gateStreamChange waits for the servers to finish moving or scaling a consumer's stream.
	gateStreamChange = wait.Gate{
		Name:     "NoStreamOperation",
		Patience: wait.Delegated,
		Reason:   v1beta1.ReasonStreamNotReady,
	}
)

// connect resolves the resource's references, checks their grants, waits for its turn and sets s.api.
func (s *session) connect(ctx context.Context) error {
	from := access.From(s.kind.Name, s.key.Namespace)
	stream, ref, err := s.resolveStream(ctx, from)
	if err != nil {
		return err
	}

	err = s.Spec.CheckName()
	if err == nil && stream != "" {
		err = config.Spec{Name: stream}.CheckName()
	}
	if err != nil {
		return resource.Stalled(v1beta1.ReasonRejected, "The %v.", err).
			With(wait.Do("Recreate the resource with a valid name"))
	}

	s.api.Stream = stream
	s.connection = ref.KeyFrom(s.key.Namespace)
	s.conn, s.api.Transport, err = s.access.Connect(ctx, from, ref, s.StreamRef)
	if err != nil {
		return err
	}
	if err := s.checkNotReleased(ctx); err != nil {
		return err
	}

	lane := fairqueue.Lane{Group: ref.NamespaceFrom(s.key.Namespace), Name: ref.Name, Tenant: s.key.Namespace}
	if entered := s.queue.Enter(reconcile.Request{NamespacedName: s.key}, lane); !entered {
		return resource.Skip(0, "waiting for other reconciles on this connection")
	}
	return nil
}

// checkNotReleased returns a problem if the server object was handed back to its application.
func (s *session) checkNotReleased(ctx context.Context) error {
	connection := &natsv1beta1.NatsConnection{}
	if err := s.access.Client.Get(ctx, s.connection, connection); err != nil {
		return err
	}

	path := managed.PathOf(s.api.Stream, s.Spec.ServerName())
	if !managed.IsReleased(connection, path) {
		return nil
	}

	remove := "Remove this resource from Git, and delete it"
	if s.kind.Name == v1beta1.KindNatsStream {
		remove += ", once no NatsConsumer has it as its streamRef"
	}

	return resource.Stalled(v1beta1.ReasonReleased, "The %s was handed back to its application.", s.Title()).With(
		wait.Do(remove+". That deletes nothing on the server"),
		wait.Do("Or manage it again", "kubectl", "holdfast", "release", "natsconnection/"+connection.Name, string(path),
			"-n", connection.Namespace, "--cancel"))
}

// resolveStream returns the name of a consumer's stream, and the connection to use.
func (s *session) resolveStream(
	ctx context.Context, from grants.Referrer,
) (string, natsv1beta1.ObjectReference, error) {
	ref := s.ConnectionRef
	stream := &v1beta1.NatsStream{}
	if s.StreamRef.Name == "" {
		return s.Stream, ref, nil
	}

	if err := s.access.Get(ctx, from, s.StreamRef, stream, gateStream); err != nil {
		return "", ref, err
	}

	if s.isPreview() {
		connection := stream.Spec.ConnectionRef.KeyFrom(stream.Namespace)
		s.isStreamInCommit = s.commit.HasStream(connection, managed.View(stream).Spec.Name)
	}

	// An unchanged consumer stays Ready while an edit of its stream is pending.
	usable := isUsable(managed.View(stream)) || (s.Has(v1beta1.ConditionReady) && wasUsable(managed.View(stream)))
	if !usable && !s.IsDeleting() && !s.isStreamInCommit {
		return "", ref, streamNotReady(stream)
	}
	if ref.Name == "" {
		ref = stream.Spec.ConnectionRef
		ref.Namespace = ref.NamespaceFrom(stream.Namespace)
	}
	return managed.View(stream).Spec.Name, ref, nil
}

func streamNotReady(stream *v1beta1.NatsStream) error {
	key := client.ObjectKeyFromObject(stream)
	if managed.View(stream).Ready().Reason == v1beta1.ReasonReconfiguring {
		return resource.Blocked(gateStreamChange.Closedf("The servers are moving or scaling NatsStream %s.", key))
	}

	cause := msgfmt.Because("NatsStream "+key.String()+" is not Ready", managed.View(stream).Ready().Reason)
	return resource.Waiting(v1beta1.ReasonStreamNotReady, "%s.", cause).
		With(resource.Inspect("Check its conditions", v1beta1.KindNatsStream, key))
}

// wasUsable reports whether the last reconcile of a stream found it working. A stream whose update is blocked still
// counts. Its consumers must not wait, because an Interest stream drops messages while a consumer is missing, and
// because the stream's update may itself be waiting for the update of a consumer. A released stream counts too.
func wasUsable(stream managed.Resource) bool {
	reason := stream.Ready().Reason
	waits := reason == v1beta1.ReasonConflict || reason == v1beta1.ReasonUnsupportedByServer ||
		reason == v1beta1.ReasonReplicaBehind
	return stream.WasApplied() || reason == v1beta1.ReasonWouldDiscard || reason == v1beta1.ReasonReleased ||
		waits && stream.Status.Ownership.UID == stream.UID()
}

// isUsable is wasUsable for the current generation.
func isUsable(stream managed.Resource) bool {
	return wasUsable(stream) && stream.Ready().ObservedGeneration == stream.Object.GetGeneration()
}

// ownedPrefix starts the index keys that find the owner of an object whose marker a client has removed.
const ownedPrefix = "owned/"

// ownedKeys find the owner of an object that has lost its marker.
func ownedKeys(r managed.Resource, server v1beta1.ServerStatus) []string {
	prefix := ownedPrefix + r.Spec.ServerName() + "/"
	keys := []string{prefix + string(server.Created)}
	if server.RaftGroup != "" {
		keys = append(keys, prefix+server.RaftGroup)
	}
	return keys
}

// successorKey finds a recreated resource that has not reclaimed its object yet. It ignores the owner ID.
func successorKey(i owner.Identity, object string) string {
	return "successor/" + i.Kind + "/" + i.Namespace + "/" + i.Name + "/" + object
}

// ownerExists reports whether a resource of any kind owns the named object, or is about to reclaim it.
func (s *session) ownerExists(ctx context.Context, name string, seen observation) (bool, error) {
	if seen.marker.UID == s.UID() || seen.marker.Identity == s.identity.String() {
		return seen.marker.UID == s.UID(), nil
	}

	keys := []string{seen.marker.UID}
	if seen.marker.UID == "" {
		keys = ownedKeys(s.Resource, seen.server)
	}
	if marked, valid := owner.Parse(seen.marker.Identity); valid && marked.ID == s.identity.ID {
		keys = append(keys, successorKey(marked, name))
	}

	for _, key := range keys {
		for _, k := range managed.Kinds {
			found, err := s.lookup(ctx, k, key)
			if err != nil {
				return false, err
			}
			if len(found) > 0 {
				return true, nil
			}
		}
	}
	return false, nil
}
