//go:build linux && e2e

package recovery_test

import (
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
)

// loseObjects imitates the loss of the Kubernetes cluster: the namespaces disappear, no finalizer of an operator runs,
// and the servers are killed. The operators then start again.
func (s *site) loseObjects() {
	s.Helper()
	replicas := s.kubectl("get", "deployments", "-n", framework.Namespace,
		"-o=jsonpath={range .items[*]}{.metadata.name}={.spec.replicas} {end}")
	s.kubectl("scale", "deployments", "-n", framework.Namespace, "--all", "--replicas=0")
	s.untilNone("pods", "-n", framework.Namespace)

	for _, namespace := range []string{storage, messaging} {
		for name := range strings.FieldsSeq(s.kubectl("get", kinds+",pvc", "-n", namespace, "-o=name")) {
			s.kubectl("patch", "-n", namespace, name, "--type=merge", "--patch=metadata: {finalizers: null}")
		}
		s.Must(s.DeleteNamespace(s.Context(), namespace))
		s.kubectl("delete", "pods", "-n", namespace, "--all", "--grace-period=1", "--wait=false")
	}

	s.untilNone("namespaces", storage, messaging)
	for pair := range strings.FieldsSeq(replicas) {
		name, count, _ := strings.Cut(pair, "=")
		s.kubectl("scale", "deployment", name, "-n", framework.Namespace, "--replicas="+count)
	}
	s.kubectl("wait", "deployments", "-n", framework.Namespace, "--all", "--for=condition=Available", "--timeout=8m")
}

// deleteNamespaces deletes the namespaces while the operators run.
func (s *site) deleteNamespaces() {
	s.Helper()
	s.Must(s.DeleteNamespace(s.Context(), storage))
	s.Must(s.DeleteNamespace(s.Context(), messaging))
	for _, namespace := range []string{storage, messaging} {
		s.untilNone("pods", "-n", namespace)
		// Without a change, the namespace controller waits for half of the Pods' grace period.
		_, _ = s.Kubectl(s.Context(), "annotate", "namespace", namespace, "pods=gone") // it may be gone already
	}

	s.untilNone("namespaces", storage, messaging)
}

// untilNone waits until "kubectl get" finds nothing.
func (s *site) untilNone(args ...string) {
	s.Helper()
	s.until(5*time.Minute, strings.Join(args, " ")+" to be gone", func(ctx context.Context) (bool, string) {
		out, err := s.Kubectl(ctx, append([]string{"get", "--ignore-not-found"}, args...)...)
		if err != nil {
			return false, err.Error()
		}
		return out == "", out
	})
}

// volumes returns the names of the PersistentVolumes of the two namespaces.
func (s *site) volumes() []string {
	s.Helper()
	return strings.Fields(s.kubectl("get", "pv",
		`-o=jsonpath={.items[?(@.spec.storageClassName=="retained")].metadata.name}`))
}

// deleteVolumeObjects leaves the data on the disks, where the PersistentVolumes in a backup point.
func (s *site) deleteVolumeObjects() {
	s.Helper()
	s.kubectl(append([]string{"delete", "pv", "--timeout=5m"}, s.volumes()...)...)
}

// reserveVolumes lets each released PersistentVolume bind to a new PVC with the name of its old one.
func (s *site) reserveVolumes() {
	s.Helper()
	for _, name := range s.volumes() {
		s.kubectl("patch", "pv", name, "--type=merge", `--patch={"spec":{"claimRef":{"uid":null,"resourceVersion":null}}}`)
	}
}

// saveSeeds returns the seed Secrets without the records Secrets, which change too often to be kept in Git.
func (s *site) saveSeeds() []corev1.Secret {
	s.Helper()
	var list corev1.SecretList
	s.Must(s.Client.List(s.Context(), &list, client.InNamespace(messaging)))
	list.Items = slices.DeleteFunc(list.Items, func(secret corev1.Secret) bool { return secret.Data["seed"] == nil })
	for i, secret := range list.Items {
		list.Items[i].ObjectMeta = metav1.ObjectMeta{
			Namespace: secret.Namespace, Name: secret.Name, Labels: secret.Labels, Annotations: secret.Annotations,
		}
	}
	return list.Items
}

func (s *site) restoreSeeds(seeds []corev1.Secret) {
	s.Helper()
	s.createNamespace(messaging)
	for _, secret := range seeds {
		s.Logf("restoring Secret %s", secret.Name)
		s.Must(s.Client.Create(s.Context(), &secret))
	}
}
