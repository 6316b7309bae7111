package status

import (
	"testing"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	nats "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func TestSafeRemedyOfAResourceAppearsAtOnce(t *testing.T) {
	problem := resource.Waiting("ConnectionFailed", "The host name cannot be resolved.").
		With(wait.Do("Correct spec.servers"), wait.Do("Give up the data").Discarding(loss.Item{}))
	waits := wait.Publish(nil, nil, time.Now(), []wait.Wait{problem.Wait}, nil)

	for _, report := range []Report{
		{Objects: []Object{{Kind: "NatsConnection", Waits: waits}}},
		{Resources: []Resources{{Kind: "NatsConnection", Problems: []Problem{{Name: "a", Message: "No.", Waits: waits}}}}},
	} {
		expectText(t, report, "Next Correct spec.servers", "!Give up", "!Action needed")
	}
}

func TestSecondDisruptionBudgetIsNamed(t *testing.T) {
	budget := func(name, key, value string) client.Object {
		return &policyv1.PodDisruptionBudget{ObjectMeta: named(name, nil), Spec: policyv1.PodDisruptionBudgetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: map[string]string{key: value}},
		}}
	}
	objects := append(settledNATS(t, "Any", up, up, up),
		budget("demo", nats.LabelCluster, "demo"), budget("unrelated", "app", "shop"))
	expectStatus(t, "nats", objects, "Healthy", "!Warning")

	expectStatus(t, "nats", append(objects, budget("extra", nats.LabelServer, "demo-1")),
		"Warning Kubernetes refuses to evict demo-1", "Pods: demo, extra.")
}

func TestUnseenOutageIsNotStated(t *testing.T) {
	silent := garageIn(nil, up, up, up)
	for _, object := range silent {
		if node, is := object.(*v1beta1.GarageNode); is {
			node.Status.Conditions[0].Status = metav1.ConditionFalse
		}
	}

	expectStatus(t, "garage", silent, "Unknown", "cannot tell whether clients can work", "!Unavailable")
	expectStatus(t, "garage", garageIn(nil, down, down, down), "Unavailable", clientsFail)
	expectStatus(t, "nats", settledNATS(t, nats.ReasonObservationFailed, up, up, up), "Unknown", "!clients can")
}
