// Package seeded injects deliberate bugs into a controller, to verify that its safety tests detect them. It wraps the
// controller's clients, so no production code is changed.
package seeded
