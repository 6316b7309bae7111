// Package natsauth tests the NATS auth controller with a real API server and real nats-server processes.
package natsauth
