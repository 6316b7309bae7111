package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/e2e/lab"
	"github.com/holdfast-dev/holdfast/test/e2e/lab/garagelab"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

const (
	garageNamespace = "demo-garage"
	olderGarage     = "2.3.0"
	newerGarage     = "2.4.1"
	// minimumWrites is how many writes must be acknowledged during a change for the table to mean something.
	minimumWrites = 100
)

// showGarage shows a store: another version, a fourth node, and a drain that is called off.
func showGarage(ctx context.Context, on *lab.Lab) error {
	l := garagelab.Lab{Lab: on}
	say("a Garage cluster from config/samples/garage-quickstart.yaml, with Garage %s", olderGarage)
	older := fmt.Sprintf("spec:\n  image: dxflrs/garage:v%s\n", olderGarage)
	if err := l.Apply(ctx, garageNamespace, os.DirFS(l.Box.Root), "config/samples/garage-quickstart.yaml", "spec:\n", older); err != nil {
		return err
	}
	cluster, err := watchGarage(ctx, l, 4*time.Minute, "ready", garagelab.Ready)
	if err != nil {
		return err
	}
	say("starting writers and readers that keep account of every object")
	book, err := l.StartLedger(ctx, cluster)
	if err != nil {
		return err
	}
	acts := storeActs()
	for _, a := range acts {
		say("changing %s", a.name)
		if err := a.play(ctx, l, book); err != nil {
			return err
		}
	}
	say("comparing what was acknowledged with what each node has")
	report, err := book.Finish(ctx)
	if err != nil {
		return err
	}
	return concludeGarage(os.Stdout, report, acts)
}

// A storeAct is one change of the GarageCluster, and what was seen of it.
type storeAct struct {
	name, patch string
	// back is the patch that calls it off once the node of that name is being drained and waits; empty for none.
	back, drains string
	// version is what every node runs at its end, more how many nodes there are more.
	version string
	more    int
	// renewed says that every node gets another Pod.
	renewed bool

	before, after map[string]v1beta1.GarageNode
}

func storeActs() []*storeAct {
	replicas := func(n int) string { return fmt.Sprintf(`{"spec":{"storage":{"replicas":%d}}}`, n) }
	return []*storeAct{
		{
			name: "Garage to " + newerGarage, patch: fmt.Sprintf(`{"spec":{"image":"dxflrs/garage:v%s"}}`, newerGarage),
			version: newerGarage, renewed: true,
		},
		{name: "replicas to 4", patch: replicas(4), version: newerGarage, more: 1},
		{name: "replicas to 3 and back", patch: replicas(3), back: replicas(4), drains: garagelab.Name + "-storage-3", version: newerGarage},
	}
}

// play edits the GarageCluster, as a person would, and watches until the change has arrived everywhere.
func (a *storeAct) play(ctx context.Context, l garagelab.Lab, book *ledger.Client) (err error) {
	if a.before, err = l.Nodes(ctx, garageNamespace); err != nil {
		return err
	}
	if err := book.Mark(ctx, a.name); err != nil {
		return err
	}
	if err := edit(ctx, l, a.patch); err != nil {
		return err
	}
	if a.back != "" {
		if _, err := watchGarage(ctx, l, 6*time.Minute, "in the middle of a drain", waits(a.drains)); err != nil {
			return err
		}
		if err := showDrain(ctx, l); err != nil {
			return err
		}
		say("calling the drain of %s off", a.drains)
		if err := edit(ctx, l, a.back); err != nil {
			return err
		}
	}
	if _, err := watchGarage(ctx, l, 8*time.Minute, "ready", garagelab.Ready); err != nil {
		return err
	}
	if err := book.EndWithEnough(ctx); err != nil {
		return err
	}
	a.after, err = l.Nodes(ctx, garageNamespace)
	return err
}

