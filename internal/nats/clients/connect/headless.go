package connect

import (
	"fmt"
	"net"
	"regexp"

	"github.com/holdfast-dev/holdfast/internal/kit/hostname"
)

// serviceAddress matches NAME.NAMESPACE.svc[.DOMAIN]:PORT.
var serviceAddress = regexp.MustCompile(`^([^.]+)(\.[^.]+\.svc[.:].*)$`)

// headlessDialer connects to the Service NAME-headless instead of NAME. For a NatsCluster, that Service includes the
// servers that are not ready. The URL is unchanged, so TLS still verifies the original name.
type headlessDialer func(network, address string) (net.Conn, error)

// Dial implements nats.CustomDialer.
func (dial headlessDialer) Dial(network, address string) (net.Conn, error) {
	parts := serviceAddress.FindStringSubmatch(address)
	if parts == nil {
		return nil, fmt.Errorf("%s is not the address of a Service", address)
	}
	return dial(network, parts[1]+hostname.HeadlessSuffix+parts[2])
}
