package emptying

import (
	"reflect"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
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
		"other keys":       {bucketWith(quota(0), imitation, foreign), Journal{NotStarted, "", quota(0)}},
		"fenced":           {bucketWith(quota(0), foreign, running), Journal{Running, "GK1", quota(7)}},
		"was unlimited":    {bucketWith(quota(0), keyOf(bucketWith(unlimited))), Journal{Running, "GK1", unlimited}},
		"quota was edited": {bucketWith(quota(9), running), Journal{Running, "GK1", quota(9)}},
		"stopped":          {bucketWith(quota(0), stopped), Journal{Stopped, "GK1", quota(0)}},
		"several keys":     {bucketWith(quota(0), stopped, running, stopped), Journal{Running, "GK1", quota(7)}},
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
		"fenced":               {func(*Input) {}, Delete},
		"no quota":             {func(in *Input) { in.Observed.Quotas.MaxObjects = nil }, Fence},
		"another quota":        {func(in *Input) { in.Observed.Quotas = quota(1) }, Fence},
		"no journal":           {func(in *Input) { in.Observed.Keys = nil }, Start},
		"stopped earlier":      {func(in *Input) { in.Observed.Keys[0].Permissions.Write = false }, Start},
		"cancelled":            {func(in *Input) { in.IsCancelled = true }, Keep},
		"not deleted":          {func(in *Input) { in.Holder.DeletionTimestamp = nil }, Keep},
		"retained":             {func(in *Input) { in.Holder.Spec.DeletionPolicy = v1beta1.DeletionRetain }, Keep},
		"no consent":           {func(in *Input) { in.Holder.Spec.DeleteContents = false }, Keep},
		"other is not deleted": {func(in *Input) { in.Managers[0].DeletionTimestamp = nil }, Keep},
		"other has no consent": {func(in *Input) { in.Managers[0].Spec.DeleteContents = false }, Keep},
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
