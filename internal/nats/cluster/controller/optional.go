package controller

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/outcome"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/certificates"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/encryption"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload"
)

// readExtraConfig reads the Secret of spec.extraConfig.
func (rc *reconciliation) readExtraConfig(ctx context.Context) outcome.Outcome {
	ref := rc.cluster.Spec.ExtraConfig.SecretKeyRef
	if ref.Name == "" {
		return outcome.Continue()
	}
	var secret corev1.Secret
	err := rc.Live.Get(ctx, client.ObjectKey{Namespace: rc.cluster.Namespace, Name: ref.Name}, &secret)
	if client.IgnoreNotFound(err) != nil {
		return rc.failed(err)
	}
	// An empty value is more likely a failed sync than a request to turn off authentication.
	if rc.secretConfig = secret.Data[ref.Key]; len(bytes.TrimSpace(rc.secretConfig)) == 0 {
		return rc.block(workload.Blocker{
			Reason: v1beta1.ReasonExtraConfigNotReady,
			Message: fmt.Sprintf("Key %s of Secret %s is missing or empty. Create it, or correct spec.extraConfig.",
				ref.Key, ref.Name),
		})
	}
	return outcome.Continue()
}

// recordEncryptionKeys runs before any step that can block, because the record decides whether a key may be dropped.
func (rc *reconciliation) recordEncryptionKeys(ctx context.Context) outcome.Outcome {
	servers, _ := rc.report.Servers.Get()
	if err := encryption.Record(ctx, rc.Client, Owner, servers, rc.report.Settled); err != nil {
		return rc.failed(err)
	}
	return outcome.Continue()
}

func (rc *reconciliation) readEncryptionKeys(ctx context.Context) outcome.Outcome {
	var blocker *workload.Blocker
	if rc.keys, blocker = encryption.ReadKeys(ctx, rc.Live, rc.cluster); blocker != nil {
		return rc.block(*blocker)
	}
	return outcome.Continue()
}

// ensureOptional maintains the Services, Secrets, Certificates and PodMonitor of optional features.
func (rc *reconciliation) ensureOptional(ctx context.Context, servers observe.Servers) error {
	inventory := &workload.Inventory{Applier: rc.applier(), Events: rc.Events, Cluster: rc.cluster, Servers: servers}
	errs := []error{rc.requestCertificates(ctx, inventory), rc.ensurePodMonitor(ctx, inventory)}
	for _, object := range rc.report.Rendered.Optional {
		errs = append(errs, inventory.Apply(ctx, object))
	}
	err := errors.Join(errs...)
	if err == nil {
		err = inventory.Prune(ctx)
	}
	if err != nil {
		inventory.Entries = append(inventory.Entries, rc.cluster.Status.Inventory...)
	}
	rc.report.Inventory = new(slices.Compact(slices.Sorted(slices.Values(inventory.Entries))))
	return err
}

func (rc *reconciliation) requestCertificates(ctx context.Context, inventory *workload.Inventory) error {
	var errs []error
	for _, wanted := range render.ManagedCertificates(rc.cluster) {
		if wanted.Object == nil {
			rc.certs.Block(wanted.Listener, "The gateway certificate needs a host name: "+
				"set gateway.advertise, or add this cluster to gateway.remotes")
			continue
		}
		err := inventory.Apply(ctx, wanted.Object)
		if notInstalled(err) {
			rc.certs.Block(wanted.Listener, "cert-manager is not installed: install it, or use secretRef for the "+
				wanted.Listener+" certificate")
			continue
		}
		errs = append(errs, err)
		rc.certs.Explain(wanted.Listener,
			fmt.Sprintf("see kubectl describe certificate %s -n %s", wanted.Object.GetName(), rc.cluster.Namespace))
	}
	rc.report.Waiting = rc.certs.Waiting
	return errors.Join(errs...)
}

// notInstalled reports whether a write failed for lack of a CRD. NotFound means that the CRD was known earlier.
func notInstalled(err error) bool { return apimeta.IsNoMatchError(err) || apierrors.IsNotFound(err) }

func (rc *reconciliation) ensurePodMonitor(ctx context.Context, inventory *workload.Inventory) error {
	monitor := render.PodMonitor(rc.cluster)
	if monitor == nil {
		return nil
	}
	condition := &metav1.Condition{
		Type: v1beta1.ConditionPodMonitorReady, Status: metav1.ConditionTrue, Reason: v1beta1.ReasonPodMonitorApplied,
		Message: "The PodMonitor is up to date.",
	}
	if err := inventory.Apply(ctx, monitor); notInstalled(err) {
		condition.Status, condition.Reason = metav1.ConditionFalse, v1beta1.ReasonPodMonitorUnavailable
		condition.Message = "The PodMonitor CRD is missing. Install the Prometheus Operator, or remove exporter.podMonitor."
	} else if err != nil {
		return err
	}
	rc.report.PodMonitor = condition
	return nil
}

// renewWhileBlocked renews and reloads the mounted certificates if the reconcile stopped before it could. A cluster can
// stay blocked for longer than they are valid.
func (rc *reconciliation) renewWhileBlocked(ctx context.Context) {
	servers, _ := rc.report.Servers.Get()
	certs := rc.certs
	switch {
	case len(servers.Existing()) == 0:
		return
	case rc.report.Blocker != nil:
		cluster := rc.cluster.DeepCopy()
		if render.RoutesSecretOf(servers.Existing()[0].StatefulSet) != render.RoutesSecret(cluster) {
			cluster.Spec.Routes.TLS.Enabled = new(false) // create no Secret for the blocked spec
		}
		var err error
		if certs, err = certificates.Ensure(ctx, rc.applier(), rc.Events, cluster, rc.Clock.Now()); err != nil {
			log.FromContext(ctx).Error(err, "Cannot renew the route certificate")
		}
	case len(certs.Waiting) == 0 && rc.report.Failure.Text == "":
		return
	}
	if rc.system != nil {
		actor := reload.Actor{Reloader: timedReloader{rc.system, rc.timeouts.reloads / time.Duration(len(servers))}}
		actor.Renew(ctx, reload.Input{
			Rendered: render.Output{ClientTLS: certs.Client, RoutesTLS: certs.Routes, ListenerTLS: certs.Listeners},
			Servers:  servers, Processes: rc.report.Settled.Servers, Credentials: true,
		})
	}
}
