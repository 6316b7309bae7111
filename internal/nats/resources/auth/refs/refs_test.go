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
		"itself":                   {claimant: user("m", 5), recorded: false, wins: true},
		"older, but not recorded":  {claimant: user("a", 1), recorded: false, wins: false},
		"older, both recorded":     {claimant: user("z", 1), recorded: true, wins: true},
		"younger, both recorded":   {claimant: user("a", 9), recorded: true, wins: false},
		"same age, the first name": {claimant: user("a", 5), recorded: true, wins: true},
		"same age, the last name":  {claimant: user("z", 5), recorded: true, wins: false},
	} {
		err := CheckHolder("key", user("m", 5), tc.claimant, tc.recorded)
		if succeeded := err == nil; succeeded != tc.wins {
			t.Errorf("%s: CheckHolder() error = %v, want success: %t", name, err, tc.wins)
		}
	}
}
