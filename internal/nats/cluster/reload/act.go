package reload

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/sysapi"
)

// Reloader requests configuration reloads. sysapi.Client implements it.
type Reloader interface {
	// Reload reloads the process with the given server ID. It returns sysapi.ErrRefused if the server rejects it.
	Reload(ctx context.Context, id string) error
}

// Act applies every change in the plan except restarts. It continues after an error on one server. reloader is nil
// without system credentials, and no reload is requested then.
func Act(ctx context.Context, applier *apply.Applier, reloader Reloader, cluster *v1beta1.NatsCluster, in Input, plan Plan, now time.Time) error {
	var errs []error
	for _, change := range plan.Changes {
		server := in.Servers.Get(change.Server)
		wanted, _ := in.Rendered.Server(change.Server) // changes exist only for planned servers
		switch change.Need {
		case Rewrite:
			errs = append(errs, put(ctx, applier, cluster, WithApplyState(wanted.ConfigMap, server.ConfigMap), server))
		case Reload:
			errs = append(errs, put(ctx, applier, cluster, toReload(wanted.ConfigMap, now), server))
		case Confirm:
			errs = append(errs, requestReload(ctx, applier, reloader, cluster, in, wanted, server))
		case Restart:
			if change.Renew && reloader != nil {
				_ = reloader.Reload(ctx, in.Processes[change.Server].ID) // best effort: the pending restart also loads it
			}
		case Nothing:
		}
	}
	return errors.Join(errs...)
}

func put(ctx context.Context, applier *apply.Applier, cluster *v1beta1.NatsCluster, desired *corev1.ConfigMap, server observe.Server) error {
	at := apply.Precondition{}
	if server.ConfigMap != nil {
		at = apply.At(server.ConfigMap)
	}
	return applier.ApplyAt(ctx, cluster, desired, at)
}

// requestReload reloads the server. An unanswered request is retried on the next reconcile until the window ends. A
// rejection is recorded on the ConfigMap, which schedules a restart.
func requestReload(ctx context.Context, applier *apply.Applier, reloader Reloader, cluster *v1beta1.NatsCluster, in Input, wanted render.Server, server observe.Server) error {
	process, answers := in.Processes[server.Name]
	if reloader == nil || !answers {
		return nil
	}
	err := reloader.Reload(ctx, process.ID)
	if err == nil || !errors.Is(err, sysapi.ErrRefused) || process.ConfigRevision == in.Rendered.Revision && in.certificatesCurrent(process) {
		return nil
	}
	return put(ctx, applier, cluster, toRestart(wanted.ConfigMap, fmt.Sprintf("reload failed: %v", err)), server)
}

// WithApplyState returns a copy of rendered with the reload and restart annotations of present, provided that both have
// the same revision.
func WithApplyState(rendered, present *corev1.ConfigMap) *corev1.ConfigMap {
	out := rendered.DeepCopy()
	if present == nil || present.Annotations[v1beta1.AnnotationConfigRevision] != rendered.Annotations[v1beta1.AnnotationConfigRevision] {
		return out
	}
	for _, key := range []string{v1beta1.AnnotationConfigApply, v1beta1.AnnotationReloadSince, v1beta1.AnnotationRestartReason} {
		if value, has := present.Annotations[key]; has {
			annotate(out, key, value)
		}
	}
	return out
}

func toReload(rendered *corev1.ConfigMap, now time.Time) *corev1.ConfigMap {
	out := rendered.DeepCopy()
	annotate(out, v1beta1.AnnotationConfigApply, string(v1beta1.ApplyReload))
	annotate(out, v1beta1.AnnotationReloadSince, now.UTC().Format(time.RFC3339))
	return out
}

// maxReason limits a server's error text in annotations and status, in bytes.
const maxReason = 512

func toRestart(rendered *corev1.ConfigMap, reason string) *corev1.ConfigMap {
	out := rendered.DeepCopy()
	annotate(out, v1beta1.AnnotationConfigApply, string(v1beta1.ApplyRestart))
	annotate(out, v1beta1.AnnotationRestartReason, msgfmt.UpTo(reason, maxReason))
	return out
}

func annotate(config *corev1.ConfigMap, key, value string) {
	if config.Annotations == nil {
		config.Annotations = map[string]string{}
	}
	config.Annotations[key] = value
}
