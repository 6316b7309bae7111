package monitor

import (
	"testing"
	"time"

	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
)

func TestOperationsWaitForConfirmedDatabases(t *testing.T) {
	annotated := func(key, value string) string { return "metadata: {annotations: {" + key + ": '" + value + "'}}" }
	drain := annotated(v1beta2.AnnotationDrain, "true")
	for name, c := range map[string]struct {
		cluster, node string
		want          bool
	}{
		"idle":               {},
		"rollout":            {cluster: "status: {storageRollout: {garageNodeName: a}}"},
		"drain":              {node: drain, want: true},
		"finished drain":     {node: drain + ", status: {drainProof: {nodeId: a}}"},
		"cycle":              {node: annotated(v1beta2.AnnotationCycle, "true"), want: true},
		"lost data volume":   {node: annotated(v1beta2.AnnotationAcceptDataVolumeLoss, "a"), want: true},
		"metadata repair":    {node: "status: {repair: {step: CatchingUp}}", want: true},
		"lost node":          {cluster: "status: {lostNodes: [{garageNodeName: d}]}", want: true},
		"recovered node":     {cluster: "status: {lostNodes: [{garageNodeName: d, step: Completed}]}"},
		"another factor":     {cluster: "status: {replicationFactor: 2}", want: true},
		"migration":          {cluster: "status: {factorMigration: {startedAt: '2026-01-01T00:00:00Z'}}", want: true},
		"automatic recovery": {cluster: "spec: {automaticRecovery: {enabled: true}}", want: true},
	} {
		g := gomega.NewWithT(t)
		snap := newFixture(3).snap
		g.Expect(yaml.UnmarshalStrict([]byte("{"+c.cluster+"}"), snap.Cluster)).To(gomega.Succeed())
		g.Expect(yaml.UnmarshalStrict([]byte("{"+c.node+"}"), snap.Nodes[0].GarageNode)).To(gomega.Succeed())

		g.Expect(isOperationWaiting(snap)).To(gomega.Equal(c.want), name)
	}
}

func TestSampleIsPostponedOnlyWithoutSuspicionOrNeed(t *testing.T) {
	cutOff := func(p *observe.Process) {
		p.Started = time.Now().Add(-time.Hour)
		p.Status.Nodes = p.Status.Nodes[:1]
	}
	trustAndRestart := func(f *fixture) {
		f.members[0].trust()
		f.restart("a", 99)
	}
	drainPeer := func(f *fixture) {
		metav1.SetMetaDataAnnotation(&f.snap.Nodes[1].GarageNode.ObjectMeta, v1beta2.AnnotationDrain, "true")
	}
	for name, c := range map[string]struct {
		rows int64
		then func(*fixture)
		want bool
	}{
		"same rows":             {rows: 100, want: true},
		"more rows":             {rows: 101, want: true},
		"later deletions":       {rows: 100, then: func(f *fixture) { f.rows["a"] = 10 }, want: true},
		"new leader":            {rows: 100, then: (*fixture).newLeader, want: true},
		"one row is missing":    {rows: 99},
		"missing, then restart": {rows: 99, then: func(f *fixture) { f.restart("a", 99) }},
		"missing, but resolved": {rows: 99, then: trustAndRestart, want: true},
		"empty, new leader":     {rows: 0, then: (*fixture).newLeader},
		"no count":              {rows: -1},
		"unknown block":         {rows: 100, then: func(f *fixture) { f.members[0].UnknownBlock = "ab" }},
		"block errors":          {rows: 100, then: func(f *fixture) { f.members[1].BlockErrors = 1 }},
		"needed verification":   {rows: 100, then: func(f *fixture) { f.members[1].requireVerification() }},
		"no peers":              {rows: 100, then: func(f *fixture) { f.edit("a", cutOff) }},
		"drain":                 {rows: 100, then: drainPeer},
	} {
		f := newFixture(1)
		f.restart("a", c.rows)
		f.observe()
		if c.then != nil {
			c.then(f)
			f.observe()
		}

		gomega.NewWithT(t).Expect(f.mayPostpone(f.snap, f.members[0], time.Now())).To(gomega.Equal(c.want), name)
	}
}

func TestPostponedSampleHoldsUpOnlyTheVerification(t *testing.T) {
	g := gomega.NewWithT(t)
	s := newSchedule()
	s.snap.Cluster.Spec.Replication.Factor = 1
	s.restart("a", 100)
	s.observe()
	n := s.members[0]
	n.sample = sample{pending: true, postponed: true}
	n.recordFetched()
	s.cluster.Outdated = nil

	g.Expect(s.after(t, time.Hour)).To(gomega.BeEmpty())
	g.Expect(s.checkCanVerify(s.snap)).To(gomega.BeZero())
	g.Expect(s.mayPostpone(s.snap, n, time.Now())).To(gomega.BeTrue())

	s.snap.Cluster.Annotations = map[string]string{common.AnnotationVerify: "now"}
	g.Expect(s.after(t, time.Second)).To(gomega.BeEmpty())
	g.Expect(s.mayPostpone(s.snap, n, time.Now())).To(gomega.BeFalse())

	s.sampleDisks("newest")
	g.Expect(s.after(t, time.Second)).To(gomega.Equal("a"))
}
