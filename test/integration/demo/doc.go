// Package demo is what "make demo" runs where the local cluster cannot start. It restarts NATS and Garage under load in
// the environment of the integration tests, and is itself a test of the full tier.
package demo
