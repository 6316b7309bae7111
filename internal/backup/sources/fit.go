package sources

import (
	"encoding/json"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// dropRules keeps only the quotas and the marker of settings above the limit, and then returns the bucket's name.
func dropRules(bucket *task.Target, limit int) []string {
	if len(bucket.Settings) <= limit {
		return nil
	}
	saved := settingsOf(*bucket)
	bucket.Settings, _ = json.Marshal(settings{Quotas: saved.Quotas, Marker: saved.Marker}) // it cannot fail
	return []string{bucket.Name}
}

// FitSettings drops the largest rules until the task fits in a Secret, and returns the names of their buckets.
func FitSettings(t *task.Task) (names []string) {
	for limit := maxBucketSettings / 2; limit >= minBucketSettings && !fits(t); limit /= 2 {
		for _, cluster := range t.Garage {
			for i := range cluster.Buckets {
				names = append(names, dropRules(&cluster.Buckets[i], limit)...)
			}
		}
	}
	return names
}

func fits(t *task.Task) bool {
	size := 0
	for _, cluster := range t.Garage {
		for _, bucket := range cluster.Buckets {
			size += len(bucket.Settings)
		}
	}
	if size > maxSettings {
		return false
	}
	encoded, err := task.Encode(*t)
	return err == nil && len(encoded) <= maxEncodedTask
}
