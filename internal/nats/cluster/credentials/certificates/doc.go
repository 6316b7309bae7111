// Package certificates validates the TLS Secrets that a NatsCluster references and manages its self-signed route
// certificate.
//
// The Secret NAME-routes-ca holds the CA certificate and key and is never mounted. The servers mount NAME-routes-tls,
// which holds the leaf certificate, its key and the trusted CAs, the current CA first.
//
// # Guarantees
//
//   - Referenced Secrets are read by name and never written. An unusable Secret is reported instead of mounted.
//   - The leaf certificate is valid for one year and the CA for ten. Each is renewed when a third of its lifetime
//     remains. The CA keeps its key, so servers with old and new certificates trust each other.
//   - A lost CA is replaced in three phases. First every server trusts both CAs and presents its old certificate. Once
//     every Pod has started that way, the new CA issues a certificate. Once every server presents that, the old
//     CA is removed.
//   - If both Secrets are lost while servers run, the controller waits for the user, because a new CA would isolate
//     each restarted server.
//   - Route and gateway certificates from the user or cert-manager are mounted as copies, so that a new CA reaches the
//     servers in phases. They trust both CAs, then present the new certificate, and then drop the old CA. For gateways,
//     the user confirms the last two phases, which depend on other clusters.
//   - The controller trusts the previous client CA until no server presents a certificate from it.
//
// One case is not covered. If the CA is lost, and NAME-routes-tls is also lost before every server trusts the new CA,
// the remaining servers are isolated until they restart.
//
// This package never contacts the servers. A changed Secret changes the revision, which a reload or rollout then
// applies. Changing the trusted CAs always takes a restart, so a Pod's annotation shows which CAs it trusts.
//
// # Safety
//
// Crash: each step writes one Secret, and the next step is derived from the Secrets and the servers. A CA
// without a leaf certificate issues one. A renewed CA has the same key, and its leaf is still due for renewal.
//
// Stale cache: Secrets are read from the API server. Stale Pods show older digests, which only delays the second phase,
// and a Pod missing from the cache started with the current Secret.
//
// Two leaders: every write is a create or has a resourceVersion precondition, so one leader fails and decides again.
package certificates
