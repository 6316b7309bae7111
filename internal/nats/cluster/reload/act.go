package reload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// Actor updates ConfigMaps and requests reloads.
type Actor struct {
	step.Env
	// Reloader is nil without system credentials, and no reload is requested then.
	Reloader observe.Reloader
}

// HasSystemUser reports whether the server has a user with which the controller can request a reload.
func HasSystemUser(cluster *v1beta1.NatsCluster, server observe.Server) bool {
	hasCredentials := cluster.Spec.Auth != nil && cluster.Spec.Auth.SystemCredentials != nil
	return hasCredentials || render.SystemUserOf(server.Pod) != ""
}

// Renew reloads the servers whose mounted certificates were renewed, and writes no object. in.Rendered needs only the
// usable certificates. A reload reads all certificate files, so a server with an unusable one is skipped.
func (a Actor) Renew(ctx context.Context, in Input) {
	for _, server := range in.Servers {
		if in.canRenewEarly(server, in.routeAuthorities()) && in.CoversListeners(server) {
			_ = a.requestReload(ctx, in, server.Name) // repeated until the server presents the certificate
		}
	}
}

func (in Input) routeAuthorities() string {
	return ptr.Deref(in.Rendered.RoutesTLS, render.Certificate{}).Authorities
}

// UnreloadableExpiry returns the earliest expiry among the certificates that the server presents although their mounted
// Secret has another. It is zero if there is none, or if Renew can reload them. The server must have a Pod.
func (in Input) UnreloadableExpiry(server observe.Server) time.Time {
	if in.canRenewEarly(server, in.routeAuthorities()) {
		return time.Time{}
	}

	var earliest time.Time
	for _, l := range in.listeners(in.Processes[server.Name]) {
		if l.isRenewedIn(server.Pod) && (earliest.IsZero() || l.presented.Before(earliest)) {
			earliest = l.presented
		}
	}
	return earliest
}

// CoversListeners reports whether in.Rendered has a certificate for the server's client and optional TLS listeners.
func (in Input) CoversListeners(server observe.Server) bool {
	process := in.Processes[server.Name]
	for name := range process.ListenerCertNotAfter {
		if in.Rendered.ListenerTLS[name] == nil {
			return false
		}
	}
	return process.ClientCertNotAfter.IsZero() || in.Rendered.ClientTLS != nil
}

func (a Actor) applyChange(
	ctx context.Context, cluster *v1beta1.NatsCluster, in Input, change Change, now time.Time,
) error {
	server := in.Servers.Get(change.Server)
	wanted, _ := in.Rendered.Server(change.Server) // changes exist only for planned servers
	config := wanted.ConfigMap
	switch change.Need {
	case Rewrite:
		if err := a.applyConfigMap(ctx, cluster, WithApplyState(config, server.ConfigMap), server); err != nil {
			return err
		}
		a.Events.Action(cluster, config, "ObjectApplied", "Apply", "Applied ConfigMap "+config.Name)
	case Reload:
		if err := a.applyConfigMap(ctx, cluster, ToReload(config, now), server); err != nil {
			return err
		}
		note := fmt.Sprintf("Reloading server %s to revision %s", server.Name, in.Rendered.Revision)
		a.Events.Action(cluster, config, "ReloadStarted", "Reload", note)
	case Confirm:
		return a.confirm(ctx, cluster, in, wanted, server)
	case Restart:
		if change.Renew {
			_ = a.requestReload(ctx, in, server.Name) // best effort: the pending restart also loads the certificate
		}
	case Nothing: // the server is up to date
	}
	return nil
}

func (a Actor) applyConfigMap(
	ctx context.Context, cluster *v1beta1.NatsCluster, desired *corev1.ConfigMap, server observe.Server,
) error {
	return a.Applier.ApplyAt(ctx, cluster, desired, step.AsRead(server.ConfigMap))
}

