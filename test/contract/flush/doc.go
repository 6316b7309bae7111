// Package flush measures what it costs NATS and Garage to flush each write to disk.
package flush
