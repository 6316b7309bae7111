//go:build integration

package natscluster

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// With system credentials, the controller connects to the client port while TLS is being turned on or off on it.
func TestToggleClientTLS(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startTrusting(t)
	l.Add(tlsSecret("demo-client", pair(t, newAuthority(t), "demo."+l.Namespace+".svc", time.Hour)))

	for _, listener := range []*v1beta1.ListenerTLS{{SecretRef: common.SecretReference{Name: "demo-client"}}, nil} {
		from := l.mark()
		l.change("demo", func(spec *v1beta1.NatsClusterSpec) { spec.TLS = listener })
		cluster := l.untilSteady("demo")
		if encrypted := strings.HasPrefix(cluster.Status.Endpoints.Client, "tls://"); encrypted != (listener != nil) {
			t.Errorf("client endpoint is %s", cluster.Status.Endpoints.Client)
		}
		if stops := l.stops(from); len(stops) != 3 {
			t.Errorf("restarted: %v", stops)
		}

		l.oneAtATime(from)
	}
}

// Users often delete the old Secret as soon as they reference a new one. The servers stay reachable, because the
// controller has a copy of the old CA. Without that copy, they are once one server presents the new certificate.
func TestOldCertificateSecretDeleted(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l, _ := startTrusting(t)
	host := "demo." + l.Namespace + ".svc"
	named := func(name string) func(*v1beta1.NatsClusterSpec) {
		return func(spec *v1beta1.NatsClusterSpec) {
			spec.TLS = &v1beta1.ListenerTLS{SecretRef: common.SecretReference{Name: name}}
		}
	}
	l.Add(tlsSecret("first", pair(t, newAuthority(t), host, time.Hour)))

	l.change("demo", named("first"))
	l.untilSteady("demo")

	from := l.mark()
	l.Add(tlsSecret("second", pair(t, newAuthority(t), host, time.Hour)))
	l.change("demo", named("second"))
	l.delete(env.Get(l, "first", &corev1.Secret{}))
	l.untilSteady("demo")
	l.oneAtATime(from)

	from = l.mark()
	l.Add(tlsSecret("third", pair(t, newAuthority(t), host, time.Hour)))
	l.delete(env.Get(l, "second", &corev1.Secret{})) // first, or the rollout could start before it is gone
	l.delete(env.Get(l, "demo-client-cas", &corev1.Secret{}))

	l.change("demo", named("third"))
	l.until("demo", "unreachable with the new CA", func(c *v1beta1.NatsCluster) bool {
		settled := condition(c, v1beta1.ConditionSettled)
		return settled.ObservedGeneration == c.Generation && settled.Status == metav1.ConditionUnknown &&
			strings.Contains(settled.Message, "Secret second does not exist")
	})
	if stops := l.stops(from); len(stops) != 0 {
		t.Errorf("restarted: %v", stops)
	}

	l.edit(l.cluster("demo"), func(o client.Object) {
		o.SetAnnotations(map[string]string{v1beta1.AnnotationForceStep: "demo-2"})
	})
	l.untilSteady("demo")

	l.oneAtATime(from)
}
