// Package natsjetstream tests the JetStream controller on a real API server and real nats-server processes.
package natsjetstream
