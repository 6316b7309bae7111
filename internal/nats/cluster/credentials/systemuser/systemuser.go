// Package systemuser keeps the NKeys of the system users that a NatsCluster without spec.auth gets: one for the cluster
// controller and one for balancers. Each seed has its own Secret, which no server mounts.
//
// A missing or invalid seed is generated again. That endangers no data: servers are observed without these users, and
// a new key for the controller changes the Pod template, so the rollout applies it under its gates.
//
// # Safety
//
// Crash: a key is rendered only after its Secret has been written.
//
// Stale cache or two leaders: Secrets are read from the API server, and every write is a create or has a
// resourceVersion precondition.
package systemuser

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/nats-io/nkeys"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// Ensure returns the public keys, and generates the seeds that are missing. A dry run does not store them. The error
// includes an *apply.ForeignError for each Secret that belongs to something else.
func Ensure(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster) (render.SystemUsers, error) {
	controller, errController := ensure(ctx, env, cluster, render.SystemUserSecretName(cluster.Name))
	balancer, errBalancer := ensure(ctx, env, cluster, render.BalancerSecretName(cluster.Name))
	return render.SystemUsers{Controller: controller, Balancer: balancer}, errors.Join(errController, errBalancer)
}

// CheckKept blocks extra configuration that would take the system user from the servers as a side effect.
func CheckKept(snap observe.Snapshot, rendered render.Output) wait.Wait {
	servers := snap.Known().Existing()
	lacks := func(server observe.Server) bool {
		return server.StatefulSet.Spec.Template.Annotations[v1beta1.AnnotationSystemUser] == ""
	}

	allHaveUser := len(servers) > 0 && !slices.ContainsFunc(servers, lacks)
	lostToExtraConfig := rendered.NoSystemUser != render.WhyNoSystemUser(snap.Cluster.Spec)
	if !lostToExtraConfig || !allHaveUser || snap.NeverReady() {
		return wait.Wait{}
	}

	return step.GateSupported.Closed("The servers would lose their system user: " + rendered.NoSystemUser).With(
		wait.EditSpec("To do without reloads, scale-downs and replacements, set spec.systemUser.enabled to false"))
}

func ensure(ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster, name string) (string, error) {
	live := &corev1.Secret{}
	err := env.Live.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: name}, live)
	switch {
	case apierrors.IsNotFound(err):
		return generate(ctx, env, cluster, name, apply.Precondition{})
	case err != nil:
		return "", fmt.Errorf("reading Secret %s: %w", name, err)
	}

	if err := env.Claim(ctx, cluster, live); err != nil {
		return "", err
	}
	if key := sysapi.PublicKey(live.Data[render.KeySeed]); key != "" {
		return key, nil
	}
	return generate(ctx, env, cluster, name, apply.At(live))
}

func generate(
	ctx context.Context, env step.Env, cluster *v1beta1.NatsCluster, name string, at apply.Precondition,
) (string, error) {
	pair, err := nkeys.CreateUser()
	if err != nil {
		return "", fmt.Errorf("generating the key for Secret %s: %w", name, err)
	}

	seed, _ := pair.Seed() // a new pair has one
	if !env.DryRun {
		secret := render.Secret(cluster, name, map[string][]byte{render.KeySeed: seed})
		if err := env.Applier.ApplyAt(ctx, cluster, secret, at); err != nil {
			return "", err
		}
		env.Events.Action(cluster, secret, "SystemUserGenerated", "Create", "Generated a system user in Secret "+name)
	}
	return sysapi.PublicKey(seed), nil
}
