//go:build !linux

package agent

import "errors"

// measure exists so that the kubectl plugin compiles everywhere. The sidecar runs only on Linux.
func measure(string) (Space, error) { return Space{}, errors.ErrUnsupported }
