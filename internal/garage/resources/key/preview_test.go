package key

import (
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestRotationIsALossOnlyIfAKeyEndsAtOnce(t *testing.T) {
	now := time.Now()
	overlapping := &v1beta1.PreviousKey{AccessKeyID: "GK0", ReplacedAt: &metav1.Time{Time: now.Add(-time.Minute)}}
	for name, c := range map[string]struct {
		rotation string
		previous *v1beta1.PreviousKey
		want     []preview.Action
	}{
		"default overlap": {rotation: "{revision: b}", want: []preview.Action{preview.Update, preview.Caution}},
		"no overlap":      {rotation: "{revision: b, overlap: 0s}", want: []preview.Action{preview.Discard}},
		"running overlap": {rotation: "{revision: a}", previous: overlapping},
		"overlap cut short": {
			rotation: "{revision: a, overlap: 30s}", previous: overlapping, want: []preview.Action{preview.Discard},
		},
		"second rotation": {
			rotation: "{revision: b}", previous: overlapping,
			want: []preview.Action{preview.Wait, preview.Update, preview.Caution},
		},
	} {
		key := &v1beta1.GarageKey{ObjectMeta: metav1.ObjectMeta{Generation: 2}}
		must.Succeed(t, yaml.Unmarshal([]byte(c.rotation), &key.Spec.Rotation))
		key.Status.AccessKeyID = "GK1"
		key.Status.RotationRevision = "a"
		key.Status.PreviousKey = c.previous

		steps := PreviewRotation(key, now)

		if got := lists.Map(steps, func(s preview.Step) preview.Action { return s.Action }); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %+v, want %v", name, steps, c.want)
		}
	}
}
