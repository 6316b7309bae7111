package certificates

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// WithdrawClientCAs ends the trust in removed client CAs on the servers whose configuration cannot follow the spec,
// because that is blocked or needs a restart. It replaces only the CA files in their ConfigMaps, and returns the
// reloads that are pending. changes is empty if the reconcile stopped before the reloads.
//
// If isRolloutBlocked, it also applies a listener's first CAs, and writes the files of a server without a system user,
// which package credentialrestart then restarts. Otherwise the rollout does both, and stops if it locks clients out.
// A dry run writes no file that would show the need for such a restart, so it returns the restart too.
//
// A file keeps its name, which then differs from its content's. That shows after a crash that a reload may be pending.
func WithdrawClientCAs(
	ctx context.Context, env step.Env, snap observe.Snapshot, certs Result, changes reload.Plan, isRolloutBlocked bool,
) (pending reload.Plan, failures error) {
	reloader := env.NATS.Reloader(len(snap.Known()))
	for _, server := range snap.Known().Existing() {
		process, answers := snap.Settled.Servers[server.Name]
		isHeld := len(changes.Changes) == 0 || changes.Of(server.Name).Need == reload.Restart
		if !isHeld || !answers || server.ConfigMap == nil || !reload.SafeToReload(server, process) {
			continue
		}
		canReload := reload.HasSystemUser(snap.Cluster, server)
		if !canReload && !isRolloutBlocked {
			continue
		}

		var first map[string][]byte
		if isRolloutBlocked {
			first = usableCAs(certs, canReload)
		}
		next := withStricterCAs(server.ConfigMap, certs, first)
		if next == nil && !reload.TrustsRemovedCAs(server, process) {
			continue
		}

		if canReload {
			pending.Changes = append(pending.Changes, reload.Change{Server: server.Name, Need: reload.Confirm})
		} else if env.DryRun {
			pending.Changes = append(pending.Changes, reload.Change{Server: server.Name, Need: reload.Restart})
		}
		switch {
		case env.DryRun:
		case next != nil:
			next = reload.ToReload(next, env.Clock.Now())
			if err := env.Applier.ApplyAt(ctx, snap.Cluster, next, apply.At(server.ConfigMap)); err != nil {
				failures = errors.Join(failures, fmt.Errorf("updating the client CAs of %s: %w", server.Name, err))
				continue
			}
			if canReload {
				env.Events.Action(snap.Cluster, next, "ReloadStarted", "Reload",
					"Reloading server "+server.Name+" with the spec's client CAs")
			}
		case canReload && reloader != nil:
			_ = reloader(ctx, process.ID) // repeated until the server reports the revision
		}
	}
	return pending, failures
}

// withStricterCAs returns the ConfigMap without the CAs that the spec has removed, or else with the first CAs of its
// listeners, if any are given. It returns nil if nothing changes.
func withStricterCAs(config *corev1.ConfigMap, certs Result, first map[string][]byte) *corev1.ConfigMap {
	next := render.WithClientCAs(config, func(listener string, trusted []byte) []byte {
		return withoutRemovedCAs(trusted, certs.ClientCAs[listener])
	})
	if next == nil && first != nil {
		return render.WithFirstClientCAs(config, first)
	}
	return next
}

// usableCAs returns the bundles by listener, except one that would lock out the controller. That of the client port has
// the controller's certificate only if the spec keeps the system user.
func usableCAs(certs Result, hasSystemUser bool) map[string][]byte {
	bundles := maps.Clone(certs.ClientCAs)
	if hasSystemUser && !slices.ContainsFunc(rootsOf(bundles[render.Client]), isController) {
		delete(bundles, render.Client)
	}
	return bundles
}

func isController(certificate *x509.Certificate) bool {
	return certificate.Subject.CommonName == controllerName
}

// withoutRemovedCAs returns the bundle that replaces trusted, or nil if wanted removes no CA or is unknown. The
// controller's own certificate always stays.
func withoutRemovedCAs(trusted, wanted []byte) []byte {
	next := rootsOf(wanted)
	missing := lists.Filter(rootsOf(trusted), func(ca *x509.Certificate) bool {
		return !slices.ContainsFunc(next, ca.Equal)
	})
	own := lists.Filter(missing, isController)
	if len(next) == 0 || len(own) == len(missing) {
		return nil
	}
	return encodeAll(slices.Concat(next, own)...)
}
