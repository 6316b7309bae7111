//go:build integration

package plugin

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	jsonpatch "github.com/evanphx/json-patch/v5"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/plan"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
	"github.com/holdfast-dev/holdfast/test/support/verdict"
)

// clusterEdits are merge patches of a spec. Whether one is a mistake can depend on the edits before it.
type clusterEdits struct {
	// cheap edits restart no member, unless they are refused. Each slow edit takes a rollout or a layout change.
	cheap, slow []string
}

// No edit adds a listener, because the stand-in kubelet then rewrites the configuration, and no reload is confirmed.
var natsEdits = clusterEdits{
	cheap: []string{
		"serverTags: {rack: a}",
		"serverTags: {rack: b}",
		"maxPayload: 2Mi",
		"maxPayload: 512Ki",
		"maxPayload: 100Mi",
		"monitor: {networkPolicy: false}",
		"service: {type: NodePort}",
		"exposeWithoutLogins: true",
		"automaticRecovery: {enabled: true}",
		"replicas: 0",
		"replikas: 3",
		"version: 2.9.0",
		"jetstream: null",
		"jetstream: {limits: {maxFileStore: 50Gi}}",
		"jetstream: {volumeClaimTemplate: {spec: {resources: {requests: {storage: 2Gi}}}}}",
		"extraConfig: {inline: {server_name: other}}",
		"podTemplate: {spec: {restartPolicy: Never}}",
	},
	slow: []string{
		"resources: {limits: {memory: 2Gi}}",
		"podTemplate: {metadata: {labels: {team: a}}}",
		"extraConfig: {inline: {max_connections: 100}}",
		"jetstream: {syncInterval: 10s}",
		"resources: {requests: {cpu: 10m}}",
	},
}

var garageEdits = clusterEdits{
	cheap: []string{
		"workers: {resyncTranquility: 0}",
		"workers: {resyncWorkerCount: 2}",
		"workers: {resyncWorkerCount: 99}",
		"network: {service: {type: NodePort}}",
		"network: {service: {type: ClusterIP}}",
		"layoutManagement: {minNodesHealthy: 9}",
		"layoutManagement: {minNodesHealthy: 1}",
		"admin: {bindPort: 3900}",
		"automaticRecovery: {enabled: true}",
		"database: {engine: sqlite}",
		"replication: {factor: 2}",
		"replication: {factor: 7}",
		"replication: {zoneRedundancyMode: AtLeast, zoneRedundancyMinZones: 2}",
		"storage: {data: {size: 1Gi}}",
		"storage: {env: [{name: GARAGE_RPC_SECRET, value: a}]}",
		"storage: {replicas: 0}",
		"storage: {replikas: 3}",
	},
	slow: []string{
		"logging: {level: warn}",
		"storage: {podLabels: {team: a}}",
		"s3Api: {rootDomain: .s3.example.com}",
		"defaultNodeTags: [ssd]",
	},
}

// choose returns count edits, of which every fifth is slow. None repeats until all of its kind have been chosen.
func (e clusterEdits) choose(random *rand.Rand, count int) (chosen []string) {
	var cheap, slow []string
	draw := func(left *[]string, all []string) {
		if len(*left) == 0 {
			*left = slices.Clone(all)
		}
		i := random.IntN(len(*left))
		chosen = append(chosen, (*left)[i])
		*left = slices.Delete(*left, i, i+1)
	}

	for i := range count {
		if i%5 == 2 {
			draw(&slow, e.slow)
		} else {
			draw(&cheap, e.cheap)
		}
	}
	return chosen
}

// An editedCluster compares the verdicts of plan with the response of one operator and its servers.
type editedCluster struct {
	*fixture
	name string
	// current is the last manifest that the operator has carried out.
	current string
	// observe reports whether the operator has finished, and what it waits for. It returns nothing for a stale status.
	observe func() (isIdle bool, waits common.Waits)
	// store writes data through a stock client, and returns a function that reports whether the data is still there.
	store func() func() bool
}

// expectVerdicts tries the edits in turn. Each of the exit codes must occur.
func (c *editedCluster) expectVerdicts(edits []string, codes ...int) {
	c.Logf("HOLDFAST_SEED=%d", tier.Seed())
	tally := verdict.Tally{}
	for _, edit := range edits {
		c.try(tally, edit)
	}
	tally.Require(c.TB, codes...)
	c.Expect(tally[verdict.Unknown]).To(gomega.BeZero(), "the servers answer")
}

// try plans and applies one edit. If the operator refuses it, plan must accept the revert.
func (c *editedCluster) try(tally verdict.Tally, edit string) {
	next := c.patched(edit)
	isKept := c.store()
	before := c.pods()
	predicted, steps := c.predict(next)

	var outcome verdict.Outcome
	if err := c.apply(next); err != nil {
		outcome.Refusal = err.Error()
	} else {
		outcome.Refusal = c.awaitResponse()
	}

	if outcome.Refusal == "" {
		c.current = next
		c.Expect(c.podChanges(before)).To(gomega.ConsistOf(podSteps(steps)), edit)
	} else {
		revert, _ := c.predict(c.current)
		c.Expect(revert.code).To(gomega.Equal(verdict.Works), "the revert of %s: %s", edit, revert)
		c.Must(c.apply(c.current))
		c.awaitIdle(c.name)
	}

	if !isKept() {
		outcome.Loss = "the stored data"
	}
	c.Logf("%s: exit %d, %+v", edit, predicted.code, outcome)
	tally.Check(c.TB, edit, predicted.code, predicted.stdout, outcome)
}

