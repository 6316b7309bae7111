// Package sysapi sends VARZ, JSZ and RELOAD requests to nats-servers through their system account.
//
// Queries address a server by name and reloads address a process by ID; the connected server routes them. Replies use
// the monitorapi types. There are no retries and no caching, and errors never include credentials.
//
// The user must be allowed to publish to $SYS.REQ.SERVER.PING.VARZ, $SYS.REQ.SERVER.PING.JSZ and
// $SYS.REQ.SERVER.*.RELOAD, and to subscribe below _INBOX.cluster-controller. Pool reuses connections across
// reconciles.
package sysapi
