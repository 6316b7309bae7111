// Package settled evaluates whether a NATS cluster is Settled: every Raft group (meta, stream and consumer) has a
// leader, and every member is online and current. This gates each restart or removal of a server, and each move of a
// balancer.
//
// Observe queries the servers, Judge evaluates the result, and Check does both. None of them writes or keeps state.
// Callers observe again immediately before they act. Ephemeral consumers are not data, and package monitorapi leaves
// them out.
//
// # Rules
//
// Every server must respond under its expected name, each group must have exactly one leader, and that leader must list
// every member as online and current.
//
//   - A server that fails VARZ or JSZ is silent, and its partial results are discarded. One silent server makes the
//     cluster unsettled. If all are silent, the verdict is unknown.
//   - A server whose health checks report a write error, or do not reach the streams, makes the cluster unsettled.
//   - Followers only show which groups exist. They list other followers as not current and may name a dead leader.
//   - A group with two self-reported leaders counts as leaderless, because one report is stale.
//   - A starting server reports itself as leader of all its replicas before it runs Raft. For a group configured with
//     several replicas, that report is ignored.
//   - A new stream replica copies existing messages outside Raft while the leader lists it as current. A replica is
//     therefore also behind if its last sequence is lower than the leader's.
//   - A recovering server reports only some of its groups. A clustered server counts as up once it reports the meta
//     group, which starts last.
//
// Under load, some follower is behind at any instant, so Check merges several observations taken within about a second.
// A member is current if the same leader saw the same process current in any of them and it has reached the leader's
// first observed sequence. Where clients create and delete groups, one of them lacks a leader at any instant. While the
// same processes are up, a stream or consumer therefore counts only if it was unhealthy in every observation. Silent
// servers, offline members and a missing meta leader come from the last one. If only groups that have just been created
// are left, Check polls for up to ten seconds. A silent server does not end the polling, because the removal of a lost
// server needs the others to be current.
//
// An observation is not atomic. A leader change between two requests appears as two leaders or none until the next
// observation. A group is invisible if the server with its only replica has lost it, or has not loaded it. The health
// checks reveal the latter; see Health.Unlisted.
//
// In a supercluster, a meta leader in another cluster is queried for its members if all servers name it. If that
// fails, their agreement is enough for a restart, but not for a removal.
//
// A standalone server is Settled if it responds and JetStream is up. Without JetStream, a cluster is Settled if every
// server responds.
package settled
