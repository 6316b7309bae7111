package bucket

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
)

func TestWaitForTheClusterDoesNotShortenTheWaitForKeys(t *testing.T) {
	now := time.Now()
	for name, tc := range map[string]struct {
		unready, age time.Duration
		want         bool
	}{
		"applied together with its cluster": {unready: 5 * time.Minute, age: time.Second, want: true},
		"edited":                            {unready: time.Second, age: time.Hour, want: true},
		"the key takes too long":            {unready: 5 * time.Minute, age: time.Minute, want: false},
	} {
		var bucket v1beta1.GarageBucket
		bucket.Status.CreatedAt = new(metav1.NewTime(now.Add(-tc.age)))
		bucket.Status.Conditions = []metav1.Condition{{
			Type: v1beta1.ConditionReady, Status: metav1.ConditionFalse, Reason: v1beta1.ReasonKeyNotReady,
			LastTransitionTime: metav1.NewTime(now.Add(-tc.unready)),
		}}

		if got := mayAwaitKeys(&bucket, now); got != tc.want {
			t.Errorf("%s: mayAwaitKeys = %t, want %t", name, got, tc.want)
		}
	}
}
