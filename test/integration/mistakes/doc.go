// Package mistakes runs the scenario of test/support/mistakes on the simulated kubelet, with the real kubectl,
// namespace controller and garbage collector.
package mistakes
