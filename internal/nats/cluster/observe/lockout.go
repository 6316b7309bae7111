package observe

import (
	"context"

	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// credentialsAPI is an optional extension of settled.MonitorAPI.
type credentialsAPI interface {
	IgnoresCredentials(ctx context.Context, at string) (bool, error)
}

// GateLockout waits for clients to stop sending credentials that servers with a system user would refuse.
var GateLockout = wait.Gate{Name: "ClientsAdmitted"}

// Lockout blocks if adding the generated system users may lock out a connected client. A server
// without any user ignores credentials, and one with users refuses those that it does not know.
func (o *Observer) Lockout(ctx context.Context, snap Snapshot, rendered render.Output) wait.Wait {
	api, supported := o.Monitor.(credentialsAPI)
	if !supported || !rendered.OnlyGeneratedUsers {
		return wait.Wait{}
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
			return GateReady.Closedf("cannot tell whether spec.systemUser would lock out clients of %s: %v", server.Name, err)
		case found:
			return GateLockout.Closedf("a client of %s sends credentials, which servers with a system user would refuse",
				server.Name).With(wait.Do("Remove them from the clients in its /connz?auth=true"),
				wait.EditSpec("Or set spec.systemUser.enabled to false"))
		}
	}
	return wait.Wait{}
}
