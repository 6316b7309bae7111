package render

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// The default ports of Garage's APIs.
const (
	defaultS3Port    = 3900
	defaultRPCPort   = 3901
	defaultWebPort   = 3902
	defaultAdminPort = 3903
	defaultK2VPort   = 3904
)

// listener is the bind address of one Garage API.
type listener struct {
	name    string
	address string
	port    int32
}

// listeners are the same on every node. web and k2v are nil if disabled.
type listeners struct {
	rpc, s3, admin listener
	web, k2v       *listener
}

// listenerSpec is a listener's settings with their field paths. The address takes precedence over the port.
type listenerSpec struct {
	name                 string
	address, addressPath string
	port, defaultPort    int32
	portPath             string
	disabled             bool
}

// Listeners returns a partial Plan that provides only ports, endpoints and Services. It must not render other objects.
func Listeners(cluster *v1beta2.GarageCluster) (*Plan, error) {
	listeners, err := listenersOf(cluster)
	return &Plan{cluster: cluster, listeners: listeners}, err
}

// listenerSpecs returns the settings of all listeners, including the disabled ones.
func listenerSpecs(spec v1beta2.GarageClusterSpec) []listenerSpec {
	network := deref(spec.Network)
	s3 := deref(spec.S3API)
	admin := deref(spec.Admin)
	web := deref(spec.WebAPI)
	k2v := deref(spec.K2VAPI)

	return []listenerSpec{
		{
			name:        PortRPC,
			address:     network.RPCBindAddress,
			addressPath: "spec.network.rpcBindAddress",
			port:        network.RPCBindPort,
			portPath:    "spec.network.rpcBindPort",
			defaultPort: defaultRPCPort,
		},
		{
			name:        PortS3,
			address:     s3.BindAddress,
			addressPath: "spec.s3Api.bindAddress",
			port:        s3.BindPort,
			portPath:    "spec.s3Api.bindPort",
			defaultPort: defaultS3Port,
		},
		{
			name:        PortAdmin,
			address:     admin.BindAddress,
			addressPath: "spec.admin.bindAddress",
			port:        admin.BindPort,
			portPath:    "spec.admin.bindPort",
			defaultPort: defaultAdminPort,
		},
		{
			name:        PortWeb,
			address:     web.BindAddress,
			addressPath: "spec.webApi.bindAddress",
			port:        web.BindPort,
			portPath:    "spec.webApi.bindPort",
			defaultPort: defaultWebPort,
			disabled:    !trueOrUnset(web.Enabled),
		},
		{
			name:        PortK2V,
			address:     k2v.BindAddress,
			addressPath: "spec.k2vApi.bindAddress",
			port:        k2v.BindPort,
			portPath:    "spec.k2vApi.bindPort",
			defaultPort: defaultK2VPort,
			disabled:    spec.K2VAPI == nil,
		},
	}
}

// listenersOf resolves the enabled listeners. It returns an error if an address is invalid, or two share a port.
func listenersOf(cluster *v1beta2.GarageCluster) (listeners, error) {
	found := map[string]*listener{}
	seen := map[int32]string{}
	for _, spec := range listenerSpecs(cluster.Spec) {
		if spec.disabled {
			continue
		}
		l, path, err := spec.listener()
		if err != nil {
			return listeners{}, err
		}
		if other, taken := seen[l.port]; taken {
			return listeners{}, refuse(path, "port %d is already used by the %s listener", l.port, other)
		}
		seen[l.port] = spec.name
		found[spec.name] = &l
	}

	return listeners{
		rpc:   *found[PortRPC],
		s3:    *found[PortS3],
		admin: *found[PortAdmin],
		web:   found[PortWeb],
		k2v:   found[PortK2V],
	}, nil
}

// listener resolves the bind address and returns the path of the field that set it.
func (spec listenerSpec) listener() (listener, string, error) {
	l := listener{name: spec.name, address: spec.address}
	path := spec.addressPath
	if spec.address == "" {
		l.address = fmt.Sprintf("[::]:%d", cmp.Or(spec.port, spec.defaultPort))
		path = spec.portPath
	}

	host, number, valid := splitAddress(l.address)
	isWildcard := host == "::" || host == "0.0.0.0"
	if !valid || !isWildcard {
		return listener{}, path, refuse(path, "%q is not 0.0.0.0 or [::] with a port of 1 to 65535", l.address)
	}

	l.port = int32(number)
	return l, path, nil
}

// all returns the enabled listeners in a stable order.
func (l listeners) all() []listener {
	out := []listener{l.s3, l.rpc, l.admin}
	for _, optional := range []*listener{l.web, l.k2v} {
		if optional != nil {
			out = append(out, *optional)
		}
	}
	return out
}

// S3Port returns the client Service's port number for the S3 API.
func (p *Plan) S3Port() int32 { return p.clientPort(p.listeners.s3).Port }

// ListenerAt returns the port name of the listener with the given number, or "".
func (p *Plan) ListenerAt(port int32) string {
	return lists.FirstOrZero(p.listeners.all(), func(l listener) bool { return l.port == port }).name
}

// VirtualHosts returns the wildcard names under which garage.toml serves buckets and websites. Either may be "".
func (p *Plan) VirtualHosts() (buckets, websites string) {
	wildcard := func(domain string) string {
		if domain == "" {
			return ""
		}
		return "*." + strings.TrimPrefix(domain, ".")
	}

	var c config
	p.addListeners(&c)
	return wildcard(c.S3API.RootDomain), wildcard(deref(c.S3Web).RootDomain)
}
