//go:build integration

package garagecluster

import (
	"fmt"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/recordformat"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestNewerGarageRecordIsNotOverwritten(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	cluster := l.cluster(func(cluster *v1beta2.GarageCluster) {
		cluster.Spec.Replication.Factor = 1
		cluster.Spec.Storage.Replicas = new(int32(1))
	})
	l.awaitReady(cluster)
	pvc := l.pvcs()[render.MetadataPVCName("garage-storage-0")]
	record := func() string { return l.pvcs()[pvc.Name].Annotations[v1beta2.AnnotationDiskSettings] }
	l.Eventually(record).Should(gomega.WithTransform(recordformat.Of, gomega.Equal(recordformat.Current)))

	newer := fmt.Sprintf(`{"format":%d,"engine":{"name":"lmdb"}}`, recordformat.Current+1)
	l.Patch(&pvc, fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, v1beta2.AnnotationDiskSettings, newer))

	l.Eventually(func() any { return env.Get(l, cluster.Name, &v1beta2.GarageCluster{}).Status.Waits }).
		Should(gomega.ContainElement(gomega.HaveField("Gate", recordformat.Gate.Name)))
	l.Expect(record()).To(gomega.Equal(newer))
}
