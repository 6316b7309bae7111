package render

import (
	"cmp"
	"maps"
	"net"
	"net/url"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
)

// The kinds of other projects, whose CRDs may not be installed.
var (
	CertificateKind = schema.GroupVersionKind{Group: "cert-manager.io", Version: "v1", Kind: "Certificate"}
	PodMonitorKind  = schema.GroupVersionKind{Group: "monitoring.coreos.com", Version: "v1", Kind: "PodMonitor"}
)

// Listener names that, together with the optional ones, identify a ManagedCertificate.
const (
	Client = nameClient
	Routes = "routes"
)

// A ManagedCertificate is the cert-manager Certificate of one listener.
type ManagedCertificate struct {
	Listener string
	// Object is nil if the listener has no known host name.
	Object *unstructured.Unstructured
}

// ManagedCertificates returns the certificates that the spec requests from cert-manager.
func ManagedCertificates(cluster *v1beta1.NatsCluster) []ManagedCertificate {
	var found []ManagedCertificate
	add := func(listener string, from *v1beta1.CertManager, hosts []string) {
		if from != nil {
			certificate := certificateFor(cluster, listener, *from, hosts)
			found = append(found, ManagedCertificate{Listener: listener, Object: certificate})
		}
	}

	pods := []string{"*." + RouteDomain(cluster), "*." + RouteDomain(cluster) + ".cluster.local"}
	if cluster.Spec.TLS != nil {
		add(Client, cluster.Spec.TLS.CertManager, append(serviceHosts(cluster, cluster.Name), pods...))
	}
	if cluster.Spec.Replicas > 1 {
		add(Routes, cluster.Spec.Routes.TLS.CertManager, pods)
	}

	for _, l := range Listeners(cluster) {
		add(l.Name, l.TLS.CertManager, l.hosts(cluster))
	}
	return found
}

func serviceHosts(cluster *v1beta1.NatsCluster, service string) []string {
	qualified := service + "." + cluster.Namespace
	return []string{service, qualified, qualified + ".svc", qualified + ".svc.cluster.local"}
}

// hosts returns the names under which peers dial the listener.
func (l Listener) hosts(cluster *v1beta1.NatsCluster) []string {
	var hosts []string
	if host, _, err := net.SplitHostPort(l.Advertise); err == nil {
		hosts = append(hosts, host)
	}
	if l.Name != Gateway {
		return append(hosts, serviceHosts(cluster, cluster.Name+"-"+l.Name)...)
	}

	for _, remote := range cluster.Spec.Gateway.Remotes {
		if address, err := url.Parse(remote.URL); err == nil && remote.Name == cluster.Name {
			hosts = append(hosts, address.Hostname())
		}
	}
	return hosts
}

func certificateFor(
	cluster *v1beta1.NatsCluster, listener string, from v1beta1.CertManager, hosts []string,
) *unstructured.Unstructured {
	if len(from.DNSNames) > 0 {
		hosts = from.DNSNames
	}
	if len(hosts) == 0 {
		return nil
	}

	usages := []any{"digital signature", "server auth"}
	if listener == Routes || listener == Gateway {
		usages = append(usages, "client auth")
	}

	spec := object{
		"secretName": secretFor(cluster, listener, v1beta1.CertificateSource{CertManager: &from}),
		"issuerRef": object{
			"name":  from.IssuerRef.Name,
			"kind":  cmp.Or(from.IssuerRef.Kind, "Issuer"),
			"group": cmp.Or(from.IssuerRef.Group, CertificateKind.Group),
		},
		"privateKey":  object{"algorithm": "ECDSA", "size": int64(256)},
		"usages":      usages,
		"duration":    from.Duration,
		"renewBefore": from.RenewBefore,
	}

	maps.DeleteFunc(spec, func(_ string, value any) bool { return value == "" })
	for _, host := range lists.Unique(hosts) {
		field := "dnsNames"
		if net.ParseIP(host) != nil {
			field = "ipAddresses"
		}
		list, _ := spec[field].([]any)
		spec[field] = append(list, host)
	}
	return addon(cluster, CertificateKind, cluster.Name+"-"+listener, spec)
}

// PodMonitor returns the exporter's PodMonitor, or nil if it or the exporter is disabled.
func PodMonitor(cluster *v1beta1.NatsCluster) *unstructured.Unstructured {
	spec := cluster.Spec.Exporter
	if spec.PodMonitor == nil || !defaultTrue(spec.Enabled) {
		return nil
	}

	monitor := addon(cluster, PodMonitorKind, cluster.Name, object{
		"selector":            object{"matchLabels": object{v1beta1.LabelCluster: cluster.Name}},
		"podMetricsEndpoints": []any{object{"port": nameMetrics}},
	})
	monitor.SetLabels(podspec.Overlay(spec.PodMonitor.Labels, monitor.GetLabels()))
	return monitor
}

func addon(
	cluster *v1beta1.NatsCluster, kind schema.GroupVersionKind, name string, spec object,
) *unstructured.Unstructured {
	out := &unstructured.Unstructured{Object: object{"spec": spec}}
	out.SetGroupVersionKind(kind)
	out.SetNamespace(cluster.Namespace)
	out.SetName(name)
	out.SetLabels(Labels(cluster.Name))
	return out
}
