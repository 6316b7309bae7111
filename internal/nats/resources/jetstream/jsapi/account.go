package jsapi

import (
	"context"
	"fmt"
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

// Account reads the account's limits and reservations.
func (t Transport) Account(ctx context.Context) (Account, error) {
	var out struct {
		Account

		Error *Error `json:"error"`
	}

	if err := t.Request(ctx, "$JS.API.INFO", nil, &out); err != nil {
		return Account{}, err
	}
	if out.Error != nil {
		return Account{}, out.Error
	}
	return out.Account, nil
}

// StreamsOn returns the first page of the streams whose subjects overlap with the given one.
func (c Client) StreamsOn(ctx context.Context, subject string) ([]Info, error) {
	page, err := c.Transport.call(ctx, "$JS.API.STREAM.LIST", map[string]string{"subject": subject})
	if err != nil {
		return nil, err
	}
	return page.Streams, nil
}
