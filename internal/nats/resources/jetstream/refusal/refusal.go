// Package refusal explains why a server has refused a stream or consumer: it finds the conflicting object or the
// exceeded limit, which the server's error does not name.
//
// It reads only through the resource's own connection, so it sees no other account. An explanation has settings and
// reservations but no usage, so that it does not change while the resource waits.
package refusal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/discard"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

// An Error is a server's refusal with its explanation.
type Error struct {
	// Reply is nil if the request was not sent.
	Reply *jswire.Error
	// Cause is a sentence without a final period.
	Cause    string
	Remedies []wait.Remedy
	// IsRetained is true if the conflicting object was left by a deleted resource, so that nothing will change it.
	IsRetained bool
}

func (e *Error) Error() string {
	if e.Reply == nil {
		return e.Cause
	}
	return e.Reply.Error()
}

func (e *Error) Unwrap() error {
	if e.Reply == nil {
		return nil
	}
	return e.Reply
}

// A Request is a configuration that a resource has sent.
type Request struct {
	API    jsapi.Client
	Name   string
	Config config.Config
	// Current is the configuration on the server, or nil.
	Current config.Config
	// HasDefaultReplicas is true if the stream asks for several replicas although its spec does not.
	HasDefaultReplicas bool
	// Resource identifies the resource.
	Resource owner.Identity
	// SharesAccount is true if the connection is in another namespace. The resource's author then lacks its credentials,
	// and learns only the names of the objects that their own namespace manages.
	SharesAccount bool
	// IsOwned reports whether the resource in an object's marker still exists, or may.
	IsOwned func(*jsapi.Info) bool
	// IsStatic, if set, reports whether the account is declared in a NatsCluster's spec.staticAuth.
	IsStatic func(context.Context) bool
}

// An explainer returns an empty cause if it cannot find one.
type explainer func(Request, context.Context, *jswire.Error) (cause, advice string)

// explainers has an entry for each error code of the JetStream API whose text lacks the other object or the limit.
var explainers = map[jswire.Code]explainer{
	jswire.CodeAccountResources:     Request.storage,
	jswire.CodeNoPeers:              Request.placement,
	jswire.CodeConsumerLimit:        Request.consumerCount,
	jswire.CodeStreamLimit:          Request.streamCount,
	jswire.CodeMemoryExceeded:       Request.storage,
	jswire.CodeMirrorMessageSize:    Request.originMessageSize,
	jswire.CodeSourceMessageSize:    Request.originMessageSize,
	jswire.CodeStorageExceeded:      Request.storage,
	jswire.CodeMaxBytesRequired:     Request.streamSize,
	jswire.CodeNoLimits:             Request.tier,
	jswire.CodeAckPendingLimit:      Request.ackPending,
	jswire.CodeStreamSizeLimit:      Request.streamSize,
	jswire.CodeReplicasExceedStream: Request.consumerReplicas,
	jswire.CodeReplicasMustMatch:    Request.consumerReplicas,
}

// dependOnReplicas are the codes of the refusals that fewer replicas can avoid: storage, placement and tiers.
var dependOnReplicas = []jswire.Code{
	jswire.CodeAccountResources, jswire.CodeNoPeers, jswire.CodeStreamLimit, jswire.CodeMemoryExceeded,
	jswire.CodeStorageExceeded, jswire.CodeNoLimits, jswire.CodeStreamSizeLimit,
}

// Explain returns an *Error if it can explain err, and otherwise err, which may be nil.
func (r Request) Explain(ctx context.Context, err error) error {
	reply, isReply := errors.AsType[*jswire.Error](err)
	if !isReply {
		return err
	}

	var explained Error
	if jsapi.IsSubjectOverlap(reply) {
		explained = r.subjectOverlap(ctx)
	} else if explain := explainers[reply.Code]; explain != nil {
		cause, advice := explain(r, ctx, reply)
		explained = Error{Cause: cause, Remedies: []wait.Remedy{wait.Do(advice)}}
	}
	if r.HasDefaultReplicas && slices.Contains(dependOnReplicas, reply.Code) {
		explained = r.withDefaultReplicas(explained)
	}
	if explained.Cause == "" {
		return err
	}

	explained.Reply = reply
	return &explained
}

