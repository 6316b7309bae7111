// Package monitorapi reads /varz and /jsz from the unauthenticated HTTP monitoring port of a nats-server.
//
// The types contain only the nats-server 2.15 fields that Holdfast uses, and unknown fields are ignored. Each call
// sends one request, without retries or caching. A late, oversized, malformed or non-200 reply is an error.
package monitorapi
