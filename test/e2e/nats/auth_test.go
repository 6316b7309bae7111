//go:build linux && e2e

package nats_test

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestOperatorKeyRotationLosesNoMessages applies the sample with all three controllers running, and then follows the
// rotation guide under load.
func TestOperatorKeyRotationLosesNoMessages(t *testing.T) {
	tier.FullOnly(t)
	f := faults.Start(t, framework.NATS())
	ctx := f.Context()
	kubectl := func(args ...string) {
		t.Helper()
		_, err := f.Kubectl(ctx, append(args, "--namespace", f.Namespace)...)
		f.Must(err)
	}
	await := func(condition string, objects ...string) {
		t.Helper()
		kubectl(append([]string{"wait", "--timeout=5m", "--for=condition=" + condition}, objects...)...)
	}
	f.Must(f.Use(ctx, f.System.With("jetstream").With("auth")))
	f.Must(f.Apply(ctx, f.Namespace, os.DirFS(f.Box.Root), "config/samples/auth-managed.yaml"))

	cluster := f.UpToDate(3 * time.Minute)
	await("Distributed", "natsaccount/orders")
	await("Ready", "natsstream/orders")

	f.ApplyManifest("auth-users.yaml")
	await("Ready", "natsusers,natsconnections", "--all")

	load := f.StartLoad(cluster)
	processes := f.Running()
	kubectl("patch", "natsaccount/orders", "--type=merge", "--patch=spec: {limits: {connections: 1000}}")
	await("Distributed", "natsaccount/orders")

	kubectl("delete", "--timeout=5m", "natsuser/shop", "natsuser/jetstream-controller")
	f.UpToDate(time.Minute)
	f.ExpectRestarted(processes)

	pair, err := nkeys.CreateOperator()
	f.Must(err)
	seed, err := pair.Seed()
	f.Must(err)
	kubectl("create", "secret", "generic", "next", "--from-literal=seed="+string(seed))
	const (
		retiring = "{name: first, retiring: true, secretKeyRef: {name: demo-operator-signing-1, key: seed}}"
		next     = "{name: next, secretKeyRef: {name: next, key: seed}}"
	)
	f.Must(load.Mark(ctx, "rotation"))

	for _, keys := range []string{retiring + ", " + next, next} {
		before := f.UpToDate(time.Minute)
		processes := f.Running()
		kubectl("patch", "natsoperator/demo", "--type=merge", "--patch=spec: {keys: {signing: ["+keys+"]}}")
		f.Must(untilNextRevision(ctx, f, before))
		f.ExpectRestarted(processes, "demo-0", "demo-1", "demo-2")
		await("RetiringKeysInUse=False", "natsoperator/demo")
	}

	f.Must(load.EndAfterMinimumWrites(ctx))
	f.ExpectLoadIntact(load)
}

// untilNextRevision waits for a rollout that does not come from a change to the NatsCluster's spec.
func untilNextRevision(ctx context.Context, f *framework.Test, before *v1beta1.NatsCluster) error {
	_, err := f.UntilCluster(ctx, 5*time.Minute, f.Namespace, before.Name, "on a new revision",
		func(cluster *v1beta1.NatsCluster) (bool, string) {
			done, state := framework.UpToDate(cluster)
			return done && cluster.Status.Config.Revision != before.Status.Config.Revision, state
		})
	return err
}
