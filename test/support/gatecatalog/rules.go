package gatecatalog

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// maxPatience covers two of the longest delays after which a server retries by itself.
const maxPatience = 2 * time.Hour

// delegated names the gates that never need the user. Add one only if something else notices that it stays closed.
var delegated = slices.Concat(
	// Another operation of the same resource has a wait of its own.
	strings.Fields(`AddedDisksMounted CycleSourceDrained CycleTurn DeletedNodeLeftLayout EditApplied LostRoleRemoved
		MetadataComplete NewCATrusted NodeIdle NodeReleased NodesAdded OldCARetired
		NoOtherOperation OtherMembersReplicated OtherReplicasCopied PoolDrainStarted PoolLayoutSettled PoolMemberDrained
		PoolMembersReady PoolReplacementReady PoolRoleFreed RolesKept ScaleDownTurn SiblingDrained
		SiblingJoined SiblingSynced SiteDrained`),
	// Another resource has one.
	strings.Fields(`NoClusterOperation NoOtherBackup NoStreamOperation OwnersFinished ReplicasVerified
		RetiringKeysUnused`),
	// The user has chosen a state that may last.
	strings.Fields(`DryRunEnded SystemAccountReferenced`),
)

// checkPatience returns an error for a gate that could stay closed for long without becoming Stalled.
func checkPatience(gate wait.Gate) error {
	switch {
	case gate.HasDeadline() && gate.Patience > maxPatience:
		return fmt.Errorf("gate %s has a patience above %s: use wait.Measured for long work", gate.Name, maxPatience)
	case gate.Patience == wait.Delegated && !slices.Contains(delegated, gate.Name):
		return fmt.Errorf("gate %s never needs the user: use wait.Measured, or list it in gatecatalog/rules.go", gate.Name)
	}
	return nil
}
