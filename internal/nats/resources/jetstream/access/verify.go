package access

import (
	"context"
	"fmt"
	"slices"

	"github.com/nats-io/nats.go"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/streamscan"
)

var (
	// gateScanned waits for the scans of all replicas of a stream, before any of them is moved or removed.
	gateScanned = wait.Gate{Name: "ReplicasVerified", Patience: wait.Measured, Reason: "VerifyingReplicas"}
	// gateScanTurn waits for the scans of other streams, which come first.
	gateScanTurn = wait.Gate{Name: "ReplicasVerified", Patience: wait.Delegated, Reason: "VerifyingReplicas"}
)

// EventUnverified is the reason of the event for a removal that proceeds although not all replicas were verified.
const EventUnverified = "ReplicasUnverified"

// IsChecking reports whether a wait of VerifyRemoval is for a check in progress.
func IsChecking(w wait.Wait) bool {
	return w.Gate == gateScanned || w.Gate == gateScanTurn || w.Gate == gateRead
}

// A Removal is a change that deletes replicas of a file stream.
type Removal struct {
	Stream streamscan.Stream
	Leader string
	// Requester is the resource that makes the change. Owner is the stream's resource, or nil.
	Requester client.Object
	Owner     *managed.Resource
}

// WitnessOf returns the connected server if it belongs to the NATS cluster, and otherwise the zero value.
func WitnessOf(conn *nats.Conn, cluster string) streamscan.Process {
	if conn.ConnectedClusterName() != cluster {
		return streamscan.Process{}
	}
	return streamscan.Process{Name: conn.ConnectedServerName(), ID: conn.ConnectedServerId()}
}

// VerifyRemoval blocks until the replicas have been checked as far as possible. If it permits the removal although they
// were not all verified, unverified gives the reason.
func (c Connector) VerifyRemoval(ctx context.Context, r Removal) (w wait.Wait, unverified string) {
	scan := func() streamscan.Result { return c.Scanner.Request(ctx, r.Requester, r.Stream) }
	read := func() wait.Wait { return c.checkLeader(ctx, *r.Owner, r.Leader) }
	return r.decide(scan, read)
}

// decide is VerifyRemoval.
func (r Removal) decide(scan func() streamscan.Result, read func() wait.Wait) (w wait.Wait, unverified string) {
	overrides := r.overrides()
	if slices.ContainsFunc(overrides, consent.Consent.Given) {
		return wait.Wait{}, "the annotation " + natsv1beta1.AnnotationAcceptUnverifiedReplicas + " skips the check"
	}

	result := scan()
	switch result.Verdict {
	case streamscan.Verified:
		return wait.Wait{}, ""
	case streamscan.Pending:
		w = r.scanning(result.Cause, result.Measure)
	case streamscan.Damaged:
		w = GateIntact.Closedf("Stream %s did not pass the verification: %s.", r.Stream.Name, result.Cause).
			With(r.damageRemedy(result))
	case streamscan.Failed:
		w = gateChecked.Closedf("Cannot verify stream %s: %s.", r.Stream.Name, result.Cause).With(
			wait.Do("Check the servers, and that the JetStream controller can reach their Pods. It will retry"))
	case streamscan.Unverifiable:
		w = r.takePrecautions(result, read)
	}

	mayHaveBetterReplica := r.isReplicated() && slices.Contains(result.Suspects, r.Leader)
	if w.Blocks() && !mayHaveBetterReplica && len(overrides) > 0 {
		w = w.With(overrides[0].Remedy("To skip the check, trust the leader's replica"))
	}
	return w, result.Cause
}

func (r Removal) isReplicated() bool { return len(r.Stream.Members) > 1 }

func (r Removal) scanning(state string, m wait.Measure) wait.Wait {
	gate := gateScanned
	if m.Item == "" {
		gate = gateScanTurn
	}
	return gate.Closedf("Verifying the replicas of stream %s: %s.", r.Stream.Name, state).Measuring(m)
}

// takePrecautions replaces scans that are impossible. The system account cannot make a leader read, so that needs an
// owner. A single replica is not read, because that could drop the rest of a damaged block.
func (r Removal) takePrecautions(result streamscan.Result, read func() wait.Wait) wait.Wait {
	switch {
	case len(result.Preferred) > 0 && !slices.Contains(result.Preferred, r.Leader):
		return gateChecked.Closedf("Cannot verify the leader of stream %s: %s.", r.Stream.Name, result.Cause).With(
			wait.Do("As a user of its account, move the leader to a replica that has passed",
				"nats", "stream", "cluster", "step-down", "--preferred", result.Preferred[0], "--", r.Stream.Name))
	case r.Owner != nil && r.isReplicated():
		return read()
	case result.IsExpired:
		return r.scanning("the last result has expired", wait.Measure{})
	}
	return wait.Wait{}
}

func (r Removal) damageRemedy(result streamscan.Result) wait.Remedy {
	switch {
	case !r.isReplicated():
		return wait.Do("A copy of its only replica may not finish, so back up what is readable, and restore that")
	case len(result.Suspects) == 0:
		return wait.Do("No repair can merge them. Let each lead in turn and back it up, and then let the best one lead",
			"nats", "stream", "cluster", "step-down", "--", r.Stream.Name)
	}
	return AskForRepair
}

// overrides returns the requester's annotations that skip the check. The first is the one to suggest.
func (r Removal) overrides() (all []consent.Consent) {
	add := func(on client.Object, token string) {
		all = append(all, consent.Consent{
			On:    on,
			Key:   natsv1beta1.AnnotationAcceptUnverifiedReplicas,
			Token: token,
			Loss:  loss.Loss{loss.Unknown("stream", r.Stream.Name, "message")},
		})
	}

	if evacuation, is := r.Requester.(*v1beta1.NatsClusterEvacuation); is {
		add(evacuation, fmt.Sprint(evacuation.UID, ":", r.Stream.Created)) // this stream
		add(evacuation, string(evacuation.UID))                            // all streams
	}
	if r.Owner != nil && r.Owner.Object == r.Requester {
		add(r.Owner.Object, fmt.Sprint(r.Owner.UID(), ":", r.Owner.Object.GetGeneration()))
	}
	return all
}
