package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/lifecycle"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/quota"
)

// This file gives a stream the default number of replicas, after the controller had to create it with fewer. The stream
// matches its spec either way, so nothing here makes a sync fail.

// A capacity is one reading of where a connection's streams can have replicas. Its streams share it, so that the
// requests do not depend on their number, and so that they cannot all claim the same room.
type capacity struct {
	mu      sync.Mutex
	isKnown bool
	around  lifecycle.Surroundings
	room    lifecycle.Room
}

type capacityKey struct {
	conn   *nats.Conn
	pinned string
}

// maxRaisePause is the longest pause after a refusal, in resync periods.
const maxRaisePause = 32

// A refusedRaise spaces out the requests to servers that keep refusing, as a cluster of two servers does for good.
type refusedRaise struct {
	at    time.Time
	pause time.Duration
	// servers is the number of servers that the connection knew.
	servers int
}

// holds reports whether another request would be too early. A change of the servers ends the pause.
func (r refusedRaise) holds(now time.Time, servers int) bool {
	return servers == r.servers && now.Before(r.at.Add(r.pause))
}

// again returns the record of a further refusal, which doubles the pause.
func (r refusedRaise) again(now time.Time, servers int, resync time.Duration) refusedRaise {
	return refusedRaise{at: now, servers: servers, pause: min(max(2*r.pause, resync), maxRaisePause*resync)}
}

// raiseReplicas adds the replicas that the observed stream awaits, if it can, and otherwise remembers why not.
func (s *session) raiseReplicas(ctx context.Context) {
	if !s.seen.marker.AwaitsReplicas {
		s.memo.notRaised = ""
		return
	}
	if s.isTransferring() || s.memo.refusedRaise.holds(s.Clock.Now(), len(s.conn.Servers())) {
		return
	}

	key := capacityKey{conn: s.conn, pinned: s.PinnedCluster()}
	stored, isShared := s.capacities.LoadOrStore(key, &capacity{})
	if !isShared {
		time.AfterFunc(s.accountMaxAge(), func() { s.capacities.Delete(key) })
	}

	shared := stored.(*capacity)
	shared.mu.Lock()
	defer shared.mu.Unlock()
	if err := s.tryRaise(ctx, shared); err != nil {
		log.FromContext(ctx).Error(err, "Cannot add the default replicas; the next check tries again")
	}
}

func (s *session) tryRaise(ctx context.Context, shared *capacity) (err error) {
	if !shared.isKnown {
		shared.around, shared.room, err = s.readCapacity(ctx)
		if err != nil {
			return err
		}
		shared.isKnown = true
	}
	if shared.around.IsTooSmall() || shared.around.IsChanging {
		s.memo.notRaised = ""
		return nil
	}

	current, err := s.api.Get(ctx, s.Spec.ServerName())
	if err != nil || current == nil || current.Config.Digest() != s.seen.digest || !current.IsAuthoritative() {
		return err
	}

	s.memo.notRaised, err = s.whyNotRaised(ctx, current, shared.around, shared.room)
	if err != nil || s.memo.notRaised != "" {
		return err
	}

	info, err := s.api.Update(ctx, current.Name(), lifecycle.WithReplicas(current.Config, lifecycle.DefaultReplicas))
	if jswire.IsRefused(err) {
		s.memo.refusedRaise = s.memo.refusedRaise.again(s.Clock.Now(), len(s.conn.Servers()), s.ResyncPeriod)
		if !jsapi.IsTooFewMembers(err) {
			s.memo.notRaised = "the servers refuse more: " + err.Error()
		}
		return nil
	}
	if err != nil {
		return err
	}

	shared.room.Reserve(current)
	s.seen = observe(info)
	s.memo.changed = s.Clock.Now()
	s.Events.Action(s.Object, nil, "ReplicasAdded", "Update",
		fmt.Sprintf("The %s %s.", s.Title(), lifecycle.DescribeRaise(current)))
	return nil
}

// readCapacity reads the room only if the NATS cluster may be large enough.
func (s *session) readCapacity(ctx context.Context) (around lifecycle.Surroundings, room lifecycle.Room, err error) {
	around, err = s.readSurroundings(ctx, nil)
	if err != nil || around.IsTooSmall() {
		return around, room, err
	}

	room, err = s.readRoom(ctx)
	room.FreeBytes = around.FreeBytes
	return around, room, err
}

// readRoom reads the account's limits, and its streams if they count against any.
func (s *session) readRoom(ctx context.Context) (room lifecycle.Room, err error) {
	room.Tiers = readTiers(ctx, s.api.Transport)
	room.Streams = map[string]quota.Stream{}
	if slices.ContainsFunc(room.Tiers, quota.Tier.LimitsStorage) {
		err = s.api.List(ctx, func(name string, info *jsapi.Info) { room.Streams[name] = quotaOf(info) })
	}
	return room, err
}

// whyNotRaised extends lifecycle.WhyNotRaised with the checks that an edit of spec.replicas would wait for.
func (s *session) whyNotRaised(
	ctx context.Context, current *jsapi.Info, around lifecycle.Surroundings, room lifecycle.Room,
) (string, error) {
	if cause := lifecycle.WhyNotRaised(current, around, room); cause != "" {
		return cause, nil
	}

	raised := lifecycle.WithReplicas(current.Config, lifecycle.DefaultReplicas)
	isCopySafe := s.checkCopy(current, raised) == nil
	if !isCopySafe {
		return "NATS can lose messages when it copies an Interest stream that is in use", nil
	}

	err := s.checkReplicas(ctx, current, raised)
	if _, isDamaged := errors.AsType[*resource.Problem](err); isDamaged {
		return "its data may be damaged", nil
	}
	if err != nil || current.Config.Text("retention") == "limits" || current.State.Consumers == 0 {
		return "", err
	}

	// The consumers of an Interest or WorkQueue stream must have as many replicas as the stream.
	var cause string
	consumers := jsapi.Client{Transport: s.api.Transport, Stream: current.Name()}
	err = consumers.List(ctx, func(_ string, consumer *jsapi.Info) {
		if consumer.Config.Text("durable_name") != "" && consumer.Config.Int("num_replicas") > 0 {
			cause = "a consumer sets its own number of replicas, which must match the stream's"
		}
	})
	return cause, err
}

// describeRaise predicts the raise of a stream for a preview. room is updated.
func (s *session) describeRaise(
	ctx context.Context, current *jsapi.Info, around lifecycle.Surroundings, room lifecycle.Room,
) (description string, err error) {
	cause, err := s.whyNotRaised(ctx, current, around, room)
	if err != nil {
		return "", err
	}

	title := s.Title() + " of " + s.kind.Name + " " + client.ObjectKeyFromObject(s.Object).String()
	if cause != "" {
		return fmt.Sprintf("%s stays below %d replicas while %s", title, lifecycle.DefaultReplicas, cause), nil
	}
	room.Reserve(current)
	return title + " " + lifecycle.DescribeRaise(current), nil
}
