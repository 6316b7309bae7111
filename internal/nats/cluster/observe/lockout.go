package observe

import (
	"context"
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// credentialsAPI is an optional extension of settled.MonitorAPI.
type credentialsAPI interface {
	IgnoresCredentials(ctx context.Context, at string) (bool, error)
}

// Lockout explains why adding the generated system users may lock out a connected client, or returns "". A server
// without any user ignores credentials, and one with users refuses those that it does not know.
func (o *Observer) Lockout(ctx context.Context, snap Snapshot, rendered render.Output) string {
	api, supported := o.Monitor.(credentialsAPI)
	if !supported || !rendered.OnlyGeneratedUsers {
		return ""
	}
	ctx, cancel := WithTimeout(ctx, o.QueryTime/2)
	defer cancel()
	for _, server := range snap.Known() {
		if _, answers := snap.Settled.Servers[server.Name]; !answers || server.Pod == nil ||
			render.SystemUserOf(server.Pod) != "" {
			continue
		}
		switch found, err := api.IgnoresCredentials(ctx, address(server, "http", render.PortMonitor)); {
		case err != nil:
			return fmt.Sprintf("cannot tell whether spec.systemUser would lock out clients of %s: %v", server.Name, err)
		case found:
			return fmt.Sprintf("a client of %s sends credentials, which servers with a system user would refuse; remove "+
				"them from the clients in its /connz?auth=true, or set spec.systemUser.enabled to false", server.Name)
		}
	}
	return ""
}
