package bucket

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
)

func TestBucketForAnotherKeyIsNotHidden(t *testing.T) {
	forKey := func(name string) []v1beta1.KeyPermission {
		return []v1beta1.KeyPermission{{KeyRef: v1beta1.ObjectReference{Name: name}}}
	}
	forUploads := []v1beta1.BucketPermission{{BucketRef: &v1beta1.ObjectReference{Name: "uploads"}}}

	for name, c := range map[string]struct {
		bucketNames []v1beta1.KeyPermission
		keyNames    []v1beta1.BucketPermission
		want        bool
	}{
		"no key is named":          {want: true},
		"the key is named":         {bucketNames: forKey("app"), want: true},
		"another key is named":     {bucketNames: forKey("other")},
		"the key names the bucket": {bucketNames: forKey("other"), keyNames: forUploads, want: true},
	} {
		bucket := &v1beta1.GarageBucket{Spec: v1beta1.GarageBucketSpec{KeyPermissions: c.bucketNames}}
		bucket.Name = "uploads"
		key := &v1beta1.GarageKey{Spec: v1beta1.GarageKeySpec{BucketPermissions: c.keyNames}}
		key.Name = "app"

		if got := mayUse(bucket, key); got != c.want {
			t.Errorf("%s: mayUse = %t, want %t", name, got, c.want)
		}
	}
}
