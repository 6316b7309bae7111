package workload

import (
	"context"
	"errors"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	apimeta "k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/certificates"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
)

// An inventory applies the objects of optional features and cleans up those that are no longer wanted. Most of their
// kinds are not cached, so it works from status.inventory and sends no request for a feature that was never used.
type inventory struct {
	step.Env
	Cluster *v1beta1.NatsCluster
	Servers observe.Servers
	// Entries lists the objects that are still needed, as Kind/name.
	Entries []string
}

// sync maintains the Services, Secrets, Certificates and PodMonitor of optional features.
func (i *inventory) sync(ctx context.Context, rendered render.Output, into *Result) error {
	var errs []error
	errs = append(errs, i.requestCertificates(ctx, &into.Certificates))
	errs = append(errs, i.ensurePodMonitor(ctx, into))
	isWaiting := i.isEditWaiting(into.Certificates)
	for _, object := range rendered.Optional {
		if _, isService := object.(*corev1.Service); !isService || !isWaiting {
			errs = append(errs, i.add(ctx, object))
		}
	}

	if i.Cluster.Spec.StaticAuth != nil || slices.ContainsFunc(i.Servers, observe.Server.MountsAccounts) {
		i.Entries = append(i.Entries, "Secret/"+render.AccountsSecretName(i.Cluster.Name)) // package accounts writes it
	}

	err := errors.Join(errs...)
	if err == nil && !isWaiting {
		err = i.prune(ctx)
	}
	if err != nil || isWaiting {
		i.Entries = append(i.Entries, i.Cluster.Status.Inventory...)
	}

	into.Inventory = new(lists.Unique(i.Entries))
	return err
}

// isEditWaiting reports whether running servers cannot get the spec for lack of a certificate. Their Services and
// NetworkPolicy must then admit no new client.
func (i *inventory) isEditWaiting(certs certificates.Result) bool {
	return len(certs.Waiting) > 0 && len(i.Servers.Running()) > 0
}

// requestCertificates applies the cert-manager Certificates, and records in certs why any of them is not issued.
func (i *inventory) requestCertificates(ctx context.Context, certs *certificates.Result) error {
	var errs []error
	for _, wanted := range render.ManagedCertificates(i.Cluster) {
		if wanted.Object == nil {
			certs.Block(wanted.Listener, "The gateway certificate needs a host name",
				"Set gateway.advertise, or add this cluster to gateway.remotes")
			continue
		}

		err := i.add(ctx, wanted.Object)
		if notInstalled(err) {
			certs.Block(wanted.Listener, "cert-manager is not installed",
				"Install it, or use secretRef for the "+wanted.Listener+" certificate")
			continue
		}

		errs = append(errs, err)
		certs.Advise(wanted.Listener,
			wait.Do("Find out why cert-manager has not issued it", wait.Kubectl("describe", wanted.Object)...))
	}
	return errors.Join(errs...)
}

// notInstalled reports whether a write failed for lack of a CRD. NotFound means that the CRD was known earlier.
func notInstalled(err error) bool { return apimeta.IsNoMatchError(err) || apierrors.IsNotFound(err) }

func (i *inventory) ensurePodMonitor(ctx context.Context, into *Result) error {
	monitor := render.PodMonitor(i.Cluster)
	if monitor == nil {
		return nil
	}

	condition := &metav1.Condition{
		Type:    v1beta1.ConditionMonitoringReady,
		Status:  metav1.ConditionTrue,
		Reason:  v1beta1.ReasonPodMonitorApplied,
		Message: "The PodMonitor is up to date.",
	}

	if err := i.add(ctx, monitor); notInstalled(err) {
		condition.Status = metav1.ConditionFalse
		condition.Reason = v1beta1.ReasonPodMonitorUnavailable
		condition.Message = "The PodMonitor CRD is missing. Install the Prometheus Operator, or remove exporter.podMonitor."
	} else if err != nil {
		return err
	}

	into.PodMonitor = condition
	return nil
}

// add creates or updates the object and records it.
func (i *inventory) add(ctx context.Context, object client.Object) error {
	if secret, ok := object.(*corev1.Secret); ok {
		if err := i.keepMountedKeys(ctx, secret); err != nil {
			return err
		}
	}
	i.Entries = append(i.Entries, object.GetObjectKind().GroupVersionKind().Kind+"/"+object.GetName())
	return i.Apply(ctx, i.Cluster, object)
}

// keepMountedKeys adds the files that a server with an older configuration needs to start. Credentials are not among
// them, so a withdrawn grant removes them immediately.
func (i *inventory) keepMountedKeys(ctx context.Context, secret *corev1.Secret) error {
	var live corev1.Secret
	if err := i.Live.Get(ctx, client.ObjectKeyFromObject(secret), &live); err != nil {
		return client.IgnoreNotFound(err)
	}

	for key, value := range live.Data {
		if secret.Data[key] == nil && !strings.HasSuffix(key, render.CredentialsSuffix) && i.mounted(key) {
			secret.Data[key] = value
		}
	}
	return nil
}

// mounted reports whether a server's configuration, template or Pod uses the file with this Secret key.
func (i *inventory) mounted(key string) bool {
	return slices.ContainsFunc(i.Servers, func(s observe.Server) bool {
		inConfig := s.ConfigMap != nil && strings.Contains(s.ConfigMap.Data[render.ConfigKey], "/"+key)
		inTemplate := s.StatefulSet != nil && render.ExtraConfigKey(s.StatefulSet.Spec.Template.Spec) == key
		inPod := s.Pod != nil && render.ExtraConfigKey(s.Pod.Spec) == key
		return inConfig || inTemplate || inPod
	})
}

// prune cleans up the objects in status.inventory that were not applied.
func (i *inventory) prune(ctx context.Context) error {
	var errs []error
	for _, entry := range i.Cluster.Status.Inventory {
		if slices.Contains(i.Entries, entry) {
			continue
		}

		kind, name, _ := strings.Cut(entry, "/")
		if kind == "Secret" {
			errs = append(errs, i.emptySecret(ctx, name))
		} else {
			errs = append(errs, i.delete(ctx, kind, name))
		}
	}
	return errors.Join(errs...)
}

// emptySecret removes the unused keys of a Secret, which the controller has no permission to delete.
func (i *inventory) emptySecret(ctx context.Context, name string) error {
	secret := render.Secret(i.Cluster, name, map[string][]byte{})
	before := i.Entries
	err := i.add(ctx, secret)
	if len(secret.Data) == 0 {
		i.Entries = before // an empty Secret needs no further cleanup
	}
	if len(apply.Foreign(err)) > 0 {
		return nil
	}
	return err
}

var deletable = map[string]schema.GroupVersionKind{
	"Service":                   corev1.SchemeGroupVersion.WithKind("Service"),
	render.CertificateKind.Kind: render.CertificateKind,
	render.PodMonitorKind.Kind:  render.PodMonitorKind,
}

func (i *inventory) delete(ctx context.Context, kind, name string) error {
	object := &unstructured.Unstructured{}
	object.SetGroupVersionKind(deletable[kind])
	err := i.Live.Get(ctx, client.ObjectKey{Namespace: i.Cluster.Namespace, Name: name}, object)
	if apimeta.IsNoMatchError(err) {
		return nil
	}
	if err != nil {
		return client.IgnoreNotFound(err)
	}
	if !observe.Owns(i.Applier.OwnerID, i.Cluster, object) {
		return nil
	}
	return i.Delete(ctx, i.Cluster, kind, object)
}
