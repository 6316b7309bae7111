// Package replace decides the next step of an OSD replacement. It does no I/O.
//
// The step is derived from the OSD's Deployment, the OSD map and a journalled Record. A Plan's record is saved before
// its action runs, and every action can be repeated, so a crash at any point resumes safely. The two irreversible
// actions are checked again where they take effect, which makes them safe with a stale leader: Ceph refuses to destroy
// an OSD that is up or still needed, and the prepare Job refuses a disk that is not blank or an ID that is not
// destroyed. Ceph checks only that the OSD is down if the destroy is forced, so the controller observes and decides
// again directly before that command. The wipe of a used disk is checked again by the agent, under the disk's lock. Its
// consent is removed only afterwards, so an interrupted wipe is repeated.
package replace

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/degraded"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/jobs"
)

// A Record holds the facts that disappear with the old disk or the Deployment, and the decisions made so far.
type Record struct {
	OSD int `json:"osd"`
	// Cluster is the name of the CephCluster, and FSID is Ceph's ID for it.
	Cluster string `json:"cluster"`
	FSID    string `json:"fsid"`
	// Node is the name of the Kubernetes node, and Hostname is Rook's name for it.
	Node     string        `json:"node"`
	Hostname string        `json:"hostname"`
	Pod      jobs.Settings `json:"pod"`
	// UUID identifies the old OSD.
	UUID   string       `json:"uuid"`
	Disk   disks.Disk   `json:"disk"`
	Layout disks.Layout `json:"layout"`
	Class  string       `json:"class,omitempty"`
	// DBDevice is the kernel name that the metadata device had when the OSD last started.
	DBDevice string `json:"dbDevice,omitempty"`
	// Known is disks.Vacancy.Known. Successor names the OSD that was already in the old disk's bay.
	Known     []string `json:"known,omitempty"`
	Successor string   `json:"successor,omitempty"`
	// Before has the disks that must not be wiped.
	Before disks.Baseline `json:"before,omitzero"`

	// Replicas and MarkedOut are what a cancellation restores.
	Replicas  int32 `json:"replicas"`
	MarkedOut bool  `json:"markedOut,omitempty"`
	// MarkSettled is true once Rook had caught up after the Deployment was marked. A reconcile that began earlier could
	// still overwrite the Deployment.
	MarkSettled bool `json:"markSettled,omitempty"`
	// Fenced requests the taint on the node. FenceSettled is true once Rook had caught up with it.
	Fenced       bool `json:"fenced,omitempty"`
	FenceSettled bool `json:"fenceSettled,omitempty"`

	// Uninspected is true while a hung disk has kept Inspect from seeing the node. Layout can then be incomplete.
	Uninspected bool `json:"uninspected,omitempty"`
	// DestroyedByHand is true if the OSD was destroyed outside the replacement. Beside a Rook with its own flow, it lasts
	// until the controller has released what the OSD held.
	DestroyedByHand bool `json:"destroyedByHand,omitempty"`
	// Drained is true once Ceph has reported the OSD as safe to destroy.
	Drained bool `json:"drained,omitempty"`
	// Degraded is true if the OSD is, or is about to be, destroyed without a drain.
	Degraded bool `json:"degraded,omitempty"`
	// Health and ScrubHistory are what the rule needs to know from before the stop. Ceph stores the original
	// of the history.
	Health degraded.Health `json:"health,omitempty"`
	ceph.ScrubHistory
	// Recalled is true while the OSD is down or out, once ScrubHistory includes the errors from before it left.
	Recalled bool `json:"recalled,omitempty"`
	// Offered is true while the user may have pulled the disk of an OSD that is not destroyed.
	Offered bool `json:"offered,omitempty"`
	// Outage is set once the node has been off or cordoned for that swap.
	Outage Outage `json:"outage,omitzero"`
	// KeepIn is true if the OSD must not be marked out, because that would fill another OSD. SetNoOut is true if the
	// controller has set the OSD's noout flag for that purpose.
	KeepIn   bool `json:"keepIn,omitempty"`
	SetNoOut bool `json:"setNoOut,omitempty"`

	// Assisted is true if Rook carries out the replacement. Triggers counts the reconciles that the controller has
	// requested for NewDisk, and TriggeredAt is the time of the last.
	Assisted    bool      `json:"assisted,omitempty"`
	Triggers    int       `json:"triggers,omitempty"`
	TriggeredAt time.Time `json:"triggeredAt,omitzero"`

	Attempt *Attempt `json:"attempt,omitempty"`
	// NewDisk is the disk that was last chosen for the OSD.
	NewDisk *disks.Disk `json:"newDisk,omitempty"`
	// Failures counts the failed attempts by disk ID.
	Failures map[string]int `json:"failures,omitempty"`
	// FailedUUIDs are the UUIDs with which failed attempts claimed the OSD ID.
	FailedUUIDs []string `json:"failedUUIDs,omitempty"`
	// Prepared describes the new OSD.
	Prepared *agent.Result `json:"prepared,omitempty"`
}

// An Attempt is one run of the prepare Job.
type Attempt struct {
	Job       string     `json:"job"`
	Disk      disks.Disk `json:"disk"`
	NotBefore time.Time  `json:"notBefore"`
	// Started is true once the Job may exist.
	Started bool `json:"started,omitempty"`
}

// IsWithdrawn reports whether the replacement has begun to take the old OSD out of service, and has no new one yet.
func (r Record) IsWithdrawn() bool {
	return (r.MarkedOut || r.Fenced || r.Degraded) && r.Prepared == nil
}

// StaleUUIDs returns the UUIDs that the OSD ID has had.
func (r Record) StaleUUIDs() []string { return append([]string{r.UUID}, r.FailedUUIDs...) }

func (r Record) hasFailedUUID(uuid string) bool { return slices.Contains(r.FailedUUIDs, uuid) }

func (r *Record) addFailedUUID(uuid string) {
	if !r.hasFailedUUID(uuid) {
		r.FailedUUIDs = append(slices.Clone(r.FailedUUIDs), uuid)
	}
}

// Vacancy returns the input for disks.Pair.
func (r Record) Vacancy(open, allowSmaller bool) disks.Vacancy {
	vacancy := disks.Vacancy{
		OSD:          r.OSD,
		Open:         open,
		Old:          r.Disk,
		Class:        r.Class,
		StaleUUIDs:   r.StaleUUIDs(),
		AllowSmaller: allowSmaller,
		Known:        r.Known,
		Before:       r.Before,
		Alone:        r.Assisted && r.Offered,
		AllowRenamed: !r.Assisted, // Rook uses only what the CephCluster selects
	}

	for disk, failures := range r.Failures {
		if failures >= maxFailures {
			vacancy.Faulty = append(vacancy.Faulty, disk)
		}
	}
	return vacancy
}

// PrepareRequest returns the request for the current attempt.
func (r Record) PrepareRequest() agent.PrepareRequest {
	return agent.PrepareRequest{
		FSID:       r.FSID,
		OSD:        r.OSD,
		Disk:       r.Attempt.Disk.ID,
		Layout:     r.Layout,
		Class:      r.Class,
		StaleUUIDs: r.StaleUUIDs(),
	}
}
