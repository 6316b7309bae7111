//go:build linux

package framework

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"
)

// ServedCertificate returns the certificate of a listener, verified with config. Set sendsInfo for a client port, which
// sends a plaintext INFO line before the TLS handshake.
func (e *Env) ServedCertificate(
	ctx context.Context, address string, config *tls.Config, sendsInfo bool,
) (*x509.Certificate, error) {
	connection, err := e.Cluster.Dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer connection.Close()
	if err := connection.SetDeadline(time.Now().Add(5 * time.Second)); err != nil {
		return nil, err
	}
	if sendsInfo {
		if _, err := bufio.NewReader(connection).ReadString('\n'); err != nil {
			return nil, fmt.Errorf("reading INFO from %s: %w", address, err)
		}
	}
	client := tls.Client(connection, config)
	if err := client.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS handshake with %s: %w", address, err)
	}
	return client.ConnectionState().PeerCertificates[0], nil
}
