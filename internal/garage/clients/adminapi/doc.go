// Package adminapi is a client for version 2 of the Garage Admin API, as served by Garage 2.0 to 2.4.
//
// A Client connects to one member and returns that member's view, which may be stale for other nodes. Results of
// per-node calls include the ID of the node that responded.
//
// Each call sends one request, without retries, caching, redirects or proxies. The destructive operations PurgeBlocks
// and clearResyncQueue are deliberately not implemented.
//
// The client handles these pitfalls from test/contract/garage/README.md:
//
//   - Every call fails with an *Error, whose MayHaveHappened method reports whether the cluster may have changed.
//   - An optional field that is missing or null becomes an unknown fact, never zero. A missing required field makes the
//     call fail with NotUnderstood.
//   - A rejection has the class Refused, whether Garage returns status 400, 500, or 200 with an error entry.
//   - A role is always sent with all its fields, so a storage node cannot become a gateway by accident.
package adminapi
