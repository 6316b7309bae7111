package resolver

import (
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
)

// An address is where a connection has found its servers. Unlike their IDs, it stays the same when they restart.
type address struct {
	// listed is a digest of all URLs of the connection, and dialed of the one that it has used.
	listed, dialed string
}

// addressPrefix distinguishes an address from the server IDs in a fingerprint.
const addressPrefix = "address:"

func addressOf(listed []string, dialed string) address {
	const digestLength = 16
	return address{
		listed: digest.Of(lists.Map(listed, connect.Endpoint))[:digestLength],
		dialed: digest.Of(connect.Endpoint(dialed))[:digestLength],
	}
}

// matches reports whether both addresses lead to the same cluster, because they have the same URLs or have used the
// same one. Other URLs in common prove nothing: a list can name two clusters during a move.
func (a address) matches(other address) bool {
	return a.listed == other.listed || a.dialed == other.dialed
}

// Fingerprint returns up to limit strings by which Continues recognizes the servers: their address, and some IDs.
func (s *Servers) Fingerprint(limit int) []string {
	return append([]string{addressPrefix + s.address.listed + ":" + s.address.dialed}, s.ids(limit-1)...)
}

// Continues reports whether the servers are the cluster that had the fingerprint. They are if they have the same
// address, or include one of its processes.
func (s *Servers) Continues(fingerprint []string) bool {
	for _, part := range fingerprint {
		digests, isAddress := strings.CutPrefix(part, addressPrefix)
		listed, dialed, _ := strings.Cut(digests, ":")
		if isAddress && s.address.matches(address{listed: listed, dialed: dialed}) {
			return true
		}
	}
	return s.includesAny(fingerprint)
}
