package links

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/nats-io/jwt/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// API lists a server's connections. at is settled.Target.At.
type API interface {
	Gatewayz(ctx context.Context, at string) (monitorapi.Gatewayz, error)
	Leafz(ctx context.Context, at string) (monitorapi.Leafz, error)
}

// Observation holds the replies of the servers that responded.
type Observation struct {
	Gateways []monitorapi.Gatewayz
	Leafs    []monitorapi.Leafz
	// Members is workload.Supercluster.Replies.
	Members map[string]Member
}

var (
	_ API = monitorapi.Client{}
	_ API = (*sysapi.Client)(nil)
)

// Observe queries the responding servers for the kinds of connection that the spec has. After an error, the connections
// are reported as unknown.
func Observe(ctx context.Context, env step.Env, snap observe.Snapshot) Observation {
	spec := snap.Cluster.Spec
	hasLinks := spec.Gateway != nil || len(spec.LeafRemotes) > 0
	var o Observation
	if !hasLinks || !snap.Settled.Known {
		return o
	}

	_ = env.NATS.Query(ctx, snap.Known(), func(ctx context.Context, monitor settled.MonitorAPI, all []settled.Target) {
		api, supported := observe.Direct(monitor).(API)
		if !supported {
			return
		}

		targets := slices.DeleteFunc(all, func(t settled.Target) bool { return slices.Contains(snap.Settled.Silent, t.Name) })
		if spec.Gateway != nil {
			o.Gateways = queryAll(ctx, targets, api.Gatewayz)
			o.Members = observeMembers(ctx, api, spec, len(targets))
		}
		if len(spec.LeafRemotes) > 0 {
			o.Leafs = queryAll(ctx, targets, api.Leafz)
		}
	})
	return o
}

// maxQueries limits the concurrent requests of queryAll.
const maxQueries = 8

// queryAll queries the targets concurrently, and returns the replies of those that respond.
func queryAll[T any](
	ctx context.Context, targets []settled.Target, query func(context.Context, string) (T, error),
) []T {
	var replies []T
	var mu sync.Mutex
	workqueue.ParallelizeUntil(ctx, maxQueries, len(targets), func(i int) {
		if reply, err := query(ctx, targets[i].At); err == nil {
			mu.Lock()
			defer mu.Unlock()
			replies = append(replies, reply)
		}
	})
	return replies
}

// maxMembers is the schema's limit on status.gateways.
const maxMembers = 256

// GatewayStatus returns status.gateways and the GatewaysConnected condition.
func (o Observation) GatewayStatus(cluster *v1beta1.NatsCluster) ([]v1beta1.GatewayStatus, metav1.Condition) {
	if len(o.Gateways) == 0 {
		return nil, unknown(v1beta1.ConditionGatewaysConnected, "No server reported its gateway connections.")
	}

	inbound := map[string]int32{}
	outbound := map[string]int32{}
	for _, remote := range render.RemoteGateways(cluster) {
		outbound[remote.Name] = 0
	}

	for _, reply := range o.Gateways {
		for name := range reply.Outbound {
			outbound[name]++
		}
		for name, connections := range reply.Inbound {
			inbound[name] += int32(len(connections))
		}
	}

	var members []v1beta1.GatewayStatus
	var missing []string
	for _, name := range slices.Sorted(maps.Keys(outbound)) {
		connected := int(outbound[name]) == len(o.Gateways)
		members = append(members, v1beta1.GatewayStatus{
			Name:      name,
			Connected: &connected,
			Inbound:   new(inbound[name]),
			Outbound:  new(outbound[name]),
		})
		if !connected {
			missing = append(missing, name)
		}
	}

	condition := metav1.Condition{
		Type:    v1beta1.ConditionGatewaysConnected,
		Status:  metav1.ConditionTrue,
		Reason:  v1beta1.ReasonAllMembersReachable,
		Message: fmt.Sprintf("%d of %d remote members connected", len(members)-len(missing), len(members)),
	}

	if len(missing) > 0 {
		condition.Status = metav1.ConditionFalse
		condition.Reason = v1beta1.ReasonMembersUnreachable
		condition.Message += ". Check the URL, certificate and remotes of " + msgfmt.Names(missing) + "."
	}
	return members[:min(len(members), maxMembers)], condition
}

