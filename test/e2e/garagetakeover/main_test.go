//go:build linux && e2e

// Package garagetakeover_test tests kubectl holdfast takeover on a local Kubernetes cluster. The tests need root and
// HOLDFAST_FULL=1.
package garagetakeover_test

import (
	"testing"

	"github.com/holdfast-dev/holdfast/test/e2e/framework"
)

func TestMain(m *testing.M) { framework.Main(m) }
