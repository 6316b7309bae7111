package accounts

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// leaves records which leaf nodes must log in again. A reload does not check their logins, and a server does not report
// their users, so all leaf nodes of an account are disconnected if one of its users changes.
type leaves struct {
	// Users maps the digest of each user that can be a leaf node to its account.
	Users map[string]string `json:"users,omitempty"`
	// Stale maps a server to the accounts whose leaf nodes it must disconnect once it has loaded the file.
	Stale map[string][]string `json:"stale,omitempty"`
}

// next returns the record for a file that replaces the recorded one.
func (l leaves) next(f file, servers observe.Servers) leaves {
	if f.system.Controller == "" {
		return leaves{} // each change restarts the servers
	}

	next := leaves{Users: f.leafUsers(), Stale: map[string][]string{}}
	var changed []string
	for user, account := range l.Users {
		if next.Users[user] != account {
			changed = append(changed, account)
		}
	}

	for _, server := range servers {
		if stale := slices.Concat(l.Stale[server.Name], changed); len(stale) > 0 && server.Pod != nil {
			next.Stale[server.Name] = lists.Unique(stale)
		}
	}
	return next
}

// leafUsers returns the value of leaves.Users.
func (f file) leafUsers() map[string]string {
	if f.spec.Leafnodes == nil {
		return nil
	}

	found := map[string]string{}
	for _, account := range withGlobal(f.spec.StaticAuth) {
		candidates := slices.DeleteFunc(slices.Clone(account.Users), cannotBeLeaf)
		for _, user := range f.users(candidates) {
			found[digest.Of(user)] = string(account.Name)
		}
	}
	return found
}

func cannotBeLeaf(user v1beta1.StaticUser) bool {
	return !slices.ContainsFunc(typesOf(user), func(t v1beta1.ConnectionType) bool {
		return strings.HasPrefix(string(t), render.ConnectionLeafnode)
	})
}

// remoteAccounts returns the local accounts of the leaf remotes in the servers' ConfigMaps. Those can lag behind the
// spec, and a server can neither start nor reload without such an account.
func remoteAccounts(servers observe.Servers) []string {
	found := map[string]bool{}
	for _, server := range servers {
		if server.ConfigMap == nil || !server.MountsAccounts() {
			continue
		}

		var config struct {
			Leafnodes struct{ Remotes []struct{ Account string } }
		}

		_ = json.Unmarshal(natsconf.JSON(server.ConfigMap.Data[render.ConfigKey]), &config) // invalid JSON has no remotes
		for _, remote := range config.Leafnodes.Remotes {
			if remote.Account != "" && remote.Account != render.GlobalAccount {
				found[remote.Account] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}
