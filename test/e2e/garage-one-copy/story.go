// Package garageonecopy is the story of a store with one copy of everything, of which one of two nodes is drained.
package garageonecopy

import (
	"embed"

	"github.com/holdfast-dev/holdfast/test/e2e/lab/garagelab"
)

//go:embed *.yaml
var files embed.FS

// Tell tells the story.
func Tell(s *garagelab.Story) { s.DrainOne(files, "two nodes to one", "one.yaml", 1) }
