// Package backup tests the backup controller with the real agent, the other controllers, Garage and NATS.
package backup
