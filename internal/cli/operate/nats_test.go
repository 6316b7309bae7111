package operate

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
)

func TestLostServerGetsTheAcknowledgementThatTheControllerExpects(t *testing.T) {
	for _, labels := range []map[string]string{{v1beta1.LabelCluster: "q"}, nil} {
		cluster, pvc := &v1beta1.NatsCluster{}, &corev1.PersistentVolumeClaim{}
		cluster.Name, cluster.UID, cluster.Spec.Replicas, cluster.Spec.JetStream = "q", "cluster", 3, &v1beta1.JetStream{}
		cluster.Spec.Auth = &v1beta1.Auth{SystemCredentials: &natsv1beta1.Credentials{}}
		pvc.Name, pvc.UID, pvc.Labels = "data-q-1-0", "volume", labels
		api := fake.NewClientBuilder().WithObjects(pvc).Build()
		servers, known := observe.Read(t.Context(), api, "", cluster).Get()
		request := &Request{Cluster: &status.Cluster{Object: cluster}}
		request, err := request.replaceServer(t.Context(), api, &status.Member{Name: "q-1"}, Options{Lost: true})
		if err != nil || !known {
			t.Fatal(err, known)
		}
		want := removal.Acknowledgement(cluster, servers.Get("q-1")).Token
		if got := fmt.Sprint(request.patch(cluster)); !strings.Contains(got, want) {
			t.Errorf("labels %v: got %s, want %s", labels, got, want)
		}
	}
}
