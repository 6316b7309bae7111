//go:build integration

package backup

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/backupenv"
)

// A zone has the records of a cluster's DNS. Other names do not exist.
type zone struct{ ips, names map[string]string }

func (z zone) LookupHost(_ context.Context, host string) ([]string, error) {
	if ip, found := z.ips[host]; found {
		return []string{ip}, nil
	}
	return nil, &net.DNSError{IsNotFound: true}
}

func (z zone) LookupCNAME(_ context.Context, host string) (string, error) {
	return cmp.Or(z.names[host], host+"."), nil
}

func (z zone) LookupAddr(_ context.Context, ip string) ([]string, error) {
	return []string{z.names[ip]}, nil
}

var clusterDNS = zone{
	ips: map[string]string{
		"routed.example.com":  "192.0.2.1",
		"s3.wild.example.com": "192.0.2.1",
		"ingress.example.com": "192.0.2.1",
		"lb.example.com":      "192.0.2.2",
		"claimed.example.com": "198.51.100.1",
	},
	names: map[string]string{
		"minio.unwatched": "minio.unwatched.svc.cluster.local.",
		"203.0.113.1":     "minio.unwatched.svc.cluster.local.",
		"198.51.100.1":    "endpoint.claim.unwatched.svc.cluster.local.",
	},
}

// exposeTenant creates a Service and an Ingress. Both also claim an address that is outside the cluster.
func exposeTenant(f *env.Fixture) *corev1.Service {
	service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: "minio"}, Spec: corev1.ServiceSpec{
		Type:        corev1.ServiceTypeLoadBalancer,
		Selector:    map[string]string{"app": "minio"},
		Ports:       []corev1.ServicePort{{Port: 80}},
		ExternalIPs: []string{"198.51.100.1"},
	}}

	ingress := newIngress("routed.example.com", "*.wild.example.com", "claimed.example.com")
	f.Add(service, ingress)

	service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{Hostname: "lb.example.com"}}
	f.Must(f.Client.Status().Update(f.Context(), service))
	ingress.Status.LoadBalancer.Ingress = []networkingv1.IngressLoadBalancerIngress{{Hostname: "ingress.example.com"}}
	f.Must(f.Client.Status().Update(f.Context(), ingress))
	return service
}

func newIngress(hosts ...string) *networkingv1.Ingress {
	ingress := &networkingv1.Ingress{ObjectMeta: metav1.ObjectMeta{Name: "minio"}}
	for _, host := range hosts {
		ingress.Spec.Rules = append(ingress.Spec.Rules, networkingv1.IngressRule{Host: host})
	}
	return ingress
}

func TestDestinationInThisClusterIsRecognized(t *testing.T) {
	f := env.NewFixture(t, time.Minute)
	service := exposeTenant(f.In(f.Env.Namespace(t)))
	headless := corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Selector: service.Spec.Selector}
	f.Add(newIngress("own.example.com"), &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: "own"}, Spec: headless})

	user := f.Env.ControllerUser(t, env.Release{
		Chart: "holdfast-backup", Watched: []string{f.Namespace, service.Namespace},
	})
	program := backupenv.NewProgram(t, time.Hour)
	program.Backups.Namespaces = []string{"deleted", f.Namespace, service.Namespace}
	program.Backups.DNS = clusterDNS
	env.Run(t, user, program, env.Hooks{}, f.Namespace)

	const inside, outside = v1alpha1.ReasonInSameCluster, v1alpha1.ReasonExternal
	cases := []struct{ host, reason string }{
		{host: "minio." + service.Namespace, reason: inside},
		{host: service.Spec.ClusterIP, reason: inside},
		{host: "LB.example.com", reason: inside},
		{host: "minio.unwatched", reason: inside},
		{host: "203.0.113.1", reason: inside},
		{host: "own.example.com", reason: inside},
		{host: "routed.example.com", reason: inside},
		{host: "s3.wild.example.com", reason: inside},
		{host: "lb.example.com:9000", reason: outside},
		{host: "routed.example.com:9000", reason: outside},
		{host: "claimed.example.com", reason: outside},
		{host: "missing.example.com", reason: v1alpha1.ReasonLookupFailed},
		{host: "198.51.100.1", reason: outside},
		{host: "own-0.own", reason: inside},
	}

	for i, c := range cases {
		f.Create(v1alpha1.KindSchedule, fmt.Sprint("case-", i), "sources: {identities: true}",
			`destination: {encryption: {secretRef: {name: password}}, `+
				`s3: {endpoint: "http://`+c.host+`", bucket: backups, credentialsSecretRef: {name: s3}}}`)
	}
	for i, c := range cases {
		f.Await(v1alpha1.KindSchedule, fmt.Sprint("case-", i), v1alpha1.ConditionDestinationExternal, c.reason)
		f.Delete(v1alpha1.KindSchedule, fmt.Sprint("case-", i))
	}
}
