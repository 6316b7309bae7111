package lifecycle

import (
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

// promoted returns a mirror of stream o at sequence 5, whose resource no longer has spec.mirror. A nil origin is
// unreachable.
func promoted(t *testing.T, origin *jsapi.Info) State {
	t.Helper()
	s := recreated(t, `{"subjects": ["a"]}`, `{"mirror": {"name": "o"}}`, 5, "mirror")
	s.Object.SetGeneration(2)
	s.Current.State.LastSeq = 5
	s.Origins = map[string]*jsapi.Info{}
	if origin != nil {
		s.Origins["o"] = origin
	}
	return s
}

func TestCaughtUpMirrorIsPromotedWithoutLoss(t *testing.T) {
	g := gomega.NewWithT(t)
	next, err := promoted(t, &jsapi.Info{State: jsapi.State{Messages: 5, LastSeq: 5}}).Next()

	g.Expect(err).NotTo(gomega.HaveOccurred())
	g.Expect(next.Desired["mirror"]).To(gomega.BeNil())
	g.Expect(next.Loss).To(gomega.BeEmpty())
	g.Expect(next.Cause).NotTo(gomega.ContainSubstring("mirror"))
}

func TestPromotionOfALaggingMirrorNeedsConsent(t *testing.T) {
	const isBehind, isUnknown = "is behind", "cannot compare"
	ahead := &jsapi.Info{State: jsapi.State{Messages: 9, LastSeq: 9}}
	token := "o/" + string(promoted(t, nil).Current.CreatedAt())
	waiting := common.Waits{{Gate: gateMirror.Name}}

	for name, test := range map[string]struct {
		origin            *jsapi.Info
		consent           string
		waits             common.Waits
		blockedGeneration int64
		wantProblem       string
	}{
		"behind":                          {origin: ahead, wantProblem: isBehind},
		"behind, with the origin's name":  {origin: ahead, consent: "o", wantProblem: isBehind},
		"behind, with the token":          {origin: ahead, consent: token},
		"unreachable":                     {wantProblem: isUnknown},
		"unreachable, with its name":      {consent: "o"},
		"unreachable, with another name":  {consent: "p", wantProblem: isUnknown},
		"already waiting, with its name":  {consent: "o", waits: waiting, wantProblem: isUnknown},
		"already waiting, with the token": {consent: token, waits: waiting},
		"already blocked, with its name":  {consent: "o", blockedGeneration: 2, wantProblem: isUnknown},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			s := promoted(t, test.origin)
			s.Object.SetAnnotations(map[string]string{v1beta1.AnnotationAcceptMirrorLag: test.consent})
			s.Status.Waits = test.waits
			s.Status.LastBlockedGeneration = test.blockedGeneration

			next, err := s.Next()
			if test.wantProblem != "" {
				g.Expect(err).To(gomega.MatchError(gomega.ContainSubstring(test.wantProblem)))
				return
			}
			g.Expect(err).NotTo(gomega.HaveOccurred())

			g.Expect(next.Desired["mirror"]).To(gomega.BeNil())
			g.Expect(next.Loss).To(gomega.ConsistOf(gomega.HaveField("Name", "o")))
		})
	}
}
