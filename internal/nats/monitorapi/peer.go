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

// WithPeerID returns a Peer.Name followed by its ID. A placeholder already has that form.
func WithPeerID(name string) string {
	if strings.Contains(name, "(peerID: ") {
		return name
	}
	return name + " (peerID: " + PeerID(name) + ")"
}

// IsPeer reports whether a Peer.Name refers to the server. A process that has never been connected to that server
// reports a placeholder with its peer ID instead of its name.
func IsPeer(name, server string) bool {
	_, id, placeholder := strings.Cut(name, "(peerID: ")
	return name == server || (placeholder && id == PeerID(server)+")")
}
