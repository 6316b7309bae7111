package observe

import (
	"context"
	"crypto/tls"
	"errors"
	"net"

	"github.com/nats-io/nats.go"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// credentialsAPI is an optional extension of settled.MonitorAPI.
type credentialsAPI interface {
	IgnoresCredentials(ctx context.Context, at string) (bool, error)
}

// GateLockout waits for clients to stop sending credentials that servers with a system user would refuse.
var GateLockout = wait.Gate{Name: "ClientsAdmitted"}

// CheckLockout blocks if adding the generated system users may lock out a connected client. A server
// without any user ignores credentials, and one with users refuses those that it does not know.
func (o *Observer) CheckLockout(ctx context.Context, snap Snapshot, rendered render.Output) wait.Wait {
	api, supported := o.Monitor.(credentialsAPI)
	if !supported || !rendered.OnlyGeneratedUsers {
		return wait.Wait{}
	}

	ctx, cancel := WithTimeout(ctx, o.extraQueryTime())
	defer cancel()
	for _, server := range snap.Known() {
		_, answers := snap.Settled.Servers[server.Name]
		if !answers || server.Pod == nil || render.SystemUserOf(server.Pod) != "" {
			continue
		}

		found, err := api.IgnoresCredentials(ctx, server.MonitorURL())
		switch {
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

// GateAdmitted waits for a restarted server to accept the controller's system user, before the next one restarts.
var GateAdmitted = wait.Gate{Name: "ControllerAdmitted", Patience: wait.Brief}

// A loginError is a failure to connect to a server that can be reached.
type loginError struct{ error }

// Unwrap returns the cause.
func (e loginError) Unwrap() error { return e.error }

// IsTLSRefusal reports whether a server has ended the login with a TLS alert, as for an unknown certificate.
func IsTLSRefusal(err error) bool {
	login, isLogin := errors.AsType[loginError](err)
	op, isNetwork := errors.AsType[*net.OpError](login.error)
	return isLogin && isNetwork && op.Op == "remote error"
}

// unreachable reports whether the error is from opening the TCP connection.
func unreachable(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	dialFailed := ok && op.Op == "dial"
	return dialFailed || errors.Is(err, nats.ErrNoServers)
}

// CheckAdmitted logs in to the server that the rollout restarted last, and blocks if that fails, whichever setting is
// the cause. It tolerates a closed port or an untrusted certificate unless the next server still admits the controller.
func (o *Observer) CheckAdmitted(ctx context.Context, snap Snapshot, rendered render.Output) wait.Wait {
	journal := ptr.Deref(snap.Cluster.Status.Rollout, v1beta1.RolloutStatus{})
	server := snap.Known().Get(journal.Current)
	_, planned := rendered.Server(server.Name)
	if !planned || rendered.NoSystemUser != "" || !snap.accepts(server) {
		return wait.Wait{}
	}

	err := o.logIn(ctx, server)
	if err == nil {
		return wait.Wait{}
	}

	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	if untrusted || unreachable(err) {
		if len(journal.Pending) == 0 {
			return wait.Wait{}
		}
		next := snap.Known().Get(journal.Pending[0])
		if nextErr := o.logIn(ctx, next); nextErr != nil {
			return wait.Wait{} // a server that has not restarted fails too
		}
	}

	log.FromContext(ctx).Info("Cannot log in to a restarted server", "server", server.Name, "error", err.Error())
	remedy := wait.Do("Find the reason in its log", "kubectl", "logs", server.Pod.Name, "-n", snap.Cluster.Namespace)
	if untrusted {
		remedy = wait.Do("Its certificate is not trusted: check ca.crt in its Secret, and spec.tls.serverName")
	}

	return GateAdmitted.Closedf("the controller cannot log in to %s since its restart", server.Name).On(server.Name).
		With(remedy, wait.EditSpec("Or revert the change"))
}

// accepts reports whether the server responds and is not shutting down.
func (s Snapshot) accepts(server Server) bool {
	return s.Reports(server.Name) && server.Pod != nil && server.Pod.DeletionTimestamp == nil
}

// logIn opens and closes a connection as the system user.
func (o *Observer) logIn(ctx context.Context, server Server) error {
	ctx, cancel := WithTimeout(ctx, o.extraQueryTime())
	defer cancel()
	system, err := o.dial(ctx, o.connectionKey()+"/login", singleServer, Servers{server})
	if closer, ok := system.(interface{ Close() }); ok && err == nil {
		closer.Close()
	}
	return err
}

// DespiteRefusal takes the health from the monitoring ports if the servers refused the login for snap, so that a
// rollout can undo the setting that locked the controller out.
func (o *Observer) DespiteRefusal(ctx context.Context, snap Snapshot) Snapshot {
	if !o.refused || snap.Settled.Known {
		return snap
	}

	ctx, cancel := WithTimeout(ctx, o.extraQueryTime())
	defer cancel()
	verdict := o.check(ctx, o.Monitor, targetsByAddress(snap.Known()))
	if verdict.Known {
		snap.Settled = verdict
	}
	return snap
}
