package settled

import "github.com/holdfast-dev/holdfast/internal/nats/monitorapi"

// AccountsRevisionKey is the key of server_metadata under which a server reports the revision of its static accounts.
const AccountsRevisionKey = "accounts_revision"

// MaxReserved caps reservations, so that their sums do not overflow.
const MaxReserved = 1 << 55

// A StoredStream is what a stream needs from the limits of its account.
type StoredStream struct {
	Account, Name string
	// Reserved is max_bytes for all replicas together, or 0. Memory is true if that is memory instead of disk space.
	Reserved int64
	Memory   bool
	// Consumers is the larger of the stream's max_consumers and its number of consumers.
	Consumers int
}

func storedStream(account string, stream monitorapi.Stream) StoredStream {
	out := StoredStream{Account: account, Name: stream.Name, Consumers: stream.State.Consumers}
	if config := stream.Config; config != nil {
		out.Memory, out.Consumers = config.Storage == "memory", max(out.Consumers, config.MaxConsumers)
		out.Reserved = min(max(config.MaxBytes, 0), MaxReserved) * int64(max(config.Replicas, 1))
	}
	return out
}