// waits is an expectation of UntilGarage: the drain of the node waits for Garage's clock alone. From WaitingForBlockGC on it does, since Garage deletes a
// block ten minutes after the last row that refers to it; and where rows came late, MovingMetadata does: Garage looks for such every ten minutes.
func waits(node string) func(*v1beta2.GarageCluster) (bool, string) {
	const moves = time.Minute // all other rows have gone by then
	var since time.Time
	rows, clock := garagelab.Draining(node, "MovingMetadata"), garagelab.Draining(node, "WaitingForBlockGC")
	return func(cluster *v1beta2.GarageCluster) (bool, string) {
		there, _ := rows(cluster)
		switch {
		case !there:
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		}
		is, state := clock(cluster)
		return is || there && time.Since(since) > moves, state
	}
}

func edit(ctx context.Context, l garagelab.Lab, patch string) error {
	cluster := &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{Namespace: garageNamespace, Name: garagelab.Name}}
	return l.Client.Patch(ctx, cluster, client.RawPatch(types.MergePatchType, []byte(patch)), client.FieldOwner(lab.FieldOwner))
}

// showDrain shows what a person would look at while a drain waits.
func showDrain(ctx context.Context, l garagelab.Lab) error {
	for _, words := range [][]string{
		{"get", "garagenodes", "-n", garageNamespace},
		{"get", "garagecluster", garagelab.Name, "-n", garageNamespace, "-o", "custom-columns=" + strings.Join([]string{
			"NODE:.status.storageDrain.garageNodeName", "STEP:.status.storageDrain.step", "ROWS:.status.storageDrain.rows",
			"NOT COPIED:.status.storageDrain.destinationsLeft", "BLOCKS TO LOOK AT:.status.storageDrain.queueLength",
			"EARLIEST END:.status.storageDrain.earliestEnd", `SAYS:.status.conditions[?(@.type=="StorageDrainReady")].message`,
		}, ",")},
	} {
		text, err := l.Kubectl(ctx, words...)
		if err != nil {
			return err
		}
		last := len(words) - 1
		fmt.Printf("\n$ kubectl %s '%s'\n%s", strings.Join(words[:last], " "), words[last], text)
	}
	fmt.Println()
	return nil
}

// watchGarage shows the GarageCluster until it is as is says.
func watchGarage(ctx context.Context, l garagelab.Lab, within time.Duration, what string, is func(*v1beta2.GarageCluster) (bool, string)) (*v1beta2.GarageCluster, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	show, finish := stage(stop)
	defer finish()
	return l.UntilGarage(ctx, within, garageNamespace, what, func(cluster *v1beta2.GarageCluster) (bool, string) {
		if nodes, err := l.Nodes(ctx, garageNamespace); err == nil { // the next look may read them
			show(frameGarage(cluster, nodes))
		}
		return is(cluster)
	})
}

func frameGarage(cluster *v1beta2.GarageCluster, nodes map[string]v1beta1.GarageNode) picture {
	p := picture{head: row{"NODE", "STATE", "VERSION", "IDENTITY", "PARTITIONS"}, sentence: "waiting for the controller to look at it"}
	if c := telling(cluster); c != nil {
		p.sentence = fmt.Sprintf("%s: %s", c.Reason, c.Message)
	}
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		status := nodes[name].Status
		state := "starting"
		if c := meta.FindStatusCondition(status.Conditions, v1beta1.ConditionReady); c != nil {
			state = c.Reason
		}
		p.rows = append(p.rows, row{name, state, version(nodes[name]), brief(status.NodeID), partitions(nodes[name])})
	}
	return p
}

// telling is the condition that says best what goes on: of a drain, of a rollout, or of the whole; nil while none is of the present
// spec.
func telling(cluster *v1beta2.GarageCluster) *metav1.Condition {
	for _, under := range []struct{ kind, reason string }{
		{v1beta2.ConditionStorageDrainReady, v1beta2.ReasonDraining}, {v1beta2.ConditionStorageRolloutReady, v1beta2.ReasonRollingOut},
		{v1beta2.ConditionStorageRolloutReady, v1beta2.ReasonWaiting}, {v1beta2.ConditionReady, ""},
	} {
		c := meta.FindStatusCondition(cluster.Status.Conditions, under.kind)
		if c != nil && c.ObservedGeneration == cluster.Generation && (under.reason == "" || c.Reason == under.reason) {
			return c
		}
	}
	return nil
}
