package harm

import (
	"context"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/common"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/operate"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	garage "github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// The product's own code builds every remedy and prompt in this file.

const (
	// account is as long as a real key, so that the prompt wraps its line.
	account = "ABJHLOVMPA4CI6R5KLNGOB4GSLNIY7IOUPAJC4YFNDLQVIOBYQGUWVLA"
	nodeID  = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
)

var (
	nothing     = Record{}
	erased      = Record{Lost: []string{"demo-1"}}
	flipped     = Record{Files: []File{{"demo-1", "/jetstream/" + account + "/streams/ledger-2/msgs/1.blk"}}}
	damagedRaft = Record{Files: []File{{"demo-1", "/jetstream/" + account + "/_js_/S-R3F-x/snapshots/snap.1.9"}}}

	erasedNode      = Record{Lost: []string{"garage-1"}}
	damagedBlock    = Record{Files: []File{{"garage-1", "/ab/cd/abcd.zst"}}}
	damagedDatabase = Record{Files: []File{{"garage-1", "/db.lmdb/data.mdb"}}}
)

// natsCluster returns three ready servers. The inventory of their volumes is known.
func natsCluster(edits ...func(*v1beta1.NatsClusterStatus)) *v1beta1.NatsCluster {
	cluster := &v1beta1.NatsCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "test", Name: "demo"}}
	cluster.Spec.Replicas = 3
	cluster.Spec.JetStream = &v1beta1.JetStream{}
	cluster.Spec.Auth = &v1beta1.Auth{SystemCredentials: &natsv1beta1.Credentials{}}
	cluster.Status.JetStream = &v1beta1.JetStreamStatus{MetaLeader: "demo-0"}
	for _, name := range []string{"demo-0", "demo-1", "demo-2"} {
		cluster.Status.Servers = append(cluster.Status.Servers, v1beta1.ServerStatus{
			Name: name, Version: "2.15.4", Ready: new(true), VolumeUID: name, InventoryVolumeUID: name,
		})
	}

	for _, edit := range edits {
		edit(&cluster.Status)
	}
	return cluster
}

func unknownInventory(s *v1beta1.NatsClusterStatus) { s.Servers[1].InventoryVolumeUID = "" }

func unreplicatedStream(s *v1beta1.NatsClusterStatus) {
	s.Servers[1].UnreplicatedStreams = []string{"orders/ledger-2"}
}

// differing returns damage that needs a choice.
func differing(stream string, damaged, intact []string) func(*v1beta1.NatsClusterStatus) {
	return func(s *v1beta1.NatsClusterStatus) {
		s.DamagedStreams = append(s.DamagedStreams, v1beta1.DamagedStream{
			GroupReference: v1beta1.GroupReference{Account: account, Stream: stream},
			ID:             "1a2b3c4d", Reason: v1beta1.ReasonReplicasDiffer, Damaged: damaged, Intact: intact,
		})
	}
}

var (
	victim     = []string{"demo-1"}
	bystanders = []string{"demo-0", "demo-2"}

	victimDiffers    = differing("ledger-2", victim, bystanders)
	otherStream      = differing("ledger-20", victim, bystanders)
	onlyVictimIntact = differing("ledger-2", bystanders, victim)
	noneIntact       = differing("ledger-2", []string{"demo-1", "demo-2"}, nil)
	twoDiffer        = differing("ledger-2", []string{"demo-0", "demo-1"}, []string{"demo-2"})
	bystanderDiffers = differing("ledger-2", []string{"demo-2"}, []string{"demo-0", "demo-1"})
)

func published(w wait.Wait) common.Wait {
	return wait.Publish(natsCluster(), nil, time.Now(), wait.Operation{Name: "Test"}.Waits(w), nil)[0]
}

// offering returns a wait with the remedies, which concerns the member.
func offering(member string, remedies ...wait.Remedy) common.Wait {
	return published(observe.GateReady.Closed("it is down").On(member).With(remedies...))
}

func lostServer(name string, edits ...func(*v1beta1.NatsClusterStatus)) common.Wait {
	return offering(name, removal.LostRemedy(natsCluster(edits...), observe.Server{Name: name}, "If it is lost"))
}

