// Package trust resolves spec.auth.trustRef to the NATS operator and system account that the servers trust.
//
// The reference must be permitted, and both JWTs must be present and acceptable to nats-server. Otherwise the cluster
// keeps its last configuration, even if a NatsReferenceGrant was revoked. The JWTs are public, so removing them would
// protect nothing and would stop servers from restarting.
//
// The system account of existing servers cannot change. It carries meta group and controller traffic, so the first
// restarted server would be isolated and block the rollout.
//
// The package writes nothing. A stale cache can at worst produce a revision that goes through the rollout gates.
package trust
