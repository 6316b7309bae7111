//go:build !linux

package launcher

import "errors"

// launch exists so that the plugin, which renders Pods, compiles for other systems.
func launch([]string) error { return errors.ErrUnsupported }