// LeafStatus returns status.leafRemotes and the LeafnodesConnected condition for the given number of servers.
func (o Observation) LeafStatus(
	remotes []render.LeafRemote, servers int,
) ([]v1beta1.LeafRemoteStatus, metav1.Condition) {
	var entries []v1beta1.LeafRemoteStatus
	var missing, denied []string
	ignoresName := false
	perAccount := map[string]int{}
	for _, remote := range remotes {
		connected := 0
		if remote.Denied == "" {
			perAccount[remote.LocalAccount]++
			connected = o.serversWith(perAccount[remote.LocalAccount], cmp.Or(remote.LocalAccount, sysapi.GlobalAccount))
		} else {
			denied = append(denied, remote.Denied)
		}

		if connected < servers {
			missing = append(missing, remote.Connection.String())
			ignoresName = ignoresName || remote.ServerName != ""
		}

		entries = append(entries, v1beta1.LeafRemoteStatus{
			ConnectionNamespace: remote.Connection.Namespace,
			ConnectionName:      remote.Connection.Name,
			Connected:           new(int32(connected)),
			Account:             hubAccount(remote.Credentials),
		})
	}

	condition := metav1.Condition{
		Type:    v1beta1.ConditionLeafnodesConnected,
		Status:  metav1.ConditionFalse,
		Message: fmt.Sprintf("%d of %d remotes connected on every server", len(remotes)-len(missing), len(remotes)),
	}

	switch {
	case len(denied) > 0:
		condition.Reason = v1beta1.ReasonReferenceNotPermitted
		condition.Message = msgfmt.Reasons(denied)
	case len(o.Leafs) == 0:
		return nil, unknown(condition.Type, "No server reported its leaf node connections.")
	case len(missing) > 0:
		condition.Reason = v1beta1.ReasonRemotesDisconnected
		condition.Message += ". Check the URL, CA and credentials of NatsConnection " + msgfmt.Names(missing) + "."
		if ignoresName {
			condition.Message += " A leaf node ignores tls.serverName, so the URL needs a name of the hub's certificate."
		}
	default:
		condition.Status = metav1.ConditionTrue
		condition.Reason = v1beta1.ReasonAllRemotesConnected
	}
	return entries, condition
}

// UnresolvedLeafStatus returns the LeafnodesConnected condition while the remotes of the spec cannot be read. The
// servers still run with the earlier remotes, and show whether the hubs accept those. problem may be "".
func (o Observation) UnresolvedLeafStatus(remotes int, problem string) metav1.Condition {
	problem = cmp.Or(problem, "See the Progressing condition.")
	connected := remotes
	for _, reply := range o.Leafs {
		connected = min(connected, lists.Count(reply.Leafs, func(leaf monitorapi.Leaf) bool { return leaf.IsSpoke }))
	}
	if connected == remotes {
		return unknown(v1beta1.ConditionLeafnodesConnected, "The remotes could not be resolved. "+problem)
	}

	return metav1.Condition{
		Type:    v1beta1.ConditionLeafnodesConnected,
		Status:  metav1.ConditionFalse,
		Reason:  v1beta1.ReasonRemotesDisconnected,
		Message: fmt.Sprintf("%d of %d remotes connected on every server. %s", connected, remotes, problem),
	}
}

// serversWith counts the servers that have at least the given number of connections to hubs in the local account.
func (o Observation) serversWith(connections int, account string) int {
	return lists.Count(o.Leafs, func(reply monitorapi.Leafz) bool {
		count := lists.Count(reply.Leafs, func(leaf monitorapi.Leaf) bool { return leaf.IsSpoke && leaf.Account == account })
		return count >= connections
	})
}

// publicKeyLength is the length of an encoded public NKey.
const publicKeyLength = 56

// hubAccount returns the account of the user in a credentials file, or "".
func hubAccount(credentials []byte) string {
	token, _ := jwt.ParseDecoratedJWT(credentials) // an empty token fails below
	user, err := jwt.DecodeUserClaims(token)
	if err != nil {
		return ""
	}
	return msgfmt.Truncate(cmp.Or(user.IssuerAccount, user.Issuer), publicKeyLength)
}

func unknown(kind, message string) metav1.Condition {
	return metav1.Condition{
		Type:    kind,
		Status:  metav1.ConditionUnknown,
		Reason:  v1beta1.ReasonObservationFailed,
		Message: message,
	}
}
