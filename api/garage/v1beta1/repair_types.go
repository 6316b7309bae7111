package v1beta1

// RepairStep is the progress of a metadata repair.
// +kubebuilder:validation:Enum=Preparing;Replacing;CatchingUp
type RepairStep string

const (
	// RepairPreparing means that the node stops, and that the source of its next database is not chosen yet.
	RepairPreparing RepairStep = "Preparing"
	// RepairReplacing means that a Pod sets the database aside.
	RepairReplacing RepairStep = "Replacing"
	// RepairCatchingUp means that the node runs again, outside the S3 Service.
	RepairCatchingUp RepairStep = "CatchingUp"
)

// MetadataRepair is the journal of the repair of a node's metadata database.
type MetadataRepair struct {
	// id identifies the repair. It is the time at which it started.
	// +required
	// +kubebuilder:validation:MinLength=14
	// +kubebuilder:validation:MaxLength=14
	// +kubebuilder:validation:Pattern=`^[0-9]+$`
	ID string `json:"id,omitempty"`
	// step is Preparing, Replacing or CatchingUp.
	// +required
	Step RepairStep `json:"step,omitempty"`
	// snapshot names the snapshot that is restored. Without one, the node starts with an empty database.
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=32
	Snapshot string `json:"snapshot,omitempty"`
}
