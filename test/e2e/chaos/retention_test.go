//go:build linux && e2e

package chaos

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/interest"
)

// liftRetentionDuringRemovals returns the task of a user who gives Limits retention to the Interest streams that a wait
// names, and changes them back after each evacuation. The user does not wait for a fault to end, so that evacuations
// still overlap with faults.
func liftRetentionDuringRemovals(r *run) func(context.Context) {
	expectInterestRetention(r)

	lifted := map[string]bool{}
	return func(ctx context.Context) {
		cluster := &natscluster.NatsCluster{}
		if r.Client.Get(ctx, client.ObjectKey{Namespace: r.Namespace, Name: "demo"}, cluster) != nil {
			return
		}

		for _, stream := range streamsToLift(cluster.Status.Waits) {
			lifted[stream] = true // an update can time out and still be applied
			_ = r.setRetention(ctx, stream, jetstream.LimitsPolicy)
		}
		if needsLimits(cluster.Status) {
			return
		}

		for stream := range lifted {
			err := r.setRetention(ctx, stream, jetstream.InterestPolicy)
			if err == nil || errors.Is(err, jetstream.ErrStreamNotFound) {
				delete(lifted, stream)
			}
		}
	}
}

// needsLimits reports whether a scale-down or replacement is running, and has yet to evacuate its present server.
func needsLimits(status natscluster.NatsClusterStatus) bool {
	isEvacuated := slices.ContainsFunc(status.Removals, func(entry natscluster.RemovalStatus) bool {
		return entry.Phase == natscluster.RemovalDeleting || entry.Phase == natscluster.RemovalRejoining
	})
	return !isEvacuated && len(status.Removals)+len(wait.Of(status.Waits, "Scaling", "Replacement")) > 0
}

// streamsToLift returns the streams for which the waits have a command that changes the retention.
func streamsToLift(waits common.Waits) (streams []string) {
	for _, w := range waits {
		for _, remedy := range w.Remedies {
			if w.Gate == interest.GateIdle.Name && slices.Contains(remedy.Command, "--retention") {
				streams = append(streams, remedy.Command[len(remedy.Command)-1])
			}
		}
	}
	return streams
}

// setRetention changes a stream's retention, and records the result in the history.
func (r *run) setRetention(ctx context.Context, name string, retention jetstream.RetentionPolicy) error {
	err := r.withStream(ctx, name, func(js jetstream.JetStream, config jetstream.StreamConfig) error {
		if config.Retention == retention {
			return nil
		}
		config.Retention = retention
		_, err := js.UpdateStream(ctx, config)
		return err
	})

	r.history.Printf("the user gives %s %s retention (error: %v)", name, retention, err)
	return err
}

// expectInterestRetention fails the run unless the verified Interest stream has that retention now.
func expectInterestRetention(r *run) {
	r.Must(r.withStream(r.Context(), "ledger-interest", func(_ jetstream.JetStream, config jetstream.StreamConfig) error {
		if config.Retention != jetstream.InterestPolicy {
			r.Errorf("%s still has %s retention", config.Name, config.Retention)
		}
		return nil
	}))
}

// withStream calls use with the settings of a stream in the load generator's account. Each request has five seconds.
func (r *run) withStream(
	ctx context.Context, name string, use func(jetstream.JetStream, jetstream.StreamConfig) error,
) error {
	var secret corev1.Secret
	if err := r.Client.Get(ctx, client.ObjectKey{Namespace: r.Namespace, Name: "ledger"}, &secret); err != nil {
		return err
	}
	conn, err := natsConnect(ctx, r, "demo."+r.Namespace+".svc.cluster.local", secret.Data)
	if err != nil {
		return err
	}
	defer conn.Close()

	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(5*time.Second))
	if err != nil {
		return err
	}
	stream, err := js.Stream(ctx, name)
	if err != nil {
		return err
	}
	return use(js, stream.CachedInfo().Config)
}
