// Package garagetwocopies is the story of a store with two copies of everything, of which one of three nodes is drained.
package garagetwocopies

import (
	"embed"

	"github.com/holdfast-dev/holdfast/test/e2e/lab/garagelab"
)

//go:embed *.yaml
var files embed.FS

// Tell tells the story.
func Tell(s *garagelab.Story) { s.DrainOne(files, "three nodes to two", "two.yaml", 2) }
