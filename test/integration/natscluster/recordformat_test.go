//go:build integration

package natscluster

import (
	"fmt"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/recordformat"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestNewerNATSRecordIsNotOverwritten(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("demo", 1))
	l.untilSteady("demo")
	before := l.processes()
	pvc := func() *corev1.PersistentVolumeClaim {
		return env.Get(l, "data-demo-0-0", &corev1.PersistentVolumeClaim{})
	}
	setRecord := func(text string) {
		l.Patch(pvc(), fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, v1beta1.AnnotationHistory, text))
	}
	current := pvc().Annotations[v1beta1.AnnotationHistory]
	l.Expect(recordformat.Of(current)).To(gomega.Equal(recordformat.Current))

	newer := fmt.Sprintf(`{"format":%d,"version":{"major":3}}`, recordformat.Current+1)
	setRecord(newer)

	waits := func() any { return env.Get(l, "demo", &v1beta1.NatsCluster{}).Status.Waits }
	l.Eventually(waits).Should(gomega.ContainElement(gomega.HaveField("Gate", recordformat.Gate.Name)))
	l.Expect(pvc().Annotations).To(gomega.HaveKeyWithValue(v1beta1.AnnotationHistory, newer))

	setRecord(current)
	l.Eventually(waits).Should(gomega.BeEmpty())
	l.Expect(l.processes()).To(gomega.Equal(before))
}
