package monitorapi

import (
	"crypto/sha256"
	"strings"
)

// PeerID returns the Raft peer ID that nats-server derives from a server name.
func PeerID(server string) string {
	const base62 = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	const length = 8
	sum := sha256.Sum256([]byte(server))
	var id strings.Builder
	for _, b := range sum[:length] {
		id.WriteByte(base62[int(b)%len(base62)])
	}
	return id.String()
}

// IsUnnamed reports whether a Peer.Name is a placeholder.
func IsUnnamed(name string) bool { return strings.Contains(name, "(peerID: ") }

// IsPeer reports whether a Peer.Name refers to the server. A process that has never been connected to that server
// reports a placeholder with its peer ID instead of its name.
func IsPeer(name, server string) bool {
	_, id, placeholder := strings.Cut(name, "(peerID: ")
	return name == server || (placeholder && id == PeerID(server)+")")
}
