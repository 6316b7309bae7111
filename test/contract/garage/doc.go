// Package garage runs the same contract tests against real Garage servers and package garagefake. They cover every
// adminapi call, the testable pitfalls in README.md, and the behaviour that controller tests expect
// from the fake.
package garage
