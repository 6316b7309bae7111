package lifecycle

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

func TestConsumerWithAThresholdLosesItsPositionUnlessItCanHaveExpired(t *testing.T) {
	created := time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)
	used := jsapi.State{Messages: 1, LastSeq: 1}
	for name, tc := range map[string]struct {
		age    time.Duration
		stream *jsapi.Info
		want   bool
	}{
		"older than its threshold":   {age: time.Hour, stream: &jsapi.Info{State: used}},
		"younger than its threshold": {age: time.Minute, stream: &jsapi.Info{State: used}, want: true},
		"lost with its stream": {
			age: time.Hour, stream: &jsapi.Info{State: used, Created: created.Add(time.Minute)}, want: true,
		},
		"unknown stream": {age: time.Minute, want: true},
	} {
		consumer := &jsapi.Info{Created: created.Add(tc.age)}
		if err := json.Unmarshal([]byte(`{"inactive_threshold": 3600000000000}`), &consumer.Config); err != nil {
			t.Fatal(err)
		}

		got := HasLostPosition(v1beta1.Timestamp(created.Format(time.RFC3339)), consumer, tc.stream)

		if got != tc.want {
			t.Errorf("%s: HasLostPosition = %t, want %t", name, got, tc.want)
		}
	}
}

// usedConsumer returns a synced NatsConsumer that has delivered a message. It is the only consumer of a stream with
// five messages.
func usedConsumer(t *testing.T, spec string, stream config.Config) State {
	t.Helper()
	consumer := &v1beta1.NatsConsumer{}
	consumer.Name = "c"
	consumer.UID = "uid"
	if err := json.Unmarshal([]byte(spec), &consumer.Spec); err != nil {
		t.Fatal(err)
	}

	s := State{
		Resource: managed.View(consumer),
		Identity: owner.DefaultID.Of(v1beta1.KindNatsConsumer, consumer),
		Current:  &jsapi.Info{Config: config.Config{"name": "c", "durable_name": "c"}},
		Parent:   &jsapi.Info{Config: stream, State: jsapi.State{Messages: 5, Consumers: 1}},
	}

	s.Current.Delivered.Count = 1
	return synced(s)
}

// problemOf returns the error that blocks the next step.
func problemOf(s State) error {
	_, err := s.Next()
	return err
}

func TestDeletingAConsumerOfAnInterestStreamNeedsConsent(t *testing.T) {
	g := gomega.NewWithT(t)
	position := gomega.HaveField("Name", "c")
	messages := gomega.HaveField("Name", "s")

	s := usedConsumer(t, "{}", config.Config{"name": "s", "retention": "limits"})
	g.Expect(s.DeletionLoss()).To(gomega.ConsistOf(position))

	s.Parent.Config["retention"] = "interest"
	g.Expect(s.DeletionLoss()).Error().To(gomega.MatchError(gomega.ContainSubstring("unprocessed messages")))

	s.Object.SetAnnotations(map[string]string{v1beta1.AnnotationAcceptMessageLoss: string(s.Current.CreatedAt())})
	g.Expect(s.DeletionLoss()).To(gomega.ConsistOf(position, messages))

	s.Parent = nil
	g.Expect(s.DeletionLoss()).Error().To(gomega.MatchError(ErrNeedsStream))
}

func TestConsumerDoesNotInheritAnExpiry(t *testing.T) {
	expiring := config.Config{"consumer_limits": map[string]any{"inactive_threshold": json.Number("60000000000")}}

	t.Run("an unrelated edit is blocked", func(t *testing.T) {
		s := usedConsumer(t, `{"description": "d"}`, expiring)
		gomega.NewWithT(t).Expect(problemOf(s)).To(gomega.MatchError(gomega.ContainSubstring("inactiveThreshold")))
	})
	t.Run("an explicit threshold is applied", func(t *testing.T) {
		s := usedConsumer(t, `{"inactiveThreshold": "30s"}`, expiring)
		gomega.NewWithT(t).Expect(s.Next()).To(gomega.HaveField("Loss", gomega.HaveLen(1)))
	})
	t.Run("an outdated marker stays", func(t *testing.T) {
		s := usedConsumer(t, "{}", expiring)
		s.Site.Cluster = "east"
		gomega.NewWithT(t).Expect(s.Next()).To(gomega.HaveField("Desired", s.Current.Config))
	})
	t.Run("without a limit, the marker is updated", func(t *testing.T) {
		s := usedConsumer(t, "{}", config.Config{})
		s.Site.Cluster = "east"
		gomega.NewWithT(t).Expect(s.Next()).To(haveMarker("Cluster", s.Site.Cluster))
	})
	t.Run("the stream must be read first", func(t *testing.T) {
		s := usedConsumer(t, `{"description": "d"}`, expiring)
		s.Parent = nil
		gomega.NewWithT(t).Expect(problemOf(s)).To(gomega.MatchError(ErrNeedsStream))
	})
}

func TestAdoptedConsumerIsRecreatedOnlyWithItsStream(t *testing.T) {
	g := gomega.NewWithT(t)
	s := usedConsumer(t, `{"adoptionPolicy": "Adopt"}`, config.Config{})
	created := s.Current.Created
	s.Current = nil
	g.Expect(problemOf(s)).To(gomega.MatchError(gomega.ContainSubstring("does not exist")))

	s.Parent.Created = created.Add(time.Hour)
	g.Expect(s.Next()).To(gomega.HaveField("Action", Create))

	s.Parent = nil
	g.Expect(problemOf(s)).To(gomega.MatchError(ErrNeedsStream))

	s.AdoptionPolicy = v1beta1.AdoptionNever
	g.Expect(s.Next()).To(gomega.HaveField("Action", Create))
}
