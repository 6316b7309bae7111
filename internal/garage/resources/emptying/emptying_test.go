package emptying

import (
	"reflect"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

func quota(objects int64) adminapi.Quotas { return adminapi.Quotas{MaxObjects: &objects} }

func bucketWith(quotas adminapi.Quotas, keys ...adminapi.BucketKey) adminapi.Bucket {
	return adminapi.Bucket{ID: "b1", Quotas: quotas, Keys: keys}
}

func keyOf(bucket adminapi.Bucket) adminapi.BucketKey {
	return adminapi.BucketKey{ID: "GK1", Name: KeyName(bucket), Permissions: adminapi.Permissions{Read: true, Write: true}}
}

func TestJournalOf(t *testing.T) {
	var unlimited adminapi.Quotas
	running := keyOf(bucketWith(quota(7)))
	stopped := running
	stopped.Permissions.Write = false
	imitation := running
	imitation.Name += " [holdfast marker]"
	foreign := keyOf(adminapi.Bucket{ID: "b2"})

	for name, c := range map[string]struct {
		bucket adminapi.Bucket
		want   Journal
	}{
		"other keys": {
			bucket: bucketWith(quota(0), imitation, foreign),
			want:   Journal{Phase: NotStarted, Quotas: quota(0)},
		},
		"fenced": {
			bucket: bucketWith(quota(0), foreign, running),
			want: Journal{
				Phase:  Running,
				KeyID:  "GK1",
				Quotas: quota(7),
			},
		},
		"was unlimited": {
			bucket: bucketWith(quota(0), keyOf(bucketWith(unlimited))),
			want: Journal{
				Phase:  Running,
				KeyID:  "GK1",
				Quotas: unlimited,
			},
		},
		"quota was edited": {
			bucket: bucketWith(quota(9), running),
			want:   Journal{Phase: Running, KeyID: "GK1", Quotas: quota(9)},
		},
		"stopped": {
			bucket: bucketWith(quota(0), stopped),
			want:   Journal{Phase: Stopped, KeyID: "GK1", Quotas: quota(0)},
		},
		"several keys": {
			bucket: bucketWith(quota(0), stopped, running, stopped),
			want: Journal{
				Phase:  Running,
				KeyID:  "GK1",
				Quotas: quota(7),
			},
		},
	} {
		if got := JournalOf(c.bucket); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestDecide(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Input)
		want   Step
	}{
		"fenced":          {change: func(*Input) {}, want: Delete},
		"no quota":        {change: func(in *Input) { in.Observed.Quotas.MaxObjects = nil }, want: Fence},
		"another quota":   {change: func(in *Input) { in.Observed.Quotas = quota(1) }, want: Fence},
		"no journal":      {change: func(in *Input) { in.Observed.Keys = nil }, want: Start},
		"stopped earlier": {change: func(in *Input) { in.Observed.Keys[0].Permissions.Write = false }, want: Start},
		"cancelled":       {change: func(in *Input) { in.IsCancelled = true }, want: Keep},
		"not deleted":     {change: func(in *Input) { in.Holder.DeletionTimestamp = nil }, want: Keep},
		"retained": {
			change: func(in *Input) { in.Holder.Spec.DeletionPolicy = v1beta1.DeletionRetain },
			want:   Keep,
		},
		"no consent":           {change: func(in *Input) { in.Holder.Spec.DeleteContents = false }, want: Keep},
		"other is not deleted": {change: func(in *Input) { in.Managers[0].DeletionTimestamp = nil }, want: Keep},
		"other has no consent": {change: func(in *Input) { in.Managers[0].Spec.DeleteContents = false }, want: Keep},
	} {
		deleted := v1beta1.GarageBucket{
			ObjectMeta: metav1.ObjectMeta{DeletionTimestamp: &metav1.Time{}},
			Spec:       v1beta1.GarageBucketSpec{DeletionPolicy: v1beta1.DeletionDelete, DeleteContents: true},
		}
		in := Input{
			Holder:   &deleted,
			Managers: []v1beta1.GarageBucket{deleted},
			Observed: bucketWith(quota(0), keyOf(bucketWith(quota(7)))),
		}

		c.change(&in)
		if got := Decide(in); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
