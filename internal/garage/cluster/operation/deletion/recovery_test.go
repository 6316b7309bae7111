package deletion

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
)

// allow-missing-data does not shorten a recovery that has started.
func TestLostNodeIsReleasedOnlyWhenRecoveryAllows(t *testing.T) {
	for phase, released := range map[v1beta2.RecoveryPhase]bool{
		v1beta2.RecoveryFencing: false, v1beta2.RecoveryWaitingForRoleRemoval: false,
		v1beta2.RecoveryRemovingRole: false, v1beta2.RecoverySettlingLayout: false, v1beta2.RecoveryResyncing: false,
		v1beta2.RecoveryWaitingForReplacement: true, v1beta2.RecoveryCompleted: true,
	} {
		node := Node{Name: "n", ID: "a", Guarded: true, LossAccepted: true, Recovery: phase}
		if why := (Input{Cluster: &Cluster{}}).checkDeletable(node).Cause; (why == "") != released {
			t.Errorf("%s: blocker %q", phase, why)
		}
	}
}
