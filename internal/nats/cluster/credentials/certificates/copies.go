package certificates

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// A copier maintains the Secrets that are derived from the referenced ones.
type copier struct {
	step.Env
	snap observe.Snapshot
	// create is false while the spec is blocked. Only existing Secrets are updated then.
	create bool
}

// A decision is a method of rotation that returns the next content of a copy.
type decision func(rotation) (map[string][]byte, wait.Wait)

// sync updates the copies of the usable certificates, and replaces those in result with them.
func (c copier) sync(ctx context.Context, in Input, result *Result) error {
	var errs []error
	errs = append(errs, c.readClientCAs(ctx, result))

	update := func(name string, from Reference, decide decision) *render.Certificate {
		source, _ := from.Secret.Get()
		secret, w, err := c.update(ctx, name, source, decide)
		errs = append(errs, err)
		switch {
		case err != nil:
			return nil
		case secret == nil: // the spec is blocked
			return routesCertificate(source)
		case w.Blocks():
			result.Rotations = append(result.Rotations, w)
		}
		return routesCertificate(secret)
	}

	cluster := c.snap.Cluster.Name
	if result.Listeners[render.Gateway] != nil {
		mounted := update(render.MountedSecretName(cluster, render.Gateway), in.Listeners[render.Gateway], rotation.gateway)
		if mounted != nil {
			result.Listeners[render.Gateway] = mounted
		} else {
			delete(result.Listeners, render.Gateway)
		}
	}

	if in.Routes != nil && result.Routes != nil {
		result.Routes = update(render.MountedSecretName(cluster, render.Routes), *in.Routes, rotation.routes)
	}
	if result.Client != nil && result.Client.CA && render.HasSystemUser(c.snap.Cluster.Spec) {
		update(render.ClientCAsSecretName(cluster), *in.Client, rotation.clientCAs)
	}
	return errors.Join(errs...)
}

// update writes the named copy if its content must change. It returns the new content, or nil if there is no copy.
func (c copier) update(
	ctx context.Context, name string, source *corev1.Secret, decide decision,
) (*corev1.Secret, wait.Wait, error) {
	cluster := c.snap.Cluster
	current, err := c.read(ctx, name)
	if err != nil {
		return nil, wait.Wait{}, err
	}
	if current == nil && !c.create {
		return nil, wait.Wait{}, nil
	}

	data, w := decide(rotation{snap: c.snap, source: source, current: current, now: c.Clock.Now()})
	next := render.Secret(cluster, name, data)
	if c.DryRun {
		return next, w, nil
	}
	if current != nil {
		if same, err := c.Applier.Matches(cluster, next, current); same && err == nil {
			return next, w, nil
		}
	}

	if err := c.Applier.ApplyAt(ctx, cluster, next, step.AsRead(current)); err != nil {
		return nil, wait.Wait{}, err
	}

	c.Events.Action(cluster, next, "ObjectApplied", "Apply", "Applied Secret "+name)
	return next, w, nil
}

// read returns the named copy, or nil if it does not exist. It reclaims the copy of an earlier NatsCluster.
func (c copier) read(ctx context.Context, name string) (*corev1.Secret, error) {
	cluster := c.snap.Cluster
	read := fact.Object[corev1.Secret](ctx, c.Live, client.ObjectKey{Namespace: cluster.Namespace, Name: name})
	secret, known := read.Get()
	switch {
	case !known:
		return nil, fmt.Errorf("reading Secret %s: %s", name, read.Why())
	case secret != nil && c.Applier.Identity(cluster).Relation(cluster, secret) == owner.Unrelated:
		return nil, apply.ForeignErrors("Secret", cluster.Namespace, []string{name})
	case secret == nil || c.DryRun:
		return secret, nil
	}

	_, err := c.Applier.Reclaim(ctx, cluster, secret)
	return secret, err
}