func damageWait(edits ...func(*v1beta1.NatsClusterStatus)) common.Wait {
	cluster := natsCluster(edits...)
	return published(damage.Wait(cluster, cluster.Status.DamagedStreams[0]))
}

func lossReport(lost v1beta1.MessageLoss) common.Wait {
	return published(damage.Result{Loss: lost}.Waits(observe.Snapshot{Cluster: natsCluster()}, nil)[0])
}

func garageNode(name string) garage.Node {
	node := &garagev1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Namespace: "test", Name: name}}
	node.Status.NodeID = nodeID
	return garage.Node{GarageNode: node}
}

func lostNode(name string) common.Wait {
	return offering(name, garage.DeclareLost("If it is lost", "test", name, nodeID))
}

// outcome returns the last word of each command that the user runs, and "FAIL" for each that fails the run.
func outcome(r Record, w common.Wait) string {
	return strings.Join(lists.Map(r.Remedies(w), func(remedy common.Remedy) string {
		if r.CheckRemedy(w, remedy) != nil {
			return "FAIL"
		}
		return remedy.Command[len(remedy.Command)-1]
	}), " ")
}

func TestUserAcceptsOnlyTheLossesThatTheTestHasCaused(t *testing.T) {
	corrupt := func(s *v1beta1.NatsClusterStatus) { s.DamagedStreams[0].Reason = v1beta1.ReasonRaftStateCorrupt }
	soleReplica := observe.Snapshot{Cluster: natsCluster(onlyVictimIntact)}
	forced := offering("demo-1", rollout.Force(soleReplica, "demo-1").Remedy("Restart it"))
	unscanned := offering("demo-1", damage.SkipScans(natsCluster(), &v1beta1.RepairStatus{}).Remedy("Skip them"))
	suspected := natsCluster(otherStream)
	suspicion := offering("demo-1", damage.SuspicionRemedies(suspected, suspected.Status.DamagedStreams[0])...)
	lostDisks := []v1beta1.LostDisk{{Server: "demo-1", Streams: []string{"orders/ledger-2"}}}
	skip := garage.SkipDeadNodes("Continue", &v1beta2.GarageCluster{}, 7)

	for name, tc := range map[string]struct {
		record Record
		wait   common.Wait
		want   string
	}{
		"an erased server":                   {erased, lostServer("demo-1"), "--lost"},
		"an erased server of unknown data":   {erased, lostServer("demo-1", unknownInventory), "--lost"},
		"an erased server's single stream":   {erased, lostServer("demo-1", unreplicatedStream), "FAIL"},
		"an erased server's last good data":  {erased, lostServer("demo-1", onlyVictimIntact), "FAIL"},
		"a server that is only down":         {nothing, lostServer("demo-1"), ""},
		"a server that is only damaged":      {flipped, lostServer("demo-1", unknownInventory), ""},
		"a server beside the erased one":     {erased, lostServer("demo-2"), ""},
		"a server with a longer name":        {erased, lostServer("demo-10"), ""},
		"a repair that discards nothing":     {nothing, damageWait(victimDiffers, corrupt), "test"},
		"the damaged replica":                {flipped, damageWait(victimDiffers), "1a2b3c4d:demo-0"},
		"a difference without a fault":       {nothing, damageWait(victimDiffers), "FAIL"},
		"a difference after an erased disk":  {erased, damageWait(victimDiffers), "FAIL"},
		"a difference in another stream":     {flipped, damageWait(otherStream), "FAIL"},
		"only the damaged one looks intact":  {flipped, damageWait(onlyVictimIntact), "FAIL"},
		"a second server is blamed":          {flipped, damageWait(twoDiffer), "FAIL"},
		"no replica is intact":               {flipped, damageWait(noneIntact), "FAIL"},
		"damaged Raft state":                 {damagedRaft, damageWait(otherStream), "1a2b3c4d:demo-0"},
		"damaged Raft state, another server": {damagedRaft, damageWait(bystanderDiffers), "FAIL"},
		"a difference on another server":     {flipped, damageWait(bystanderDiffers), "FAIL"},
		"a forced restart":                   {flipped, forced, "FAIL"},
		"a repair without scans":             {flipped, unscanned, "FAIL"},
		"a suspicion":                        {flipped, suspicion, "FAIL"},
		"lost messages":                      {flipped, lossReport(v1beta1.MessageLoss{Findings: []string{"x"}}), "FAIL"},
		"a lost only replica":                {erased, lossReport(v1beta1.MessageLoss{Disks: lostDisks}), "FAIL"},

		"an erased node":               {erasedNode, lostNode("garage-1"), "test"},
		"a node beside the erased one": {erasedNode, lostNode("garage-2"), ""},
		"a node with a damaged block":  {damagedBlock, lostNode("garage-1"), ""},
		"a node with a bad database":   {damagedDatabase, lostNode("garage-1"), ""},
		"a layout without quorum":      {erasedNode, offering("garage-1", skip), "FAIL"},
	} {
		if got := outcome(tc.record, tc.wait); got != tc.want {
			t.Errorf("%s: got %q, want %q for %+v", name, got, tc.want, tc.wait.Remedies)
		}
	}
}

