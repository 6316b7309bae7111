package refs

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
)

func TestTheFirstObjectToRecordAKeyKeepsIt(t *testing.T) {
	user := func(name string, created int64) *v1beta1.NatsUser {
		return &v1beta1.NatsUser{ObjectMeta: metav1.ObjectMeta{Name: name, CreationTimestamp: metav1.Unix(created, 0)}}
	}
	for name, tc := range map[string]struct {
		claimant       *v1beta1.NatsUser
		recorded, wins bool
	}{
		"itself":                   {user("m", 5), false, true},
		"older, but not recorded":  {user("a", 1), false, false},
		"older, both recorded":     {user("z", 1), true, true},
		"younger, both recorded":   {user("a", 9), true, false},
		"same age, the first name": {user("a", 5), true, true},
		"same age, the last name":  {user("z", 5), true, false},
	} {
		if err := CheckHolder("key", user("m", 5), tc.claimant, tc.recorded); (err == nil) != tc.wins {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
