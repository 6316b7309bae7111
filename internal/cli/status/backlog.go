package status

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/common"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/progress"
)

// A Backlog has the counters of a consumer.
type Backlog struct {
	// Pending counts the messages that have not been delivered yet.
	Pending int64 `json:"pending"`
	// Unacknowledged counts the delivered messages that await an acknowledgement. Deliveries pause at MaxUnacknowledged.
	Unacknowledged    int64 `json:"unacknowledged"`
	MaxUnacknowledged int64 `json:"maxUnacknowledged,omitempty"`
	// Redelivered counts the messages that were delivered more than once, and are not acknowledged.
	Redelivered int64 `json:"redelivered"`
	// ObservedTime is set if the counters are from the resource's status. Note then says why they are not live.
	ObservedTime *metav1.Time `json:"observedTime,omitempty"`
	Note         string       `json:"note,omitempty"`
}

// addBacklog queries the servers for a consumer that exists on them, and falls back to its status.
func (o *Object) addBacklog(ctx context.Context, c *catalog.Catalog, consumer *natsjetstream.NatsConsumer) {
	if consumer.Status.Server.Created == "" {
		return
	}

	recorded := consumer.Status.Consumer.Backlog
	info, err := queryJetStream(ctx, c, managed.View(consumer))
	switch {
	case err == nil:
		o.Backlog = &Backlog{
			Pending: info.Pending, Unacknowledged: info.AckPending, Redelivered: info.Redelivered,
			MaxUnacknowledged: max(info.Config.Int("max_ack_pending"), 0),
		}
	case recorded.ObservedTime != nil:
		o.Backlog = &Backlog{
			Pending: recorded.Pending, Unacknowledged: recorded.Unacknowledged, Redelivered: recorded.Redelivered,
			MaxUnacknowledged: max(ptr.Deref(consumer.Spec.MaxAckPending, 0), 0),
			ObservedTime:      recorded.ObservedTime, Note: catalog.Explain("the consumer", err),
		}
	default:
		o.Facts = append(o.Facts, Fact{Name: "Backlog", Value: "Unknown. " + catalog.Explain("the consumer", err)})
	}
}

func (b *Backlog) printRows(p *view.Printer) {
	if b == nil {
		return
	}
	p.Field(view.Plain, "Backlog", fmt.Sprintf("%d not delivered yet", b.Pending))
	p.Field(view.Plain, "Unacknowledged", withLimit(b.Unacknowledged, b.MaxUnacknowledged, number))
	p.Field(view.Plain, "Redelivered", number(b.Redelivered))
	p.Field(view.Plain, factAge, describeAge(b.ObservedTime)+" "+b.Note)
}

// A Failure describes the messages that a consumer's application has not processed.
type Failure struct {
	Message string `json:"message"`
	// IsCurrent is false if only older dead letters remain.
	IsCurrent bool            `json:"current"`
	Next      []common.Remedy `json:"next,omitempty"`
}

// failureOf returns nil unless the object is a NatsConsumer that is failing or has dead letters.
func failureOf(object unstructured.Unstructured) *Failure {
	if object.GetKind() != natsjetstream.KindNatsConsumer {
		return nil
	}
	consumer := kube.Typed[natsjetstream.NatsConsumer](&object)
	status := consumer.Status.Consumer
	if message := progress.Describe(status); message != "" {
		return &Failure{Message: message, IsCurrent: true, Next: progress.Remedies(consumer)}
	}
	if count := status.DeadLetters.Messages; count > 0 {
		return &Failure{
			Message: fmt.Sprintf("Earlier failures have left dead letters: %d.", count), Next: progress.Remedies(consumer),
		}
	}
	return nil
}

func (f *Failure) needsUser() bool { return f != nil && f.IsCurrent }

func (f *Failure) remedies() []common.Remedy { return ptr.Deref(f, Failure{}).Next }

// printAfter writes the failure, whose message follows the prefix.
func (f *Failure) printAfter(p *view.Printer, prefix string) {
	switch {
	case f == nil:
		return
	case f.IsCurrent:
		p.Field(view.Red, "Failing", prefix+f.Message)
	default:
		p.Field(view.Yellow, "Warning", prefix+f.Message)
	}
	printRemedies(p, f.Next)
}
