package v1beta2

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

const (
	// AnnotationPurgeClusterLayout confirms a change of spec.replication.factor, which stops all nodes.
	//   - On: GarageCluster
	//   - Value: `factor=N` or `factor=N,force`, where N is the new factor
	//   - Cancel: Restore the factor before the Purging phase, or set AnnotationPurgeClusterLayoutAbort
	AnnotationPurgeClusterLayout = "garage.rajsingh.info/purge-cluster-layout"
	// AnnotationPurgeClusterLayoutAbort cancels a replication factor migration.
	//   - On: GarageCluster
	//   - Value: `true` before the Purging phase. status.factorMigration.purgeId also abandons a later phase
	AnnotationPurgeClusterLayoutAbort = "garage.rajsingh.info/purge-cluster-layout-abort"
)

// ReasonFactorMigration is the reason for Ready=False while a change of the replication factor is pending or running.
const ReasonFactorMigration = "FactorMigration"

// FactorMigrationPhase is the progress of a replication factor migration.
// +kubebuilder:validation:Enum=Validating;ScalingDown;Purging;Verifying;RebuildingLayout;Converging;Completed;Failed
type FactorMigrationPhase string

const (
	// FactorValidating means that the cluster still serves, while the operator checks it and takes metadata snapshots.
	FactorValidating FactorMigrationPhase = "Validating"
	// FactorScalingDown means that the nodes are stopping. It is the last phase that can be cancelled.
	FactorScalingDown FactorMigrationPhase = "ScalingDown"
	// FactorPurging means that the old layout is being removed from the metadata volumes.
	FactorPurging FactorMigrationPhase = "Purging"
	// FactorVerifying means that the nodes are starting with the new factor and must report their previous node IDs.
	FactorVerifying FactorMigrationPhase = "Verifying"
	// FactorRebuildingLayout means that the operator is assigning the roles again.
	FactorRebuildingLayout FactorMigrationPhase = "RebuildingLayout"
	// FactorConverging means that the nodes are copying metadata and blocks.
	FactorConverging FactorMigrationPhase = "Converging"
	// FactorCompleted means that every block has at least the new number of replicas.
	FactorCompleted FactorMigrationPhase = "Completed"
	// FactorFailed means that the user abandoned the migration after the purge had begun.
	FactorFailed FactorMigrationPhase = "Failed"
)

// FactorMigration records the latest change of the replication factor.
type FactorMigration struct {
	// phase is the progress of the migration.
	// +required
	Phase FactorMigrationPhase `json:"phase,omitempty"`
	// fromFactor is the previous replication factor.
	// +required
	// +kubebuilder:validation:Minimum=1
	FromFactor int32 `json:"fromFactor,omitempty"`
	// toFactor is the new replication factor.
	// +required
	// +kubebuilder:validation:Minimum=1
	ToFactor int32 `json:"toFactor,omitempty"`
	// purgeId identifies this migration in the names of Pods and of the saved layout files.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=16
	PurgeID string `json:"purgeId,omitempty"`
	// message explains what the phase is waiting for.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=2048
	Message string `json:"message,omitempty"`
	// startedAt is when the downtime began.
	// +optional
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	// phaseStartedAt is when the current phase began.
	// +optional
	PhaseStartedAt *metav1.Time `json:"phaseStartedAt,omitempty"`
	// resumedAt is when all objects were readable again and the downtime ended.
	// +optional
	ResumedAt *metav1.Time `json:"resumedAt,omitempty"`
	// completedAt is when the migration completed or was abandoned.
	// +optional
	CompletedAt *metav1.Time `json:"completedAt,omitempty"`
}

// Running reports whether the migration has started and not ended. No other operation runs during that time.
func (m FactorMigration) Running() bool { return m.StartedAt != nil && m.CompletedAt == nil }

// Offline reports whether the nodes must not receive requests, because they could report existing objects as missing.
func (m FactorMigration) Offline() bool { return m.Running() && m.ResumedAt == nil }