// requestReload reloads the server if it is reachable. It logs at debug level, because the request is repeated on every
// reconcile until the kubelet has updated the files.
func (a Actor) requestReload(ctx context.Context, in Input, server string) error {
	process, answers := in.Processes[server]
	if a.Reloader == nil || !answers {
		return nil
	}
	err := a.Reloader(ctx, process.ID)
	err = WithoutValues(err, in.Servers.Get(server))
	log.FromContext(ctx).V(1).Info("Sent reload request", "server", server, "error", err)
	return err
}

// restartOnly matches the part of a server's refusal that precedes the old and new values.
var restartOnly = regexp.MustCompile(`config reload not supported for [\w ]+`)

// WithoutValues removes the settings that a refusal may quote, if the server reads any from a Secret.
func WithoutValues(err error, server observe.Server) error {
	mayQuoteSecret := server.Pod == nil || render.ReadsSecretConfig(server.Pod.Spec)
	if !errors.Is(err, sysapi.ErrRefused) || !mayQuoteSecret {
		return err
	}
	return fmt.Errorf("%w: %s", sysapi.ErrRefused, cmp.Or(restartOnly.FindString(err.Error()), "see its log"))
}

// confirm requests a pending reload. An unanswered request is retried on the next reconcile until the window ends. A
// rejection is recorded on the ConfigMap, which schedules a restart.
func (a Actor) confirm(
	ctx context.Context, cluster *v1beta1.NatsCluster, in Input, wanted render.Server, server observe.Server,
) error {
	process := in.Processes[server.Name]
	upToDate := process.ConfigRevision == in.Rendered.Revision && in.certificatesCurrent(process)
	rejection := a.requestReload(ctx, in, server.Name)
	if !errors.Is(rejection, sysapi.ErrRefused) || upToDate {
		return nil
	}

	config := toRestart(wanted.ConfigMap, fmt.Sprintf("reload failed: %v", rejection))
	if err := a.applyConfigMap(ctx, cluster, config, server); err != nil {
		return err
	}

	note := fmt.Sprintf("Server %s rejected the reload and will be restarted instead: %v", server.Name, rejection)
	a.Events.Warning(cluster, config, "ReloadRejected", "Reload", note)
	return nil
}

// WithApplyState returns a copy of rendered with the reload and restart annotations of present, provided that both have
// the same revision.
func WithApplyState(rendered, present *corev1.ConfigMap) *corev1.ConfigMap {
	out := rendered.DeepCopy()
	if present == nil ||
		present.Annotations[v1beta1.AnnotationConfigRevision] != rendered.Annotations[v1beta1.AnnotationConfigRevision] {
		return out
	}

	for _, key := range []string{
		v1beta1.AnnotationConfigApply, v1beta1.AnnotationReloadSince, v1beta1.AnnotationRestartReason,
	} {
		if value, has := present.Annotations[key]; has {
			metav1.SetMetaDataAnnotation(&out.ObjectMeta, key, value)
		}
	}
	return out
}

// ToReload returns a copy of the ConfigMap that is marked as awaiting a reload.
func ToReload(rendered *corev1.ConfigMap, now time.Time) *corev1.ConfigMap {
	out := rendered.DeepCopy()
	metav1.SetMetaDataAnnotation(&out.ObjectMeta, v1beta1.AnnotationConfigApply, string(v1beta1.ApplyReload))
	metav1.SetMetaDataAnnotation(&out.ObjectMeta, v1beta1.AnnotationReloadSince, now.UTC().Format(time.RFC3339))
	return out
}

// maxReason limits a server's error text in annotations and status, in bytes.
const maxReason = 512

func toRestart(rendered *corev1.ConfigMap, reason string) *corev1.ConfigMap {
	out := rendered.DeepCopy()
	metav1.SetMetaDataAnnotation(&out.ObjectMeta, v1beta1.AnnotationConfigApply, string(v1beta1.ApplyRestart))
	metav1.SetMetaDataAnnotation(&out.ObjectMeta, v1beta1.AnnotationRestartReason, msgfmt.Truncate(reason, maxReason))
	return out
}
