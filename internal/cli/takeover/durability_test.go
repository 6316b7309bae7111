package takeover

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

func TestOnlyAnExplicitSettingKeepsFlushingOff(t *testing.T) {
	cluster := &v1beta2.GarageCluster{}
	cluster.Spec.Storage.DataFsync = new(false)

	var plan Plan
	plan.AdoptDurability("garage", cluster)

	if storage := cluster.Spec.Storage; storage.MetadataFsync != nil || *storage.DataFsync {
		t.Errorf("storage = %+v, want only dataFsync off", storage)
	}
	for _, want := range []string{"gets flushing of metadata, so", "With storage.dataFsync off", "metadata snapshot"} {
		if got := fmt.Sprint(plan.Notes); !strings.Contains(got, want) {
			t.Errorf("notes = %s, want %q", got, want)
		}
	}
}
