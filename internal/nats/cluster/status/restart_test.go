package status

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func TestAdviceNamesAStreamThatLostItsQuorumToWriteErrors(t *testing.T) {
	const (
		mismatch = "stream write error: expected sequence does not match store"
		failing  = "stream write error: input/output error"
		full     = "stream write error: no space left on device"
	)
	stream := settled.Group{Account: "A", Stream: "S"}
	consumer := settled.Group{Account: "A", Stream: "S", Consumer: "C"}

	for name, test := range map[string]struct {
		group    settled.Group
		size     int
		problems []string
		want     bool
	}{
		"two of three":   {group: stream, size: 3, problems: []string{mismatch, mismatch}, want: true},
		"one of two":     {group: stream, size: 2, problems: []string{mismatch}, want: true},
		"failing disks":  {group: stream, size: 3, problems: []string{failing, failing}, want: false},
		"one of three":   {group: stream, size: 3, problems: []string{mismatch}, want: false},
		"two of five":    {group: stream, size: 5, problems: []string{mismatch, mismatch}, want: false},
		"single replica": {group: stream, size: 1, problems: []string{mismatch}, want: false},
		"full disks":     {group: stream, size: 3, problems: []string{full, full}, want: false},
		"peer is behind": {group: stream, size: 3, problems: []string{mismatch, "stream catching up"}, want: false},
		"consumer":       {group: consumer, size: 3, problems: []string{mismatch, mismatch}, want: false},
	} {
		report := healthy()
		failed := server("demo-0", podNotReady)
		running(&failed)
		failed.PVC = &corev1.PersistentVolumeClaim{}
		servers(failed)(&report)

		report.Settled.Replicas = map[settled.Group]replicas.Group{test.group: {Title: "stream A/S", Size: test.size}}
		for i, problem := range test.problems {
			peer := []string{"demo-0", "demo-1"}[i]
			health := settled.Health{WriteFailed: true, Problem: problem, Groups: map[settled.Group]string{test.group: problem}}
			report.Settled.Servers[peer] = settled.ServerFacts{Health: health}
			report.Settled.WriteFailed = append(report.Settled.WriteFailed, peer)
		}

		last := writeErrorRemedies(report, "demo-0")[1:]
		advisesDeletion := len(last) == 1 && strings.Contains(last[0].Text, "stream A/S") && len(last[0].Loss) > 0
		if advisesDeletion != test.want {
			t.Errorf("%s: %+v", name, last)
		}
	}
}
