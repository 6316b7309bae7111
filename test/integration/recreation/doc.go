// Package recreation tests that every kind survives a prune, a restore and a rebuild, with all controllers and real
// servers.
package recreation
