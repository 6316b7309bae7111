// Package tier separates the slow tests of "make test-full" from those that run on every change.
//
// Build tags select what a test needs: no tag for unit tests, "integration" for server processes, and "e2e" for the
// local Kubernetes cluster. This package selects how long a test may take.
package tier

import (
	"os"
	"strconv"
	"testing"
)

// Full reports whether the slow tests are enabled, by HOLDFAST_FULL=1.
func Full() bool { return os.Getenv("HOLDFAST_FULL") == "1" }

// FullOnly skips the test unless slow tests are enabled.
func FullOnly(tb testing.TB) {
	tb.Helper()
	if !Full() {
		tb.Skip("runs only in make test-full")
	}
}

// Quick reports whether the exhaustive tests are left out, by HOLDFAST_QUICK=1. Only a plain "make test" sets that.
func Quick() bool { return os.Getenv("HOLDFAST_QUICK") == "1" }

// Exhaustive marks a large table, a long search, an older server version, or a further variant of a scenario. A plain
// "make test" leaves the test to "make test-left-out". Every other command runs it.
func Exhaustive(tb testing.TB) {
	tb.Helper()
	if Quick() {
		tb.Skip("left to make test-left-out")
	}
}

// Needs skips the test unless a program that the test runner cannot install on every host is available. what names it.
// The runner lists such tests as not run. It treats a skip whose message it does not know as a failure.
func Needs(tb testing.TB, available bool, what string) {
	tb.Helper()
	if !available {
		tb.Skip("not run without " + what)
	}
}

// Scale returns full if slow tests are enabled, and quick otherwise.
func Scale[T any](quick, full T) T {
	if Full() {
		return full
	}
	return quick
}

// Seed returns the seed of the models' random histories: HOLDFAST_SEED, or 1 if that is not set. It panics if the
// variable is not a positive number.
func Seed() uint64 {
	text := os.Getenv("HOLDFAST_SEED")
	if text == "" {
		return 1
	}
	seed, err := strconv.ParseUint(text, 10, 32)
	if err != nil || seed == 0 {
		panic("HOLDFAST_SEED must be a positive 32-bit number, not " + text)
	}
	return seed
}
