package lifecycle

import (
	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
)

const markerTTL = "subject_delete_marker_ttl"

// CheckLasting returns a problem if a step makes a stream lose its messages with Nats-TTL: never in a crash, unless the
// spec sets the marker TTL to zero. It never blocks a stream that has that risk already, is reclaimed, or is created
// again from a spec that was applied before.
func (s State) CheckLasting(next Step) error {
	isAccepted := next.Declared[markerTTL] != nil
	hasRisk := s.Current != nil && expiresAtStart(s.Current.Config)
	wasApplied := s.Status.Applied.Generation != 0 && s.Status.Applied.Generation == s.Object.GetGeneration()
	if !expiresAtStart(next.Desired) || isAccepted || hasRisk || wasApplied || next.Reclaims {
		return nil
	}

	age := s.Spec.FieldNames([]string{"max_age"})
	markers := s.Spec.FieldNames([]string{markerTTL})
	prevent := "Set spec." + markers + ", for example to 1s, which also allows rollups"
	if next.Desired["mirror"] != nil || next.Desired["deny_purge"] == true { // NATS refuses markers there
		prevent = "Remove spec." + age + ", and set spec.maxBytes instead"
	}
	return resource.Stalled(v1beta1.ReasonWouldDiscard, "The %s would allow a TTL per message, and have %s without %s. "+
		"After a crash, NATS would delete its older messages with Nats-TTL: never.", s.Title(), age, markers).
		With(wait.EditSpec(prevent), wait.EditSpec("Or accept that risk by setting spec."+markers+" to 0s"))
}

// expiresAtStart reports whether a server that starts applies the age limit to messages that are exempt from it.
func expiresAtStart(stream config.Config) bool {
	hasFiles := stream.Text("storage") != "memory"
	return hasFiles && stream["allow_msg_ttl"] == true && stream.Int("max_age") > 0 && stream.Int(markerTTL) == 0
}
