package progress

import (
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Condition returns the Failing condition of a consumer.
func Condition(consumer *v1beta1.NatsConsumer) metav1.Condition {
	status := consumer.Status.Consumer
	condition := metav1.Condition{Type: v1beta1.ConditionFailing, Status: metav1.ConditionTrue}
	switch {
	case status.Stall.Reason != "":
		condition.Reason = v1beta1.ReasonNotAdvancing
	case status.GivenUp.Messages > 0:
		condition.Reason = v1beta1.ReasonMessagesGivenUp
	default:
		condition.Status = metav1.ConditionFalse
		condition.Reason = v1beta1.ReasonNoRecentFailure
		condition.Message = "The consumer is not stalled, and has no recent failure."
		return condition
	}

	next := Remedies(consumer)[0]
	condition.Message = strings.TrimSpace(Describe(status) + " " + wait.Instruction(next) + " " + wait.Quote(next.Command))
	return condition
}

// Describe returns a sentence for each failure, or "".
func Describe(status v1beta1.ConsumerStatus) string {
	var sentences []string
	switch stall := status.Stall; stall.Reason {
	case v1beta1.StallRedelivering:
		sentences = append(sentences, "The consumer has stopped advancing, because its application keeps failing"+
			naming(" on message %d", stall.OldestSequence)+".")
	case v1beta1.StallNoClient:
		sentences = append(sentences, "The consumer has a backlog"+naming(" from message %d on", stall.OldestSequence)+
			", and no client asks for it.")
	}

	switch givenUp := status.GivenUp; givenUp.Messages {
	case 0: // nothing to report
	case 1:
		sentences = append(sentences, "1 message was given up"+naming(": message %d", givenUp.OldestSequence)+".")
	default:
		sentences = append(sentences, fmt.Sprintf("%d messages were given up%s.", givenUp.Messages,
			naming(", of which the oldest is message %d", givenUp.OldestSequence)))
	}
	return strings.Join(sentences, " ")
}

// naming returns the phrase with a sequence, or "" if that is unknown.
func naming(phrase string, sequence int64) string {
	if sequence == 0 {
		return ""
	}
	return fmt.Sprintf(phrase, sequence)
}

// Remedies returns the next steps for a consumer's failures and dead letters. There is at least one if it is failing.
func Remedies(consumer *v1beta1.NatsConsumer) (remedies []common.Remedy) {
	advise := func(text string) { remedies = append(remedies, common.Remedy{Description: text}) }
	run := func(text, action string, sequence int64) {
		command := []string{"kubectl", "holdfast", "dead-letters", action, consumer.Name}
		if sequence > 0 {
			command = append(command, fmt.Sprint(sequence))
		}
		remedies = append(remedies, common.Remedy{Description: text, Command: append(command, "-n", consumer.Namespace)})
	}

	status := consumer.Status.Consumer
	switch stall := status.Stall; {
	case stall.Reason == v1beta1.StallNoClient:
		advise("Check that the application is running and connected")
	case stall.OldestSequence > 0:
		run("Read the message", "show", stall.OldestSequence)
		run("Correct the application, or skip the message", "skip", stall.OldestSequence)
	case stall.Reason != "" && ptr.Deref(consumer.Spec.MaxDeliver, 0) > 0:
		advise("Correct the application, because the server gives up each message after spec.maxDeliver attempts")
	case stall.Reason != "":
		run("Correct the application, or skip the oldest message", "skip", 0)
	}

	switch givenUp := status.GivenUp; {
	case status.DeadLetters.Messages > 0:
		run("List the dead letters", "list", 0)
		run("After correcting the application, publish them again", "replay", 0)
	case givenUp.Messages > 0:
		if givenUp.OldestSequence > 0 {
			run("Read the oldest", "show", givenUp.OldestSequence)
		}
		advise("Correct the application. To keep a list of further failures, set spec.deadLetters to {}")
	}
	return remedies
}