// withDefaultReplicas adds the number of replicas, which the user cannot see in the spec, to an explanation.
func (r Request) withDefaultReplicas(explained Error) Error {
	if explained.Cause != "" {
		explained.Cause += ". "
	}
	explained.Cause += fmt.Sprintf("The stream asks for %d replicas, because spec.replicas is not set",
		replicasOf(r.Config))
	explained.Remedies = append(explained.Remedies,
		wait.EditSpec("If the data need not survive the loss of a server, set spec.replicas to 1"))
	return explained
}

// ownerOf returns the resource in an object's marker, and whether that is of this namespace and installation.
func (r Request) ownerOf(other *jsapi.Info) (identity owner.Identity, isOwn bool) {
	identity, isManaged := owner.Parse(other.Config.Owner().Identity)
	return identity, isManaged && identity.ID == r.Resource.ID && identity.Namespace == r.Resource.Namespace
}

// describe names another stream or consumer and its resource, as far as the author of this resource may know them.
func (r Request) describe(noun string, other *jsapi.Info) string {
	identity, isOwn := r.ownerOf(other)
	switch {
	case r.isRetained(other):
		return fmt.Sprintf("%s %s, which was retained when %s %s was deleted", noun, other.Name(), identity.Kind,
			identity.Name)
	case isOwn:
		return fmt.Sprintf("%s %s (%s %s)", noun, other.Name(), identity.Kind, identity.Name)
	case r.SharesAccount:
		return "a " + noun + " that this namespace does not manage"
	}
	return noun + " " + other.Name()
}

// isRetained reports whether a deleted resource of this namespace has left the object.
func (r Request) isRetained(other *jsapi.Info) bool {
	_, isOwn := r.ownerOf(other)
	return isOwn && !r.IsOwned(other)
}

// adoption returns the remedy of managing a retained object instead of a new one. spec.name cannot be edited.
func (r Request) adoption(name string) wait.Remedy {
	if r.Current != nil {
		return wait.Do("To change " + name + ", first create a resource with that spec.name and spec.adoptionPolicy Adopt")
	}
	return wait.Do("To continue with " + name + ", delete this resource, and create it again with that spec.name and " +
		"spec.adoptionPolicy Adopt")
}

// maxSubjects limits the requests that look for an overlap.
const maxSubjects = 32

func (r Request) subjectOverlap(ctx context.Context) Error {
	subjects := r.Config.Texts("subjects")
	if len(subjects) == 0 {
		subjects = []string{r.Name} // the server's default
	}
	subjects = lists.Filter(subjects, func(s string) bool { return !slices.Contains(r.Current.Texts("subjects"), s) })

	for _, subject := range subjects[:min(len(subjects), maxSubjects)] {
		streams, err := r.API.StreamsOn(ctx, subject)
		if err != nil {
			return Error{}
		}

		streams = lists.Filter(streams, func(other jsapi.Info) bool { return other.Name() != r.Name })
		if len(streams) > 0 {
			return r.explainSubject(subject, streams)
		}
	}
	return Error{}
}

func (r Request) explainSubject(subject string, streams []jsapi.Info) Error {
	others := lists.Map(streams, func(other jsapi.Info) string { return r.describe("stream", &other) })
	cause := fmt.Sprintf("Subject %s overlaps with %s", subject, msgfmt.Names(lists.Unique(others)))
	retained := lists.Find(streams, func(other jsapi.Info) bool { return r.isRetained(&other) })
	if retained == nil {
		return Error{
			Cause:    cause,
			Remedies: []wait.Remedy{wait.Do("Change spec.subjects, or the subjects of the other stream")},
		}
	}

	name := retained.Name()
	return Error{Cause: cause, IsRetained: true, Remedies: []wait.Remedy{
		r.adoption(name),
		wait.Do("Or keep its messages, and take its subjects away",
			"nats", "stream", "edit", "--subjects", "retained."+name, "--", name),
		wait.Do("Or delete it", "nats", "stream", "rm", "--", name).Discarding(loss.Whole("stream", name)),
	}}
}

