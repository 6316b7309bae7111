package status

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

func TestRefusedConsumerAsksForTheUserOnlyIfItHoldsSomethingUp(t *testing.T) {
	const (
		prefix  = "JetStream consumer 'ID > S > C' is not current: "
		overlap = prefix + "consumer assignment error: filtered consumer not unique on workqueue stream (10100)"
		named   = "demo-0 does not load consumer A/S/C: filtered consumer not unique on workqueue stream"
	)
	consumer := settled.Group{Account: "ID", Stream: "S", Consumer: "C"}

	for name, test := range map[string]struct {
		problem                            string
		isUnready, isUnsettled, peerIsDown bool
		want                               string
	}{
		"new replica":      {problem: overlap, isUnsettled: true, want: named},
		"restarted server": {problem: overlap, isUnready: true, want: named},
		"blocks nothing":   {problem: overlap},
		"a peer is down":   {problem: overlap, isUnsettled: true, peerIsDown: true, want: named},
		"still starting":   {problem: prefix + "consumer not found", isUnready: true},
		"missing stream":   {problem: prefix + "consumer assignment error: stream not found (10059)", isUnready: true},
		"storage error":    {problem: prefix + "consumer assignment error: error creating store", isUnready: true},
	} {
		report := healthy()
		refusing := server("demo-0", podReady)
		if test.isUnready {
			refusing = server("demo-0", podNotReady)
		}
		refusing.StatefulSet.Spec.VolumeClaimTemplates = make([]corev1.PersistentVolumeClaim, 1)
		refusing.PVC = &corev1.PersistentVolumeClaim{}
		all := observe.Servers{refusing, server("demo-1", podReady)}
		for i := range all {
			running(&all[i])
		}
		servers(all...)(&report)

		health := settled.Health{Groups: map[settled.Group]string{consumer: test.problem}}
		report.Settled.Servers["demo-0"] = settled.ServerFacts{Health: health}
		report.Settled.Replicas = map[settled.Group]replicas.Group{{Account: "ID", Stream: "S"}: {Title: "stream A/S"}}
		if test.isUnsettled {
			report.Settled.Groups = []settled.Unsettled{{Group: "consumer A/S/C", Servers: []string{"demo-0"}}}
		}
		if test.peerIsDown {
			delete(report.Settled.Servers, "demo-1")
		}

		got := checkConsumersLoaded(report)
		if got.Cause != test.want {
			t.Errorf("%s: got %q, want %q", name, got.Cause, test.want)
		}
		restarts := slices.ContainsFunc(got.Remedies, func(r wait.Remedy) bool { return slices.Contains(r.Command, "pod") })
		if restarts != (test.want != "" && !test.peerIsDown) {
			t.Errorf("%s: the remedies are %+v", name, got.Remedies)
		}
	}
}
