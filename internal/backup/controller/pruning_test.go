package controller

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

func TestPruningNamesTheLifecycleRuleOnlyForAVersionedBucket(t *testing.T) {
	for _, keepsVersions := range []bool{false, true} {
		message := describePruning(&task.Result{KeepsVersions: keepsVersions}, task.Retention{})

		if strings.Contains(message, "NoncurrentVersionExpiration") != keepsVersions {
			t.Errorf("keepsVersions %t: message = %q", keepsVersions, message)
		}
	}
}
