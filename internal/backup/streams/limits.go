package streams

import (
	"context"
	"log/slog"
	"maps"
	"math"

	"github.com/nats-io/jsm.go/api"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// accountInfo returns the account's limits, or nil if the user cannot read them.
func (c *Client) accountInfo(ctx context.Context) *api.JetStreamAccountStats {
	c.accountOnce.Do(func() {
		if err := c.call(ctx, "INFO", nil, &c.account); err != nil {
			slog.Warn("Cannot read the account's limit on consumers", "error", err)
		}
	})
	return c.account
}

// withRoomForConsumers returns a configuration under which only the account limits the consumers. A standalone server
// would also apply its default and the stream's own limit, although the archive's stream had more.
func (c *Client) withRoomForConsumers(ctx context.Context, a *archive, config object) object {
	if a.legacy || a.State.Consumers == 0 { // an older server cannot change the limit back
		return config
	}
	account := c.accountInfo(ctx)
	if account == nil {
		return config
	}

	hasLimit := account.Limits.MaxConsumers > 0
	for _, tier := range account.Tiers {
		hasLimit = hasLimit || tier.Limits.MaxConsumers > 0
	}
	config = maps.Clone(config)
	config["max_consumers"] = math.MaxInt32
	if hasLimit { // which replaces the default, and which the stream's must not exceed
		config["max_consumers"] = unlimited
	}
	return config
}

// checkConsumers fails if a standalone server would refuse the consumers only after the target is gone.
func (r *Restore) checkConsumers(ctx context.Context, current *description) error {
	consumers := r.archived.State.Consumers
	if current == nil || current.Cluster.text("name") != "" || consumers == 0 {
		return nil
	}
	account := r.Client.accountInfo(ctx)
	if account == nil {
		return nil
	}

	limit := max(account.Limits.MaxConsumers, account.Tiers["R1"].Limits.MaxConsumers)
	if limit > 0 && consumers > limit {
		return failure.New(task.SourceFailed, "it has %d consumers. Raise the account's limit, which is %d", consumers, limit)
	}
	return nil
}
