package audit

import (
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/cli/risks"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
)

func TestVersionsOnlyWarn(t *testing.T) {
	for name, tc := range map[string]struct {
		software        risks.Server
		reported, image string
		// security and tested are parts of each check's warning, or empty if it passes.
		security, tested string
	}{
		"patched":             {software: risks.NATS, reported: "2.15.4"},
		"a later patch":       {software: risks.NATS, reported: "2.15.30"},
		"permission bypass":   {software: risks.NATS, reported: "2.15.3", security: "messages. This affects: demo-0."},
		"two defects":         {software: risks.NATS, reported: "2.15.2", security: "clients. Before nats-server 2.15.4"},
		"the tag is newer":    {software: risks.NATS, reported: "2.15.3", image: "nats:2.15.4", security: "foo.>"},
		"a newer nats-server": {software: risks.NATS, reported: "2.16.0-RC.1", tested: "Unverified"},
		"a newer major":       {software: risks.NATS, reported: "3.0.0", tested: "3.0 is newer than 2.15"},
		"a patch of Garage":   {software: risks.Garage, reported: "2.6.9"},
		"a newer Garage":      {software: risks.Garage, reported: "2.10.0", tested: "Garage 2.10 is newer than 2.6"},
		"only a tag": {
			software: risks.Garage, reported: "git:23647ad", image: "host:5000/garage:v2.7.0@sha256:0", tested: "Garage 2.7",
		},
		"no version": {software: risks.Garage, image: "garage:edge", security: "unknown", tested: "unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "nats", Image: tc.image}}}}
			c := cluster{software: tc.software}
			c.Members = []status.Member{{Name: "demo-0", Version: tc.reported, Pod: pod}}

			for check, want := range map[string]string{"security-fixes": tc.security, "tested-version": tc.tested} {
				verdict := Warning
				if want == "" {
					verdict = Passed
				}
				result := only(clusterChecks, check)[0].evaluate(t.Context(), c)
				g.Expect(result.Verdict).To(gomega.Equal(verdict), check)
				g.Expect(result.Problem).To(gomega.ContainSubstring(want), check)
			}
		})
	}
}

func TestGarageThatLosesOverwrittenObjectsIsToldToUpgrade(t *testing.T) {
	g := gomega.NewWithT(t)
	check := only(garageChecks, "overwrites")[0]
	var c garageCluster

	c.Members = []status.Member{{Name: "old", Version: "2.5.0"}, {Name: "new", Version: "2.6.0"}}
	result := check.evaluate(t.Context(), c)
	g.Expect(result.Verdict).To(gomega.Equal(Warning))
	g.Expect(result.Problem).To(gomega.HaveSuffix("whose overwrite fails. This affects: old."))

	c.Members = c.Members[1:]
	g.Expect(check.evaluate(t.Context(), c).Verdict).To(gomega.Equal(Passed))
}
