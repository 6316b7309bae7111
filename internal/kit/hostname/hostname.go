// Package hostname finds the Service that a URL or a host name refers to.
package hostname

import (
	"net/url"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"
)

// HeadlessSuffix ends the name of the Service through which the Pods of a cluster have names.
const HeadlessSuffix = "-headless"

// Of returns the host name in a URL, whose scheme is optional. It is "" for an invalid URL.
func Of(address string) string {
	if !strings.Contains(address, "://") {
		address = "//" + address
	}

	parsed, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return parsed.Hostname()
}

// Service returns the Service that a Pod in the namespace would mean by host, with any cluster domain. It parses NAME,
// NAME.NAMESPACE, POD.NAME-headless.NAMESPACE and [POD.]NAME.NAMESPACE.svc[.DOMAIN]. Other hosts have an empty key.
func Service(host, namespace string) client.ObjectKey {
	name, _, inCluster := strings.Cut(strings.TrimSuffix(host, ".")+".", ".svc.")
	parts := strings.Split(strings.TrimSuffix(name, "."), ".")
	isPod := len(parts) == 3 && strings.HasSuffix(parts[1], HeadlessSuffix)
	switch {
	case len(parts) == 1:
		return client.ObjectKey{Name: parts[0], Namespace: namespace}
	case len(parts) == 2 || isPod || inCluster:
		return client.ObjectKey{Name: parts[len(parts)-2], Namespace: parts[len(parts)-1]}
	}
	return client.ObjectKey{}
}

// HasCustomDomain reports whether host names a Service with another domain than the default. That can be the domain of
// this Kubernetes cluster, or of another.
func HasCustomDomain(host string) bool {
	_, domain, _ := strings.Cut(strings.TrimSuffix(host, "."), ".svc.")
	return domain != "" && domain != "cluster.local"
}
