package jsapi

import (
	"context"
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
)

// Account has the limits and reservations of the connection's account.
type Account struct {
	Usage

	// Tiers replaces Usage.Limits if the account has limits for each replica count. Its keys are R1, R3 and so on.
	Tiers map[string]Usage `json:"tiers"`
}

// Usage describes an account, or one of its tiers.
type Usage struct {
	// Memory and Storage are the stored bytes of all replicas.
	Memory  int64  `json:"memory"`
	Storage int64  `json:"storage"`
	Limits  Limits `json:"limits"`
}

// Limits are in bytes or objects, and negative if there is none.
type Limits struct {
	MaxMemory       int64 `json:"max_memory"`
	MaxStorage      int64 `json:"max_storage"`
	MaxMemoryStream int64 `json:"memory_max_stream_bytes"`
	MaxFileStream   int64 `json:"storage_max_stream_bytes"`
	MaxStreams      int64 `json:"max_streams"`
	MaxConsumers    int64 `json:"max_consumers"`
	MaxAckPending   int64 `json:"max_ack_pending"`

	MaxBytesRequired bool `json:"max_bytes_required"`
}

// HasTiers reports whether the limits depend on the replica count.
func (a Account) HasTiers() bool { return len(a.Tiers) > 0 }

// UsageFor returns what applies to a stream with the given replica count.
func (a Account) UsageFor(replicas int64) Usage {
	if a.HasTiers() {
		return a.Tiers[fmt.Sprint("R", replicas)]
	}
	return a.Usage
}

// AccountInfo is the reply to $JS.API.INFO.
type AccountInfo struct {
	Account

	// Domain is the JetStream domain that has answered.
	Domain string `json:"domain"`

	API struct {
		Level int `json:"level"`
	} `json:"api"`
}

// Account reads the account's limits and reservations.
func (c Client) Account(ctx context.Context) (info AccountInfo, err error) {
	err = c.Transport.Request(ctx, "$JS.API.INFO", nil, &info)
	return info, err
}

// Level returns the JetStream API level of the server that manages the account's streams. It is 0 before 2.11.
func (c Client) Level(ctx context.Context) (int, error) {
	info, err := c.Account(ctx)
	return info.API.Level, err
}

// StreamsOn returns the first page of the streams whose subjects overlap with the given one.
func (c Client) StreamsOn(ctx context.Context, subject string) ([]Info, error) {
	var page jswire.Page[Info]
	err := c.Transport.Request(ctx, "$JS.API.STREAM.LIST", map[string]string{"subject": subject}, &page)
	return page.Streams, err
}
