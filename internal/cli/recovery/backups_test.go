package recovery

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// The Job that reads the backups runs before the user has confirmed anything, and has to pull its image.
func TestOnlyTheJobsSecretsPrecedeTheFirstJob(t *testing.T) {
	const pullSecret = "apiVersion: v1, kind: Secret, type: kubernetes.io/dockerconfigjson"
	r := Recovery{
		Session: &kube.Session{Client: fake.NewClientBuilder().WithScheme(kube.Scheme).Build(), Namespace: "shop"},
		Printer: view.New(io.Discard),
	}
	for _, fields := range []string{
		`apiVersion: backup.holdfast.dev/v1alpha1, kind: HoldfastBackupSchedule, metadata: {name: nightly}, spec: {
			sources: {identities: true}, job: {imagePullSecrets: [{name: of-the-schedule}]},
			destination: {s3: {credentialsSecretRef: {name: offsite}}}}`,
		"apiVersion: v1, kind: Secret, metadata: {name: offsite}",
		"apiVersion: v1, kind: Secret, metadata: {name: of-the-schedule}, type: kubernetes.io/dockercfg",
		pullSecret + ", metadata: {name: of-the-chart}",
		pullSecret + ", metadata: {name: of-the-chart, namespace: other}",
		"apiVersion: v1, kind: Secret, metadata: {name: of-an-application}",
	} {
		manifest := &unstructured.Unstructured{}
		must.Succeed(t, yaml.Unmarshal([]byte("{"+fields+"}"), manifest))
		r.Manifests = append(r.Manifests, manifest)
	}

	var secrets corev1.SecretList
	r.Follow = func(ctx context.Context, _ *v1alpha1.HoldfastRestore) error {
		must.Succeed(t, r.Session.List(ctx, &secrets))
		return errors.New("the first Job has started")
	}
	r.Withdraw = func(*v1alpha1.HoldfastRestore) {}

	err := r.Run(t.Context())

	g := gomega.NewWithT(t)
	g.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("the first Job has started")))
	var names []string
	for _, secret := range secrets.Items {
		names = append(names, nameOf(&secret))
	}
	g.Expect(names).To(gomega.ConsistOf("shop/offsite", "shop/of-the-schedule", "shop/of-the-chart"))
}
