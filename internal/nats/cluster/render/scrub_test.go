package render_test

import (
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/scrub/agent"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

func TestSidecarReadsTheKeysAndKeepsThePodGuaranteed(t *testing.T) {
	g := gomega.NewWithT(t)
	in := quickstartWith(func(in *render.Input, spec *v1beta1.NatsClusterSpec) {
		in.Keys = render.Keys{Current: "\xff\"new", Previous: "old"}
		spec.JetStream.Encryption = &v1beta1.JetStreamEncryption{}
		spec.Resources = corev1.ResourceRequirements{Limits: podspec.Resources("1", "4Gi")}
		spec.Exporter.Enabled = new(false)
	})

	out := mustRender(t, in)
	set := out.Servers[0].StatefulSet
	render.SetScrub(set, in.Cluster, "controller:1")
	pod := set.Spec.Template.Spec

	sidecar := podspec.Container(pod.Containers, agent.Command)
	g.Expect(sidecar.Resources.Requests).To(gomega.Equal(sidecar.Resources.Limits))
	g.Expect(sidecar.VolumeMounts).To(gomega.And(gomega.HaveLen(2), gomega.HaveEach(gomega.HaveField("ReadOnly", true))))
	g.Expect(sidecar.Env).
		To(gomega.ContainElement(corev1.EnvVar{Name: agent.EnvKeyFile, Value: pod.Containers[0].Command[2]}))
	settings := find[*corev1.Secret](t, out.Optional).Data[render.ExtraConfigKey(pod)]
	g.Expect(scrub.ParseKeys(settings)).To(gomega.Equal([][]byte{[]byte(in.Keys.Current), []byte("old")}))
}
