package sources

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	// lookupTimeout bounds the DNS queries for one endpoint, and again those for the load balancers that may serve it.
	lookupTimeout  = 2 * time.Second
	objectsPerPage = 500
)

// A Resolver is the part of net.Resolver that a Network uses.
type Resolver interface {
	LookupHost(ctx context.Context, host string) ([]string, error)
	LookupCNAME(ctx context.Context, host string) (string, error)
	LookupAddr(ctx context.Context, address string) ([]string, error)
}

// A Network recognizes the addresses of this Kubernetes cluster.
//
// A tenant can write any host into an Ingress, and any external IP into a Service. Those count only in the schedule's
// own namespace. Elsewhere, the endpoint must lead to a name or an address that Kubernetes has assigned.
type Network struct {
	Reader client.Reader
	// Namespaces are those whose Services and Ingresses are read. Empty means all.
	Namespaces []string
	DNS        Resolver
}

// Includes reports whether a schedule in the namespace reaches a Service or an Ingress at the URL. It returns an
// error if nothing matched and a query failed.
func (n Network) Includes(ctx context.Context, namespace, address string) (bool, error) {
	parsed, err := url.Parse(address)
	if err != nil {
		return false, err
	}

	e := &endpoint{dns: n.DNS, namespace: namespace, host: normalize(parsed.Hostname()), port: portOf(parsed)}
	e.resolve(ctx, len(n.Namespaces) == 0)
	if e.isServiceInDNS {
		return true, nil
	}

	watched := n.Namespaces
	if len(watched) == 0 {
		watched = []string{metav1.NamespaceAll}
	}
	for _, one := range watched {
		found, err := n.search(ctx, one, e)
		if found {
			return true, nil
		}

		// Another watched namespace may have been deleted with its Role.
		isDeleted := apierrors.IsForbidden(err) && one != namespace && one != metav1.NamespaceAll
		if err != nil && !isDeleted {
			return false, fmt.Errorf("listing Services and Ingresses: %w", err)
		}
	}

	if e.leadsToBalancer(ctx) {
		return true, nil
	}
	return false, e.lookupErr
}

func (n Network) search(ctx context.Context, namespace string, e *endpoint) (bool, error) {
	found, err := anyPage(ctx, n.Reader, namespace, &corev1.ServiceList{}, func(page *corev1.ServiceList) bool {
		return slices.ContainsFunc(page.Items, e.isService)
	})
	if found || err != nil {
		return found, err
	}

	return anyPage(ctx, n.Reader, namespace, &networkingv1.IngressList{}, func(page *networkingv1.IngressList) bool {
		e.collectBalancers(page.Items)
		return slices.ContainsFunc(page.Items, e.isOwnIngress)
	})
}

// anyPage reports whether any page of a list matches.
func anyPage[L client.ObjectList](
	ctx context.Context, reader client.Reader, namespace string, empty L, matches func(L) bool,
) (bool, error) {
	var next client.Continue
	for {
		page := empty.DeepCopyObject().(L)
		if err := reader.List(ctx, page, client.InNamespace(namespace), client.Limit(objectsPerPage), next); err != nil {
			return false, err
		}
		if matches(page) {
			return true, nil
		}

		next = client.Continue(page.GetContinue())
		if next == "" {
			return false, nil
		}
	}
}

func normalize(host string) string { return strings.TrimSuffix(strings.ToLower(host), ".") }

func portOf(address *url.URL) string {
	if address.Scheme == "http" {
		return cmp.Or(address.Port(), "80")
	}
	return cmp.Or(address.Port(), "443")
}

// An endpoint is a destination, and what one search has learned about it.
type endpoint struct {
	dns                   Resolver
	namespace, host, port string

	// addresses has the host, its canonical name and its IP addresses.
	addresses      []string
	isServiceInDNS bool
	// balancers has the assigned addresses of the Ingresses that route the host.
	balancers []string
	// lookupErr is from a DNS query that got no answer.
	lookupErr error
}