// AddsStoredSubjects reports whether an update selects messages that the stream may already have, and that the consumer
// does not select now.
func (r Request) AddsStoredSubjects(ctx context.Context) (bool, error) {
	selected := jsapi.FiltersOf(r.Current)
	for _, filter := range jsapi.FiltersOf(r.Config) {
		if discard.Covers(selected, []string{filter}) {
			continue
		}

		stored, isComplete, err := r.API.StoredSubjects(ctx, filter)
		if err != nil {
			return false, err
		}
		if !isComplete || !discard.Covers(selected, stored) {
			return true, nil
		}
	}
	return false, nil
}

// CheckFilters returns an *Error if a consumer of a work queue would share a subject with another. A meta leader checks
// no update for that, and overlooks a consumer without a filter. Its servers then fail to load one of the two.
func (r Request) CheckFilters(ctx context.Context) error {
	var others []*jsapi.Info
	missing, err := r.API.ListAndFindMissing(ctx, func(name string, other *jsapi.Info) {
		servesAStream := other.Config["direct"] == true || other.Config["sourcing"] == true // the server exempts those
		if name != r.Name && !servesAStream && sharesSubjects(r.Config, other.Config) {
			others = append(others, other)
		}
	})
	if err != nil {
		return err
	}

	if len(others) > 0 {
		explained := r.describeOverlap(others)
		if r.Current != nil {
			explained.Remedies = append(explained.Remedies,
				r.Recreation("To exchange the filters of two consumers, delete one of them"))
		}
		return &explained
	}

	return r.checkAnswered(slices.DeleteFunc(missing, func(name string) bool { return name == r.Name }))
}

// Recreation returns the remedy of deleting a work queue's consumer, so that the controller creates it from the spec.
func (r Request) Recreation(text string) wait.Remedy {
	text += ". The controller creates it again unless adoptionPolicy is Adopt, and it then receives all messages of its " +
		"subjects that were not acknowledged"
	return wait.Do(text, "nats", "consumer", "rm", "--", r.API.Stream, r.Name)
}

// checkAnswered returns an *Error if the filters of some consumers are unknown.
func (r Request) checkAnswered(silent []string) error {
	if len(silent) == 0 {
		return nil
	}

	const cause = "It is unknown whether the filter overlaps with that of %s, which does not answer"
	restore := wait.Do("If this lasts, check that consumer's servers")
	if r.SharesAccount {
		return &Error{Cause: fmt.Sprintf(cause, "another consumer of the work queue"), Remedies: []wait.Remedy{restore}}
	}

	name := slices.Min(silent)
	remove := wait.Do("If they are healthy, its creation has failed. Delete it, which works although it times out",
		"nats", "consumer", "rm", "--", r.API.Stream, name).Discarding(loss.Whole("consumer", name))
	return &Error{Cause: fmt.Sprintf(cause, "consumer "+name), Remedies: []wait.Remedy{restore, remove}}
}

