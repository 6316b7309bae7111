// Package repocheck tests that the documentation, the directory layout and the code agree with each other.
package repocheck
