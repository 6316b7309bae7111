package bucket

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

func TestPreviewOfAReclaimBlocksOnlyAWebsiteThatStaysOn(t *testing.T) {
	for name, c := range map[string]struct{ enabled, wantBlocked bool }{
		"another index document": {enabled: true, wantBlocked: true},
		"turned off":             {enabled: false, wantBlocked: false},
	} {
		bucket := &v1beta1.GarageBucket{}
		bucket.Spec.Website = &v1beta1.BucketWebsite{Enabled: c.enabled}
		identity := owner.Identity{Kind: v1beta1.KindGarageBucket, Namespace: "shop", Name: "site"}
		observed := adminapi.Bucket{
			Website: adminapi.Website{Enabled: true, IndexDocument: "home.html"},
			Markers: []adminapi.Alias{{Local: marker.NewBucket(identity, "0000000a", "site", nil).String()}},
		}
		restoreJournal(bucket, observed)

		steps := (&previewer{syncer: syncer{bucket: bucket, observed: observed}}).previewSettings()

		if got := steps.Has(preview.Blocked); got != c.wantBlocked {
			t.Errorf("%s: blocked = %t, want %t: %+v", name, got, c.wantBlocked, steps)
		}
	}
}
