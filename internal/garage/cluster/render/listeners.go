package render

import (
	"cmp"
	"fmt"
	"net"
	"strconv"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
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
	name, addressPath, address, portPath string
	port, unset                          int32
	off                                  bool
}

// Listeners returns a partial Plan that provides only ports and endpoints. It must not be used to render objects.
func Listeners(cluster *v1beta2.GarageCluster) (*Plan, error) {
	listeners, err := listenersOf(cluster)
	return &Plan{cluster: cluster, listeners: listeners}, err
}

func listenersOf(cluster *v1beta2.GarageCluster) (listeners, error) {
	spec := cluster.Spec
	network, s3, admin, web, k2v := deref(spec.Network), deref(spec.S3API), deref(spec.Admin), deref(spec.WebAPI),
		deref(spec.K2VAPI)
	found, seen := map[string]*listener{}, map[int32]string{}
	for _, w := range []listenerSpec{
		{
			PortRPC, "spec.network.rpcBindAddress", network.RPCBindAddress, "spec.network.rpcBindPort",
			network.RPCBindPort, 3901, false,
		},
		{PortS3, "spec.s3Api.bindAddress", s3.BindAddress, "spec.s3Api.bindPort", s3.BindPort, 3900, false},
		{PortAdmin, "spec.admin.bindAddress", admin.BindAddress, "spec.admin.bindPort", admin.BindPort, 3903, false},
		{
			PortWeb, "spec.webApi.bindAddress", web.BindAddress, "spec.webApi.bindPort", web.BindPort, 3902,
			!trueOrUnset(web.Enabled),
		},
		{PortK2V, "spec.k2vApi.bindAddress", k2v.BindAddress, "spec.k2vApi.bindPort", k2v.BindPort, 3904, spec.K2VAPI == nil},
	} {
		if w.off {
			continue
		}
		l, path, err := w.listener()
		if err != nil {
			return listeners{}, err
		}
		if other, taken := seen[l.port]; taken {
			return listeners{}, refuse(path, "port %d is already used by the %s listener", l.port, other)
		}
		seen[l.port], found[w.name] = w.name, &l
	}
	return listeners{
		rpc: *found[PortRPC], s3: *found[PortS3], admin: *found[PortAdmin], web: found[PortWeb], k2v: found[PortK2V],
	}, nil
}

// listener resolves the bind address and returns the path of the field that set it.
func (w listenerSpec) listener() (listener, string, error) {
	l, path := listener{name: w.name, address: w.address}, w.addressPath
	if w.address == "" {
		l.address, path = fmt.Sprintf("[::]:%d", cmp.Or(w.port, w.unset)), w.portPath
	}
	host, port, err := net.SplitHostPort(l.address)
	number, numberErr := strconv.Atoi(port)
	if err != nil || numberErr != nil || number < 1 || number > 65535 || (host != "::" && host != "0.0.0.0") {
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

// WebPort returns the client Service's port number for the websites, or 0 if they are disabled.
func (p *Plan) WebPort() int32 { return p.clientPort(deref(p.listeners.web)).Port }

// ListenerAt returns the port name of the listener with the given number, or "".
func (p *Plan) ListenerAt(port int32) string {
	return lists.FirstOrZero(p.listeners.all(), func(l listener) bool { return l.port == port }).name
}
