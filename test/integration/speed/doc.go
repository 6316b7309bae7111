// Package speed has the benchmark that counts the requests of everyday work, with the shipped programs, a real API
// server and real servers. docs/benchmarks.md describes its method.
package speed
