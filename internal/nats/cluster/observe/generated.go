package observe

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// Connect makes Membership available for the servers of the last query. With spec.auth, that query has done so.
func (o *Observer) Connect(ctx context.Context) error {
	if o.system != nil || o.Cluster.Spec.Auth != nil {
		return nil
	}

	ctx, cancel := WithTimeout(ctx, o.extraQueryTime())
	defer cancel()
	accepting, err := o.acceptingGeneratedUser(ctx)
	if err != nil {
		return err
	}

	cluster := o.Cluster.Name
	if o.Cluster.Spec.Replicas == 1 {
		cluster = singleServer
	}

	system, err := o.dial(ctx, o.connectionKey(), cluster, accepting)
	if err != nil {
		return err
	}

	o.system = system
	return nil
}

// acceptingGeneratedUser returns the servers whose Pod started with the current key. They route requests to the others.
func (o *Observer) acceptingGeneratedUser(ctx context.Context) (Servers, error) {
	name := render.SystemUserSecretName(o.Cluster.Name)
	accepting := slices.Clone(o.queried)
	accepting = slices.DeleteFunc(accepting, func(s Server) bool { return render.SystemUserOf(s.Pod) == "" })
	if len(accepting) > 0 {
		seed, err := o.secretKey(ctx, name, render.KeySeed)
		if err != nil {
			return nil, err
		}
		key := sysapi.PublicKey(seed)
		accepting = slices.DeleteFunc(accepting, func(s Server) bool { return render.SystemUserOf(s.Pod) != key })
	}

	if len(accepting) == 0 {
		return nil, fmt.Errorf("no server has restarted with the user in Secret %s yet. If the rollout cannot proceed, "+
			"restart a healthy server with the annotation %s", name, v1beta1.AnnotationForceStep)
	}
	return accepting, nil
}

// credentials returns the options that log in as the system user.
func (o *Observer) credentials(ctx context.Context) (options sysapi.Options, err error) {
	if auth := o.Cluster.Spec.Auth; auth != nil {
		ref := auth.SystemCredentials.SecretKeyRef
		options.Credentials, err = o.secretKey(ctx, ref.Name, ref.Key)
	} else {
		options.Seed, err = o.secretKey(ctx, render.SystemUserSecretName(o.Cluster.Name), render.KeySeed)
	}
	return options, err
}

// varzTime limits the query of Processes.
const varzTime = 2 * time.Second

// Processes returns the responding servers of snap, and those that can be reloaded although their JetStream report is
// missing. A tenant can make that report too large or too slow. The added entries say nothing about JetStream.
func (o *Observer) Processes(ctx context.Context, snap Snapshot) map[string]settled.ServerFacts {
	silent := slices.DeleteFunc(slices.Clone(snap.Known()), func(s Server) bool {
		_, answers := snap.Settled.Servers[s.Name]
		return answers || render.SystemUserOf(s.Pod) == "" || s.Stopped()
	})
	if len(silent) == 0 || o.Cluster.Spec.JetStream == nil {
		return snap.Settled.Servers
	}

	ctx, cancel := latency.WithTimeout(ctx, varzTime)
	defer cancel()

	reloadable := settled.Check(ctx, o.Monitor, targetsByAddress(silent), false /* queryJetStream */)
	all := map[string]settled.ServerFacts{}
	maps.Copy(all, reloadable.Servers)
	maps.Copy(all, snap.Settled.Servers)
	return all
}

// leavesAPI is an optional extension of System.
type leavesAPI interface {
	DisconnectLeaves(ctx context.Context, server, id string, accounts []string) error
}

var _ leavesAPI = (*sysapi.Client)(nil)

// DisconnectLeaves makes the leaf nodes of static accounts log in to a server again. id identifies its process.
func (o *Observer) DisconnectLeaves(ctx context.Context, server, id string, accounts []string) error {
	if err := o.Connect(ctx); err != nil {
		return err
	}

	api, supported := o.system.(leavesAPI)
	if !supported {
		return errors.ErrUnsupported
	}

	ctx, cancel := WithTimeout(ctx, o.ReloadTime/time.Duration(max(1, len(o.queried))))
	defer cancel()
	return api.DisconnectLeaves(ctx, server, id, accounts)
}

// reloadAsGeneratedUser connects and reloads. A failed login, or a failed certificate check on either side, counts as a
// refusal, because waiting would not help.
func (o *Observer) reloadAsGeneratedUser(ctx context.Context, id string) error {
	err := o.Connect(ctx)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	if untrusted || IsTLSRefusal(err) || errors.Is(err, nats.ErrAuthorization) {
		return fmt.Errorf("%w: %w", sysapi.ErrRefused, err)
	}
	if err != nil {
		return err
	}

	err = o.system.Reload(ctx, id)
	if err != nil && !errors.Is(err, sysapi.ErrRefused) {
		o.system.MarkSuspect() // the connected server may be the one without routes
	}
	return err
}
