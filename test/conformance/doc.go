// Package conformance lists the scenarios of the four designs that Holdfast implements, by their sections.
//
// Each scenario names the tests that show it. Those are beside the fixtures that they need, and the ones that were
// written for this list are in files named conformance_test.go. A scenario in which Holdfast differs on purpose also
// quotes the page that says so, and its tests show what Holdfast does instead.
//
// The tests of this package run no scenario. They fail if a named test is gone, or if no page has a quoted difference.
// To print the list, run:
//
//	go test -v ./test/conformance
package conformance
