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
// names, and changes them back after the scale-down or replacement. The user does not wait for a fault to end, so that
// evacuations still overlap with faults.
func liftRetentionDuringRemovals(r *run) func(context.Context) {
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
		if len(cluster.Status.Removals) > 0 || len(wait.Of(cluster.Status.Waits, "Scaling", "Replacement")) > 0 {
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

// setRetention changes a stream of the load generator's account, and records the result in the history.
func (r *run) setRetention(ctx context.Context, name string, retention jetstream.RetentionPolicy) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()

	var secret corev1.Secret
	if err := r.Client.Get(ctx, client.ObjectKey{Namespace: r.Namespace, Name: "ledger"}, &secret); err != nil {
		return err
	}
	conn, err := natsConnect(ctx, r, "demo."+r.Namespace+".svc.cluster.local", secret.Data)
	if err != nil {
		return err
	}
	defer conn.Close()

	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	stream, err := js.Stream(ctx, name)
	if err != nil || stream.CachedInfo().Config.Retention == retention {
		return err
	}

	config := stream.CachedInfo().Config
	config.Retention = retention
	_, err = js.UpdateStream(ctx, config)
	r.history.Printf("the user gives %s %s retention (error: %v)", name, retention, err)
	return err
}
