package workload

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

func TestNewExternalServiceWaitsForTheRestartThatRemovesTheAnonymousUser(t *testing.T) {
	template := func(staticAuth string) corev1.PodTemplateSpec {
		var pod corev1.PodTemplateSpec
		pod.Annotations = map[string]string{v1beta1.AnnotationStaticAuth: staticAuth}
		pod.Spec.Volumes = []corev1.Volume{{Name: "accounts", VolumeSource: corev1.VolumeSource{
			Secret: &corev1.SecretVolumeSource{SecretName: render.AccountsSecretName("demo")},
		}}}
		return pod
	}
	service := &corev1.Service{Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Name: render.Client}}}}

	for startedWith, want := range map[string]bool{"anonymous": true, "logins": false} {
		pod := template(startedWith)
		running := server(0)
		running.Pod = &corev1.Pod{ObjectMeta: pod.ObjectMeta, Spec: pod.Spec}

		if got := runsWithoutLogins(running, template("logins"), service); got != want {
			t.Errorf("started with %s: runsWithoutLogins = %t, want %t", startedWith, got, want)
		}
	}
}