// CheckAckLimit returns an *Error if an update gives a stream a limit under which one of its consumers would not load.
func (r Request) CheckAckLimit(ctx context.Context) error {
	if r.Current == nil || !config.AddsAckLimit(r.Current, r.Config) {
		return nil
	}

	var broken []string
	consumers := jsapi.Client{Transport: r.API.Transport, Stream: r.Name}
	missing, err := consumers.ListAndFindMissing(ctx, func(_ string, consumer *jsapi.Info) {
		if config.BreaksUnderAckLimit(consumer.Config) {
			broken = append(broken, r.describe("consumer", consumer))
		}
	})

	switch {
	case err != nil:
		return err
	case len(broken) > 0:
		slices.Sort(broken)
		return &Error{
			Cause: "With consumerLimits.maxAckPending, NATS cannot load a push consumer with ackPolicy None after a " +
				"restart. That applies to " + msgfmt.Names(lists.Unique(broken)),
			Remedies: []wait.Remedy{wait.Do("Remove that limit, or replace the consumer with one that acknowledges")},
		}
	case len(missing) > 0:
		return &Error{
			Cause:    "A consumer does not answer, so it is unknown whether it works with consumerLimits.maxAckPending",
			Remedies: []wait.Remedy{wait.Do("Check the servers, or remove that limit")},
		}
	}
	return nil
}

func sharesSubjects(a, b config.Config) bool {
	return slices.ContainsFunc(jsapi.FiltersOf(a), func(own string) bool {
		return slices.ContainsFunc(jsapi.FiltersOf(b), func(other string) bool { return wildcard.Overlap(own, other) })
	})
}

func (r Request) describeOverlap(others []*jsapi.Info) Error {
	names := lists.Map(others, func(other *jsapi.Info) string { return r.describe("consumer", other) })
	cause := "A work queue gives each subject to one consumer, and this one overlaps with " +
		msgfmt.Names(lists.Unique(names))
	first := slices.IndexFunc(others, r.isRetained)
	if first < 0 {
		return Error{
			Cause:    cause,
			Remedies: []wait.Remedy{wait.Do("Give both consumers filter subjects that do not overlap")},
		}
	}

	retained := others[first].Name()
	remove := wait.Do("Or delete it", "nats", "consumer", "rm", "--", r.API.Stream, retained)
	return Error{Cause: cause, IsRetained: true, Remedies: []wait.Remedy{
		r.adoption(retained), remove.Discarding(loss.Whole("consumer", retained)),
	}}
}

func (r Request) consumerReplicas(ctx context.Context, _ *jswire.Error) (cause, advice string) {
	stream, err := r.API.Parent(ctx)
	if err != nil {
		return "", ""
	}

	return fmt.Sprintf("The consumer asks for %d replicas, and stream %s has %d",
			r.Config.Int("num_replicas"), stream.Name(), replicasOf(stream.Config)),
		"Remove spec.replicas, or change the stream's"
}

func (r Request) originMessageSize(context.Context, *jswire.Error) (cause, advice string) {
	return fmt.Sprintf("The stream accepts messages of up to %s, and an origin that it copies allows larger ones",
		formatBytes(r.Config.Int("max_msg_size"))), "Raise or remove spec.maxMsgSize"
}

// placement explains why the meta leader has found too few servers. The error lists its reasons.
func (r Request) placement(ctx context.Context, reply *jswire.Error) (cause, advice string) {
	has := func(reason string) bool { return strings.Contains(reply.Description, reason) }
	needs := "The stream needs " + countServers(replicasOf(r.Config))
	switch {
	case r.API.Stream != "":
		return "", ""
	case has("insufficient storage"):
		return r.serverStorage(ctx)
	case has("peer offline"):
		return needs + ", and some are offline", "Start the servers, or lower spec.replicas"
	case has("tags not matched"), has("tags excluded"):
		return needs + " with matching tags", "Change spec.placement.tags, or spec.serverTags of the NatsCluster"
	case has("server tag not unique"):
		return needs + " in different zones", "Lower spec.replicas, or add servers in another zone"
	case has("exclude tag set"):
		return needs + ", and a server that is being removed accepts none", "Wait for that removal, or lower spec.replicas"
	}
	return needs + " that accept it, and the NATS cluster has fewer",
		"Lower spec.replicas, check spec.placement.cluster, or add servers"
}

func countServers(count int64) string {
	if count == 1 {
		return "a server"
	}
	return fmt.Sprintf("%d servers", count)
}

func replicasOf(c config.Config) int64 { return max(c.Int("num_replicas"), 1) }