// clusterIPName matches the reverse record of a cluster IP. The record of a Service's endpoint has one more label.
var clusterIPName = regexp.MustCompile(`^[^.]+\.[^.]+\.svc\.`)

// resolve queries the cluster's DNS, which also knows the Services of the namespaces that are not watched.
func (e *endpoint) resolve(ctx context.Context, watchesAll bool) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	if ip := net.ParseIP(e.host); ip != nil {
		e.addresses = []string{ip.String()}
		if watchesAll {
			return
		}

		names, err := e.dns.LookupAddr(ctx, e.host)
		e.noteLookup(err)
		e.isServiceInDNS = slices.ContainsFunc(names, clusterIPName.MatchString)
		return
	}

	ips, err := e.dns.LookupHost(ctx, e.host)
	e.lookupErr = err // a name that does not exist here may exist for the Job
	canonical, err := e.dns.LookupCNAME(ctx, e.host)
	e.noteLookup(err)
	e.addresses = append([]string{e.host, normalize(canonical)}, ips...)
	e.isServiceInDNS = strings.HasPrefix(canonical, e.host+".svc.") // the search path has completed a short name
}

func (e *endpoint) noteLookup(err error) {
	if failure, failed := errors.AsType[*net.DNSError](err); failed && !failure.IsNotFound {
		e.lookupErr = err
	}
}

func (e *endpoint) hasAddress(address string) bool {
	return address != "" && slices.Contains(e.addresses, address)
}

// isService reports whether the endpoint leads to the Pods of a Service.
func (e *endpoint) isService(s corev1.Service) bool {
	if len(s.Spec.Selector) == 0 {
		return false
	}
	if e.host == s.Name+"."+s.Namespace || slices.ContainsFunc(s.Spec.ClusterIPs, e.hasAddress) {
		return true
	}

	_, domain, _ := strings.Cut(e.host, ".")
	if s.Namespace == e.namespace && domain == s.Name { // a Pod's name, which only the Job's search path completes
		return true
	}

	var external []string
	if s.Namespace == e.namespace {
		external = slices.Clone(s.Spec.ExternalIPs)
	}
	for _, balancer := range s.Status.LoadBalancer.Ingress {
		external = append(external, balancer.IP, balancer.Hostname)
	}

	// Other ports of an external address can lead elsewhere.
	isPort := func(port corev1.ServicePort) bool { return strconv.Itoa(int(port.Port)) == e.port }
	return slices.ContainsFunc(external, e.hasAddress) && slices.ContainsFunc(s.Spec.Ports, isPort)
}

func hasRule(ingress networkingv1.Ingress, host string) bool {
	return slices.ContainsFunc(ingress.Spec.Rules, func(rule networkingv1.IngressRule) bool { return rule.Host == host })
}

func (e *endpoint) isOwnIngress(ingress networkingv1.Ingress) bool {
	return ingress.Namespace == e.namespace && hasRule(ingress, e.host)
}

func (e *endpoint) collectBalancers(ingresses []networkingv1.Ingress) {
	_, domain, _ := strings.Cut(e.host, ".")
	for _, ingress := range ingresses {
		if hasRule(ingress, e.host) || hasRule(ingress, "*."+domain) {
			for _, balancer := range ingress.Status.LoadBalancer.Ingress {
				e.balancers = append(e.balancers, cmp.Or(balancer.IP, balancer.Hostname))
			}
		}
	}
}

// leadsToBalancer reports whether the endpoint is the HTTP or HTTPS port of one of e.balancers.
func (e *endpoint) leadsToBalancer(ctx context.Context) bool {
	if e.port != "80" && e.port != "443" {
		return false
	}
	if slices.ContainsFunc(e.balancers, e.hasAddress) {
		return true
	}

	// An alias record has the addresses of a load balancer without its name.
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	for _, balancer := range e.balancers {
		ips, err := e.dns.LookupHost(ctx, balancer)
		e.noteLookup(err)
		if slices.ContainsFunc(ips, e.hasAddress) {
			return true
		}
	}
	return false
}
