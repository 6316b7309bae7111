package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ConsumerStatus is how well a consumer's application processes its messages.
// +kubebuilder:validation:MinProperties=1
type ConsumerStatus struct {
	// backlog has the counters of the consumer. They are updated at most once per resync period, and with any other change
	// of the status.
	// +optional
	Backlog Backlog `json:"backlog,omitzero"`
	// givenUp is set until an hour after the consumer last gave up a message, or until its dead letters are emptied.
	// +optional
	GivenUp GivenUp `json:"givenUp,omitzero"`
	// stall is set while the consumer has a backlog and acknowledges nothing.
	// +optional
	Stall Stall `json:"stall,omitzero"`
	// pauseMinutes is the shorter of the application's last two absences, if it comes and goes. A missing client then
	// counts as a stall only after twice that time.
	// +optional
	// +kubebuilder:validation:Minimum=1
	PauseMinutes int32 `json:"pauseMinutes,omitempty"`
	// deadLetters describes the list that spec.deadLetters has created.
	// +optional
	DeadLetters DeadLetterStatus `json:"deadLetters,omitzero"`
	// knownExhausted is how many of the redelivered messages are known to have used up their attempts. The controller
	// finds the failures that it has missed by comparing this with the server's counters.
	// This field is internal.
	// +optional
	// +kubebuilder:validation:Minimum=1
	KnownExhausted int64 `json:"knownExhausted,omitempty"`
}

// Backlog counts the messages that a consumer has not processed. A counter that is zero is omitted.
type Backlog struct {
	// pending counts the messages that have not been delivered yet.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Pending int64 `json:"pending,omitempty"`
	// unacknowledged counts the delivered messages that await an acknowledgement.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Unacknowledged int64 `json:"unacknowledged,omitempty"`
	// redelivered counts the messages that were delivered more than once, and were never acknowledged.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Redelivered int64 `json:"redelivered,omitempty"`
	// observedTime is when the counters were recorded. It does not advance while they stay the same.
	// +required
	ObservedTime *metav1.Time `json:"observedTime,omitempty"`
}

// GivenUp describes the messages that the server no longer delivers, although they were not processed.
type GivenUp struct {
	// messages counts the dead letters. Without spec.deadLetters, it counts the failures since the last hour without one,
	// and can be too low.
	// +required
	// +kubebuilder:validation:Minimum=1
	Messages int64 `json:"messages,omitempty"`
	// oldestSequence is the stream sequence of the oldest of them, if it is known.
	// +optional
	// +kubebuilder:validation:Minimum=1
	OldestSequence int64 `json:"oldestSequence,omitempty"`
	// lastTime is the time of the last failure.
	// +required
	LastTime *metav1.Time `json:"lastTime,omitempty"`
}

// StallReason is why a consumer does not advance.
// +kubebuilder:validation:Enum=Redelivering;NoClient
type StallReason string

// Values of StallReason.
const (
	StallRedelivering StallReason = "Redelivering"
	StallNoClient     StallReason = "NoClient"
)

// Stall describes a consumer that has stopped advancing.
type Stall struct {
	// reason is Redelivering if the application keeps failing on the same messages, and NoClient if it asks for none.
	// +required
	Reason StallReason `json:"reason,omitempty"`
	// since is when the controller first saw the backlog at this position.
	// +required
	Since *metav1.Time `json:"since,omitempty"`
	// oldestSequence is the stream sequence of the oldest unprocessed message, if it is known.
	// +optional
	// +kubebuilder:validation:Minimum=1
	OldestSequence int64 `json:"oldestSequence,omitempty"`
	// ackFloor is the number of deliveries up to the last message before which all are acknowledged.
	// This field is internal.
	// +optional
	// +kubebuilder:validation:Minimum=1
	AckFloor int64 `json:"ackFloor,omitempty"`
}

// DeadLetterStatus describes a consumer's list of dead letters.
type DeadLetterStatus struct {
	// stream is the name of the stream on the server that stores the list.
	// +required
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=255
	Stream string `json:"stream,omitempty"`
	// messages is the length of the list. It is omitted if the list is empty.
	// +optional
	// +kubebuilder:validation:Minimum=1
	Messages int64 `json:"messages,omitempty"`
}
