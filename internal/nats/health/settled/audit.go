package settled

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

// AccountsAPI is an optional extension of MonitorAPI that Audit uses. at is Target.At.
type AccountsAPI interface {
	// Accountz returns the IDs of the accounts that the server has in memory.
	Accountz(ctx context.Context, at string) ([]string, error)
	// AccountHealthz runs the health checks of one account.
	AccountHealthz(ctx context.Context, at, account string) (monitorapi.Healthz, error)
}

// Audit is like Observe with JetStream, for a caller that is about to treat a server as empty. It also sets
// Health.Unlisted for an account that was deleted from the resolver. The server keeps that account's streams on disk,
// but marks it as expired, and its general health checks skip expired accounts.
func Audit(ctx context.Context, api MonitorAPI, targets []Target) Observation {
	o := Observe(ctx, api, targets, WithJetStream)
	accounts, ok := api.(AccountsAPI)
	if !ok {
		return o
	}

	var all sync.WaitGroup
	for i, server := range o.Servers {
		if answer, _ := server.Answer.Get(); answer.JetStreamUp && answer.Health.Unlisted == "" {
			all.Go(func() {
				var err error
				answer.Health.Unlisted, err = findUnloaded(ctx, api, accounts, targets[i].At)
				if err != nil {
					answer.Health.Unlisted = "it did not report its accounts (with auth.systemCredentials, " +
						"allow the user to publish to $SYS.REQ.SERVER.PING.ACCOUNTZ)"
				}
				o.Servers[i].Answer = fact.Known(answer)
			})
		}
	}

	all.Wait()
	return o
}

// findUnloaded describes an expired account that has streams but no JetStream state on the server, or returns "".
func findUnloaded(ctx context.Context, api MonitorAPI, accounts AccountsAPI, at string) (string, error) {
	ids, err := accounts.Accountz(ctx, at)
	if err != nil {
		return "", err
	}

	loaded := map[string]bool{}
	total := 1 // until the first page reports it
	for offset := 0; offset < total; offset += accountsPerPage {
		page, err := api.Jsz(ctx, at, offset, accountsPerPage)
		if err != nil {
			return "", err
		}
		total = page.Total
		for _, account := range page.Accounts {
			loaded[account.ID] = true
		}
	}

	slices.Sort(ids)
	for _, id := range slices.DeleteFunc(ids, func(id string) bool { return loaded[id] }) {
		health, err := accounts.AccountHealthz(ctx, at, id) // an account without streams is "not found"
		if err != nil {
			return "", err
		}
		isExpired := func(e monitorapi.HealthError) bool { return strings.HasSuffix(e.Error, "is expired") }
		if slices.ContainsFunc(health.Errors, isExpired) {
			return "account " + id + " has streams, but was deleted or has expired", nil
		}
	}
	return "", nil
}
