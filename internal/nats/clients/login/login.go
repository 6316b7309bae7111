// Package login has the settings with which the controllers and the backup agent connect to NATS.
package login

import (
	"crypto/tls"
	"crypto/x509"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// Settings are the servers of a NatsConnection and the contents of its Secrets. All but Servers are optional.
type Settings struct {
	Servers []string `json:"servers"`
	// TLS requires TLS, and HandshakeFirst starts it before the server's INFO message.
	TLS            bool `json:"tls,omitempty"`
	HandshakeFirst bool `json:"handshakeFirst,omitempty"`
	// ServerName replaces the host of each URL as the name that the server's certificate must have.
	ServerName string `json:"serverName,omitempty"`
	// CA, Certificate and PrivateKey are in PEM format.
	CA          []byte `json:"ca,omitempty"`
	Certificate []byte `json:"certificate,omitempty"`
	PrivateKey  []byte `json:"privateKey,omitempty"`
	// Credentials is a credentials file. Seed is the seed of a user NKey, possibly with the markers of such a file.
	Credentials []byte `json:"credentials,omitempty"`
	Seed        []byte `json:"seed,omitempty"`
	Username    string `json:"username,omitempty"`
	Password    string `json:"password,omitempty"`
	Token       string `json:"token,omitempty"`
}

// IsWebSocket reports whether the URL of a server has the scheme ws or wss.
func IsWebSocket(server string) bool {
	return strings.HasPrefix(server, "ws://") || strings.HasPrefix(server, "wss://")
}

// Options returns the options for TLS and authentication.
func (s Settings) Options() ([]nats.Option, error) {
	options := []nats.Option{nats.UserInfo(s.Username, s.Password), nats.Token(s.Token)}
	if s.Credentials != nil {
		options = append(options, nats.UserCredentialBytes(s.Credentials))
	}
	if s.Seed != nil {
		pair, err := nkeys.ParseDecoratedUserNKey(s.Seed)
		if err != nil {
			return nil, err
		}
		public, _ := pair.PublicKey() // a parsed seed has one
		options = append(options, nats.Nkey(public, pair.Sign))
	}

	if !s.TLS {
		return options, nil
	}

	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: s.ServerName}
	if s.CA != nil {
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM(s.CA)
	}
	if s.Certificate != nil {
		certificate, err := tls.X509KeyPair(s.Certificate, s.PrivateKey)
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{certificate}
	}

	if s.HandshakeFirst && !lists.All(s.Servers, IsWebSocket) { // nats.go would start TLS a second time
		options = append(options, nats.TLSHandshakeFirst())
	}
	return append(options, nats.Secure(config)), nil
}
