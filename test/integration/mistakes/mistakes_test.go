//go:build integration

package mistakes

import (
	"testing"

	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/mistakes"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestMain(m *testing.M) { env.Main(m) }

// Both kinds of mistake share one installation, which takes longer than a mistake.
func TestMistakesCanBeUndone(t *testing.T) {
	tier.Exhaustive(t)
	installation := mistakes.Install(t, startSite(t))

	t.Run("deletions", func(t *testing.T) { installation.ExpectDeletionsUndone(t, mistakes.Count(t, tier.Scale(4, 70))) })
	t.Run("edits", func(t *testing.T) { installation.ExpectEditsUndone(t, mistakes.Count(t, tier.Scale(4, 100))) })
}
