// Package speed has the benchmark that times what users do, with the shipped programs, a real API server and real
// servers. docs/benchmarks.md describes its method.
package speed
