package lifecycle

import (
	"testing"

	"github.com/onsi/gomega"
)

func TestMarkerCannotInjectShellSyntax(t *testing.T) {
	g := gomega.NewWithT(t)
	g.Expect(printable("az-AZ.09/")).To(gomega.Equal("az-AZ.09/"))
	g.Expect(printable("`{@[:$; '\n")).To(gomega.Equal("__________"))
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
