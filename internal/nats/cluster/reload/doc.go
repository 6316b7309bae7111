// Package reload decides whether each server needs a ConfigMap update, a reload or a restart, and performs the first
// two. Package rollout performs restarts.
//
// A server is reloaded only if every changed key is on the allowlist for its minor version, because nats-server applies
// a configuration atomically. Everything else needs a restart, including Pod changes, new route CAs, and any change to
// a cluster without a system user.
//
// # Confirming a reload
//
// A reload is complete when the process reports the digest of the new configuration, which includes the revision. A
// successful reply is not enough: the kubelet can take two minutes to update the mounted ConfigMap, and until then the
// server reloads the old file. After three minutes, or if the server rejects the reload, it gets a gated restart.
//
// A renewed certificate is confirmed by the expiry time that the server reports (ADR 0011). The kubelet updates a
// Secret's files atomically and nats-server reads ca.crt after the certificate, so this also confirms the new ca.crt.
// An unchanged expiry time or a change to the CAs alone cannot be confirmed and needs a restart. New certificate files
// have no effect until the server reloads or restarts.
//
// A manually edited ConfigMap is restored and reloaded, since the process may have loaded the edit. The server restarts
// instead if an edited key is restart-only, or if its up-to-date Pod reports a different revision.
//
// The preloaded system account JWT is kept current in the ConfigMap but triggers neither a reload nor a restart.
// Running servers receive it as a claims update.
//
// # Safety
//
// Crash: the ConfigMap records the pending reload and its start time before the request is sent. Reload requests are
// idempotent.
//
// Stale cache or two leaders: ConfigMap writes have a resourceVersion precondition. Requests address the server ID,
// which changes on every start, so they cannot reach another process.
package reload
