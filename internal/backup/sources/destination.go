package sources

import (
	"cmp"
	"context"
	"crypto/x509"
	"net/url"
	"path"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// gateDestination waits for the Secrets, the PVC or the ServiceAccount that a destination needs.
var gateDestination = wait.Gate{
	Name: "DestinationReady", Patience: resource.Patience, Reason: v1alpha1.ReasonDestinationNotReady,
}

// missing returns the problem of a Secret or PVC that a spec names. Only a schedule's spec can be edited.
func (a Access) missing(format string, args ...any) error {
	remedy := "Create it, or correct its name in the schedule"
	restore, isRestore := a.Owner.(*v1alpha1.HoldfastRestore)
	_, isCopy := a.Owner.(*v1alpha1.HoldfastCopy)
	if isCopy || (isRestore && restore.Spec.ScheduleName == "") {
		remedy = "Create it. If the name is wrong, delete this resource and create it with the right one"
	}
	return resource.Blocked(gateDestination.Closedf(format, args...).With(wait.Do(remedy)))
}

// Destination reads the Secrets of a destination, in which folder is a schedule's. The caller mounts a PVC.
func (a Access) Destination(ctx context.Context, spec v1alpha1.Destination, folder string) (task.Destination, error) {
	to := task.Destination{Path: path.Join(spec.Prefix, folder), Bucket: spec.S3.Bucket, ObjectLock: spec.S3.ObjectLock}
	var failure error
	// read returns the first of the keys that a Secret has. It sets failure, and reads nothing once that is set.
	// The keys are fixed, so that a spec cannot send another kind of secret to an endpoint of its choice.
	read := func(name string, keys ...string) string {
		var secret corev1.Secret
		if name == "" || failure != nil {
			return ""
		}
		failure = a.readLocal(ctx, "Secret", name, &secret)
		for _, key := range keys {
			if value := strings.TrimRight(string(secret.Data[key]), "\r\n"); value != "" {
				return value
			}
		}

		failure = cmp.Or(failure, a.missing("Secret %s has no key %s", name, strings.Join(keys, " or ")))
		return ""
	}
	if claim := spec.PersistentVolumeClaim.ClaimName; claim != "" {
		failure = a.readLocal(ctx, "PVC", claim, &corev1.PersistentVolumeClaim{})
	} else {
		to.S3 = &task.S3{
			Endpoint: spec.S3.Endpoint, Region: spec.S3.Region, VirtualHosted: spec.S3.VirtualHosted,
			AccessKeyID:     read(spec.S3.CredentialsSecretRef.Name, "access-key-id", "AWS_ACCESS_KEY_ID"),
			SecretAccessKey: read(spec.S3.CredentialsSecretRef.Name, "secret-access-key", "AWS_SECRET_ACCESS_KEY"),
			CA:              []byte(read(spec.S3.CASecretRef.Name, "ca.crt")),
			Proxy:           spec.S3.Proxy,
			PodIdentity:     spec.S3.CredentialsSecretRef.Name == "",
		}
	}
	if to.S3 != nil && len(to.S3.CA) > 0 && !x509.NewCertPool().AppendCertsFromPEM(to.S3.CA) {
		unusable := gateDestination.Closedf("The key ca.crt of Secret %s has no certificate in PEM format",
			spec.S3.CASecretRef.Name)
		return to, resource.Blocked(unusable.With(wait.Do("Correct the Secret")))
	}
	to.Password = read(spec.Encryption.SecretRef.Name, "password")
	return to, failure
}

func (a Access) readLocal(ctx context.Context, kind, name string, into client.Object) error {
	err := a.Live.Get(ctx, client.ObjectKey{Namespace: a.Owner.GetNamespace(), Name: name}, into)
	if apierrors.IsNotFound(err) {
		return a.missing("%s %s does not exist", kind, name)
	}
	return err
}

const advice = " Use a destination elsewhere, or copy the backups there."

// MessageInNetwork describes a destination that the Network includes.
const MessageInNetwork = "The destination is a Service or an Ingress, which can be lost with this Kubernetes cluster." +
	advice

// Locality returns the reason and the message of the condition DestinationExternal, judging by the form of the address.
// External applies only if the Network does not include that address.
func Locality(spec v1alpha1.Destination, clusters []*Cluster) (reason, message string) {
	if spec.S3.Endpoint == "" {
		return v1alpha1.ReasonInSameCluster,
			"The destination is a PVC, which can be lost with this Kubernetes cluster." + advice
	}

	host := hostOf(spec.S3.Endpoint)
	for _, cluster := range clusters {
		source := hostOf(cluster.Target.S3)
		if host == source || host+".svc" == source || host == hostOf(cluster.Target.ClientS3) {
			return v1alpha1.ReasonInSourceCluster,
				"The destination is in GarageCluster " + cluster.Name.String() + ", which it backs up." + advice
		}
	}
	if strings.HasSuffix(host, ".svc") || !strings.ContainsAny(host, ".:") {
		return v1alpha1.ReasonInSameCluster,
			"The destination is a Service, which can be lost with this Kubernetes cluster." + advice
	}
	return v1alpha1.ReasonExternal, "The destination's address matches no source, Service or Ingress."
}

// hostOf returns the host name in a URL, without the cluster's domain.
func hostOf(endpoint string) string {
	parsed, err := url.Parse(endpoint)
	if err != nil {
		return endpoint
	}
	if service, _, found := strings.Cut(parsed.Hostname(), ".svc."); found {
		return service + ".svc"
	}
	return parsed.Hostname()
}
