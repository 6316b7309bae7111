package monitorapi

import (
	"context"
	"maps"
	"time"
)

// ListenerVarz is the section of /varz that describes an optional listener.
type ListenerVarz struct {
	// Port is 0 if the listener is disabled.
	Port int `json:"port,omitempty"`
	// CertificateNotAfter is the expiry time of the certificate, or zero without TLS.
	CertificateNotAfter time.Time `json:"tls_cert_not_after,omitzero"`
}

// ListenerExpiry returns the certificate expiry times of the optional listeners by configuration section, or nil.
func (v *Varz) ListenerExpiry() map[string]time.Time {
	found := map[string]time.Time{
		"gateway": v.Gateway.CertificateNotAfter, "leafnodes": v.Leaf.CertificateNotAfter,
		"websocket": v.WebSocket.CertificateNotAfter, "mqtt": v.MQTT.CertificateNotAfter,
	}
	maps.DeleteFunc(found, func(_ string, expiry time.Time) bool { return expiry.IsZero() })
	if len(found) == 0 {
		return nil
	}
	return found
}

// Gatewayz is the /gatewayz reply. It has a server's connections by the name of the remote cluster.
type Gatewayz struct {
	Outbound map[string]struct{}   `json:"outbound_gateways"`
	Inbound  map[string][]struct{} `json:"inbound_gateways"`
}

// Leafz is the /leafz reply.
type Leafz struct {
	Leafs []Leaf `json:"leafs"`
}

// Leaf is one leaf node connection.
type Leaf struct {
	// IsSpoke is true if the reporting server dialed a hub.
	IsSpoke bool `json:"is_spoke"`
	// Account is the local account.
	Account string `json:"account"`
}

// Gatewayz reads /gatewayz of the server at base.
func (c Client) Gatewayz(ctx context.Context, base string) (Gatewayz, error) {
	var reply Gatewayz
	err := c.get(ctx, requestTimeout, base, "/gatewayz", nil, &reply)
	return reply, err
}

// Leafz reads /leafz of the server at base.
func (c Client) Leafz(ctx context.Context, base string) (Leafz, error) {
	var reply Leafz
	err := c.get(ctx, requestTimeout, base, "/leafz", nil, &reply)
	return reply, err
}