func (c *editedCluster) patched(edit string) string {
	current, err := yaml.YAMLToJSON([]byte(c.current))
	c.Must(err)
	patch, err := yaml.YAMLToJSON([]byte("spec: {" + edit + "}"))
	c.Must(err)
	next, err := jsonpatch.MergePatch(current, patch)
	c.Must(err)
	return string(next)
}

func (c *editedCluster) predict(text string) (result, preview.Steps) {
	r := c.run(c.planOf(text) + " -o yaml")
	var parsed plan.Result
	c.Must(yaml.Unmarshal([]byte(r.stdout), &parsed))
	c.Expect(parsed.Objects).To(gomega.HaveLen(1), r.String())
	return r, parsed.Objects[0].Steps
}

// awaitResponse waits until the operator has finished, or waits for the user. It returns the cause in that case.
func (c *editedCluster) awaitResponse() (refusal string) {
	c.Eventually(func(g gomega.Gomega) {
		isIdle, waits := c.observe()
		for _, w := range waits {
			if w.Deadline != nil && w.Deadline.Equal(&w.Since) { // the gate has no patience
				refusal = w.Gate + ": " + w.Cause
				return
			}
		}
		g.Expect(isIdle).To(gomega.BeTrue(), "%v", waits)
	}).Should(gomega.Succeed())
	return refusal
}

// Every second edit meets a memory stream with one replica, which a restart discards.
func TestPlanVerdictsMatchNATSClusterEdits(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	replicas := tier.Scale(1, 3)
	random := rand.New(rand.NewPCG(tier.Seed(), 0))
	c := &editedCluster{fixture: f, name: "demo", current: f.startNATS(replicas, "")}
	c.observe = func() (bool, common.Waits) {
		cluster := env.Get(f, "demo", &natscluster.NatsCluster{})
		if cluster.Status.ObservedGeneration != cluster.Generation {
			return false, nil
		}
		return steadystate.NATSReached(cluster), cluster.Status.Waits
	}

	inMemory := true
	c.store = func() func() bool {
		inMemory = !inMemory
		config := jetstream.StreamConfig{Name: "DATA", Replicas: replicas}
		if inMemory {
			config = jetstream.StreamConfig{Name: "DATA", Storage: jetstream.MemoryStorage}
		}
		return f.storeMessage(config)
	}
	c.expectVerdicts(natsEdits.choose(random, tier.Scale(10, 30)), verdict.Works, verdict.Refused, verdict.Loses)
}

// storeMessage creates a stream with one message. The result reports whether that is still there, and deletes it.
func (f *fixture) storeMessage(config jetstream.StreamConfig) func() bool {
	with := func(use func(jetstream.JetStream) error) {
		conn, err := nats.Connect(f.kubelet.Addr("demo-0-0"), nats.Timeout(time.Minute))
		f.Must(err)
		defer conn.Close()
		js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
		f.Must(err)
		f.Must(use(js))
	}

	with(func(js jetstream.JetStream) error {
		f.ok(realnats.CreateStream(f.Context(), js, config))
		_, err := js.Publish(f.Context(), config.Name, []byte("text"))
		return err
	})
	return func() (isKept bool) {
		with(func(js jetstream.JetStream) error {
			stream, err := js.Stream(f.Context(), config.Name)
			if errors.Is(err, jetstream.ErrStreamNotFound) {
				return nil
			}
			f.Must(err)
			isKept = stream.CachedInfo().State.Msgs == 1
			return js.DeleteStream(f.Context(), config.Name)
		})
		return isKept
	}
}

func TestPlanVerdictsMatchGarageClusterEdits(t *testing.T) {
	tier.Exhaustive(t)
	f := newFixture(t)
	replicas := tier.Scale(1, 3)
	random := rand.New(rand.NewPCG(tier.Seed(), 0))
	c := &editedCluster{fixture: f, name: "garage", current: f.startAnyGarage(replicas, replicas)}
	c.observe = func() (bool, common.Waits) {
		cluster := env.Get(f, "garage", &v1beta2.GarageCluster{})
		if cluster.Status.ObservedGeneration != cluster.Generation {
			return false, nil
		}
		return steadystate.GarageReached(cluster), cluster.Status.Waits
	}

	server := func() *realgarage.Server {
		host := "http://" + f.kubelet.Addr("garage-storage-0-0")
		return &realgarage.Server{S3: host + ":3900", Admin: host + ":3903"}
	}
	bucket, err := realgarage.NewBucket(t.Context(), server(), "data")
	f.Must(err)
	f.Eventually(func() error { return bucket.Put(t.Context(), server(), "object", []byte("text")) }).
		Should(gomega.Succeed())
	c.store = func() func() bool {
		return func() bool {
			keys, err := bucket.List(t.Context(), server())
			f.Must(err)
			return slices.Contains(keys, "object")
		}
	}
	c.expectVerdicts(garageEdits.choose(random, tier.Scale(10, 30)), verdict.Works, verdict.Refused)
}
