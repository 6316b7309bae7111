package lifecycle

import (
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
)

func TestMarkerCannotInjectShellSyntax(t *testing.T) {
	g := gomega.NewWithT(t)
	s := recreated(t, "{}", "{}", 0)
	in := Input{Object: &Object{Owner: "az-AZ.09/`{@[:$; '\n"}}

	for _, reason := range []string{v1beta1.ReasonDisplaced, v1beta1.ReasonOwnedByOther} {
		message := s.explain(in, reason, nil).Message
		g.Expect(message).To(gomega.MatchRegexp(`kubectl .*reclaim=az-AZ\.09/_{10}`), reason)
		g.Expect(message).NotTo(gomega.ContainSubstring("$;"), reason)
	}
}

func TestOwnerIsNamedByWhatIdentifiesIt(t *testing.T) {
	s := recreated(t, "{}", "{}", 0)
	for want, object := range map[string]*Object{
		"with UID x,":                        {Owner: "x"},
		"with status.server.created t1,":     {Created: "t1"},
		"t1 or status.server.raftGroup abc,": {Created: "t1", RaftGroup: "abc"},
	} {
		gomega.NewWithT(t).Expect(s.explainOwner(object).Message).To(gomega.ContainSubstring(want))
	}
}

func TestLossSaysWhatHappenedToTheStream(t *testing.T) {
	s := recreated(t, "{}", "{}", 0)
	for want, object := range map[string]*Object{
		"no longer exists": nil,
		"has started over": {Emptied: true},
		"was replaced":     {},
	} {
		gomega.NewWithT(t).Expect(s.explainLoss(Input{Object: object}).Message).To(gomega.ContainSubstring(want))
	}
}