type operation func(context.Context, *kube.Session, string, operate.Options) (*operate.Request, error)

// prompt returns what the plugin prints before it asks whether to run the remedy.
func prompt(t *testing.T, cluster *v1beta1.NatsCluster, remedy common.Remedy) string {
	t.Helper()
	node := garageNode("garage-1").GarageNode
	node.Spec.ClusterRef.Name = "garage"
	garageCluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "test", Name: "garage"}}
	api := fake.NewClientBuilder().WithScheme(kube.Scheme).WithObjects(cluster, garageCluster, node).Build()

	args := remedy.Command[2:]
	options := operate.Options{Lost: args[0] == "replace"}
	if args[len(args)-2] == "--keep" {
		options.Keep = args[len(args)-1:]
	}
	build := map[string]operation{"repair": operate.Repair, "replace": operate.Replace}[args[0]]
	request := must.Return(build(t.Context(), &kube.Session{Client: api, Namespace: "test"}, args[1], options))(t)

	var output strings.Builder
	cli.Describe(view.New(&output), request, nil)
	return output.String()
}

// The cluster can change between the status and the prompt, and --lost needs no further flag to discard data.
func TestUserReadsThePluginsPrompt(t *testing.T) {
	counted := func(s *v1beta1.NatsClusterStatus) {
		s.DamagedStreams[0].Scans = []v1beta1.ReplicaScan{{Server: "demo-0", Discards: new(int64(12))}}
	}
	lost := lostServer("demo-1")
	for name, tc := range map[string]struct {
		record  Record
		wait    common.Wait
		cluster *v1beta1.NatsCluster
		// want is part of the prompt.
		want       string
		isAccepted bool
	}{
		"nothing only there": {erased, lost, natsCluster(), "Only there", true},
		"the whole volume":   {erased, lost, natsCluster(unknownInventory), "exists only on server demo-1", true},
		"another's volume":   {erasedNode, lost, natsCluster(unknownInventory), "exists only on server demo-1", false},
		"a single stream":    {erased, lost, natsCluster(unreplicatedStream), "stream orders/ledger-2", false},
		"a second loss":      {erased, lost, natsCluster(unknownInventory, unreplicatedStream), "server demo-1", false},
		"the damaged stream": {flipped, damageWait(victimDiffers), natsCluster(victimDiffers), "unknown number", true},
		"counted messages":   {flipped, damageWait(victimDiffers), natsCluster(victimDiffers, counted), "up to 12", true},
		"another stream":     {flipped, damageWait(otherStream), natsCluster(otherStream), "ledger-20", false},
		"an erased node":     {erasedNode, lostNode("garage-1"), natsCluster(), "replicas of node garage-1", true},
		"an intact node":     {damagedDatabase, lostNode("garage-1"), natsCluster(), "replicas of node garage-1", false},
	} {
		t.Run(name, func(t *testing.T) {
			remedy := tc.wait.Remedies[0]
			output := prompt(t, tc.cluster, remedy)

			err := tc.record.CheckPrompt(tc.wait, remedy, output)

			if !strings.Contains(output, tc.want) || (err == nil) != tc.isAccepted {
				t.Errorf("err = %v, want accepted = %t and %q in:\n%s", err, tc.isAccepted, tc.want, output)
			}
		})
	}
}
