// Package garageresources tests buckets, keys, admin tokens and grants on a real API server and real Garage servers.
package garageresources
