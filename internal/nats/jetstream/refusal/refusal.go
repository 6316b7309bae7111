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
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/wildcard"
)

// An Error is a server's refusal with its explanation.
type Error struct {
	Reply *jsapi.Error
	// Cause and Advice are sentences without a final period.
	Cause, Advice string
}

func (e *Error) Error() string { return e.Reply.Error() }
func (e *Error) Unwrap() error { return e.Reply }

// A Request is a configuration that a resource has sent.
type Request struct {
	API    jsapi.Client
	Name   string
	Config config.Config
	// Current is the configuration on the server, or nil.
	Current config.Config
	// Resource identifies the resource.
	Resource owner.Identity
	// SharesAccount is true if the connection is in another namespace. The resource's author then lacks its credentials,
	// and learns only the names of the objects that their own namespace manages.
	SharesAccount bool
}

// An explainer returns an empty cause if it cannot find one.
type explainer func(Request, context.Context, *jsapi.Error) (cause, advice string)

// explainers has an entry for each error code of the JetStream API whose text lacks the other object or the limit.
var explainers = map[int]explainer{
	10002: Request.storage,
	10005: Request.placement,
	10026: Request.consumerCount,
	10027: Request.streamCount,
	10028: Request.storage,
	10030: Request.originMessageSize,
	10046: Request.originMessageSize,
	10047: Request.storage,
	10065: Request.subjectOverlap,
	10099: Request.filterOverlap,
	10100: Request.filterOverlap,
	10113: Request.streamSize,
	10120: Request.tier,
	10121: Request.ackPending,
	10122: Request.streamSize,
	10126: Request.consumerReplicas,
	10134: Request.consumerReplicas,
}

// Explain returns an *Error if it can explain err, and otherwise err, which may be nil.
func (r Request) Explain(ctx context.Context, err error) error {
	reply, isReply := errors.AsType[*jsapi.Error](err)
	if !isReply || explainers[reply.Code] == nil {
		return err
	}

	cause, advice := explainers[reply.Code](r, ctx, reply)
	if cause == "" {
		return err
	}
	return &Error{Reply: reply, Cause: cause, Advice: advice}
}

// describe names another stream or consumer and its resource, as far as the author of this resource may know them.
func (r Request) describe(noun string, other *jsapi.Info) string {
	identity, isManaged := owner.Parse(other.Config.Owner().Identity)
	isOwn := isManaged && identity.ID == r.Resource.ID && identity.Namespace == r.Resource.Namespace
	switch {
	case isOwn:
		return fmt.Sprintf("%s %s (%s %s)", noun, other.Name(), identity.Kind, identity.Name)
	case r.SharesAccount:
		return "a " + noun + " that this namespace does not manage"
	}
	return noun + " " + other.Name()
}

// maxSubjects limits the requests that look for an overlap.
const maxSubjects = 32

func (r Request) subjectOverlap(ctx context.Context, _ *jsapi.Error) (cause, advice string) {
	subjects := r.Config.Texts("subjects")
	if len(subjects) == 0 {
		subjects = []string{r.Name} // the server's default
	}
	subjects = lists.Filter(subjects, func(s string) bool { return !slices.Contains(r.Current.Texts("subjects"), s) })

	for _, subject := range subjects[:min(len(subjects), maxSubjects)] {
		streams, err := r.API.StreamsOn(ctx, subject)
		if err != nil {
			return "", ""
		}

		var others []string
		for _, other := range streams {
			if other.Name() != r.Name {
				others = append(others, r.describe("stream", &other))
			}
		}
		if len(others) > 0 {
			return fmt.Sprintf("Subject %s overlaps with %s", subject, msgfmt.Names(lists.Unique(others))),
				"Change spec.subjects, or the subjects of the other stream"
		}
	}
	return "", ""
}

func (r Request) filterOverlap(ctx context.Context, _ *jsapi.Error) (cause, advice string) {
	var others []string
	err := r.API.List(ctx, func(name string, other *jsapi.Info) {
		overlaps := slices.ContainsFunc(filtersOf(r.Config), func(own string) bool {
			return slices.ContainsFunc(filtersOf(other.Config), func(s string) bool { return wildcard.Overlap(own, s) })
		})
		if overlaps && name != r.Name {
			others = append(others, r.describe("consumer", other))
		}
	})
	if err != nil || len(others) == 0 {
		return "", ""
	}

	return "A work queue gives each subject to one consumer, and this one overlaps with " +
		msgfmt.Names(lists.Unique(others)), "Give both consumers filter subjects that do not overlap"
}

func filtersOf(consumer config.Config) []string {
	if single := consumer.Text("filter_subject"); single != "" {
		return []string{single}
	}
	if several := consumer.Texts("filter_subjects"); len(several) > 0 {
		return several
	}
	return []string{">"}
}

func (r Request) consumerReplicas(ctx context.Context, _ *jsapi.Error) (cause, advice string) {
	stream, err := r.API.Parent(ctx)
	if err != nil {
		return "", ""
	}

	return fmt.Sprintf("The consumer asks for %d replicas, and stream %s has %d",
			r.Config.Int("num_replicas"), stream.Name(), replicasOf(stream.Config)),
		"Remove spec.replicas, or change the stream's"
}

func (r Request) originMessageSize(context.Context, *jsapi.Error) (cause, advice string) {
	return fmt.Sprintf("The stream accepts messages of up to %s, and an origin that it copies allows larger ones",
		formatBytes(r.Config.Int("max_msg_size"))), "Raise or remove spec.maxMsgSize"
}

// placement explains why the meta leader has found too few servers. The error lists its reasons.
func (r Request) placement(ctx context.Context, reply *jsapi.Error) (cause, advice string) {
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
