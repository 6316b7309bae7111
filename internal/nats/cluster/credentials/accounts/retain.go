package accounts

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// noConnections is the MaxConnections of an account that stays only for its streams. It also keeps out the clients of
// an auth callout. The schema admits no such value.
const noConnections = -1

// retain returns the accounts that keep their JetStream limits although the spec has none for them, and the reason.
// They have streams, or a server has not reported its streams. record is the value of keyJetStream.
//
// The global account cannot be retained, because it has no JetStream beside other accounts.
func retain(snap observe.Snapshot, record []byte) (limits, wait.Wait) {
	var retained limits
	_ = json.Unmarshal(record, &retained) // empty if the Secret is new
	wanted := render.JetStreamAccounts(snap.Cluster.Spec)
	maps.DeleteFunc(retained, func(account string, _ v1beta1.AccountJetStream) bool {
		_, stays := wanted[account]
		return stays || account == render.GlobalAccount
	})
	if len(retained) == 0 || snap.NeverReady() {
		return nil, wait.Wait{}
	}

	var streams []string
	inUse := limits{}
	for name, stream := range streamsOf(snap) {
		if previous, found := retained[stream.Account]; found {
			streams = append(streams, name)
			inUse[stream.Account] = previous
		}
	}

	unreported := checkReported(snap)
	if !unreported.Blocks() {
		retained = inUse
	}
	if len(streams) == 0 {
		return retained, unreported
	}

	slices.Sort(streams)
	return retained, gateUnused.Closedf("Account %s stays with JetStream, because it has streams: %s. The rest of "+
		"spec.staticAuth applies, so removed users and imports have no access",
		msgfmt.Names(slices.Sorted(maps.Keys(inUse))), msgfmt.Within(streams, maxStreamListBytes)).With(
		wait.EditSpec("To keep the streams, list the account with jetstream. It needs no users"), deleteStreams)
}

// withRetained returns auth with the retained accounts. One that auth does not list admits no client.
func withRetained(auth *v1beta1.StaticAuth, retained limits) *v1beta1.StaticAuth {
	out := auth.DeepCopy()
	for _, name := range slices.Sorted(maps.Keys(retained)) {
		i := slices.IndexFunc(out.Accounts, func(a v1beta1.StaticAccount) bool { return string(a.Name) == name })
		if i < 0 {
			i = len(out.Accounts)
			out.Accounts = append(out.Accounts,
				v1beta1.StaticAccount{Name: v1beta1.AccountName(name), MaxConnections: noConnections})
		}
		out.Accounts[i].JetStream = new(retained[name])
	}
	return out
}
