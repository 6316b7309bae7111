package controller

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/rook/agent"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/replace"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// pingTimeout is the time after which a node is replace.NodeSilent.
const pingTimeout = 15 * time.Second

func stateOf(node *corev1.Node) replace.NodeState {
	isNotReady := func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status != corev1.ConditionTrue
	}
	switch {
	case slices.ContainsFunc(node.Status.Conditions, isNotReady):
		return replace.NodeOff
	case node.Spec.Unschedulable:
		return replace.NodeCordoned
	}
	return replace.NodeRunning
}

// neighbours returns the IDs of the node's other OSDs.
func (o *operation) neighbours(node *corev1.Node) (ids []int) {
	for _, d := range o.deployments {
		if id, isOSD := rookapi.IDOf(&d); isOSD && id != o.id && runsOn(&d, node) {
			ids = append(ids, id)
		}
	}
	return ids
}

// hasJustTurnedOff reports whether a node in the middle of a swap no longer answers. Kubernetes takes about a minute to
// notice that.
func (o *operation) hasJustTurnedOff(ctx context.Context, in replace.Input) bool {
	if !in.IsSwapping() || in.IsOffForSwap() {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	_, err := o.execIn(ctx, o.builder.Host().Name, agent.Program, agent.CommandPing)
	return err != nil
}

// queryHost runs a command on the node, and parses its output.
func (o *operation) queryHost(ctx context.Context, into any, argv []string) error {
	out, err := o.execIn(ctx, o.builder.Host().Name, argv...)
	if err != nil {
		return err
	}
	return json.Unmarshal(out, into)
}

// examineUsedDisk sets Findings and Foreign if there is a disk that could be wiped.
func (o *operation) examineUsedDisk(ctx context.Context, in *replace.Input, osdMap ceph.OSDMap) error {
	if in.Match.Used == nil {
		return nil
	}
	if err := o.queryHost(ctx, &in.Findings, agent.CommandLine(agent.CommandExamine, in.WipeRequest())); err != nil {
		return fmt.Errorf("examining %s: %w", in.Match.Used, err)
	}

	in.Foreign = lists.Filter(in.Findings.Labels, func(uuid string) bool {
		return osdMap.Owner([]string{uuid}) == "" && !slices.Contains(in.Record.StaleUUIDs(), uuid)
	})
	return nil
}

// wipe reads the consent again, and wipes the used disk. The agent repeats the checks of the disk itself.
func (o *operation) wipe(ctx context.Context, plan replace.Plan) error {
	if err := o.confirmDeployment(ctx); err != nil {
		return err
	}

	disk := *plan.Record.NewDisk
	o.Events.Discard(o.deployment, nil, "the annotation "+rookapi.AnnotationAcceptWipe+" names the disk", plan.Loss)
	var result agent.Result
	if err := o.queryHost(ctx, &result, agent.CommandLine(agent.CommandWipeUsed, plan.Wipe)); err != nil {
		return fmt.Errorf("wiping %s: %w", disk, err)
	}
	if result.Error != "" {
		return o.recordFailure(ctx, replace.Failed(plan.Record, disk, result, disk.String()+" could not be wiped."))
	}

	// The step is not repeated, so a status update of the Deployment must not make the removal of the consent conflict.
	var err error
	o.deployment, err = o.readDeployment(ctx)
	return err
}

// recordFailure reports and saves the result of replace.Failed, and returns an error that ends the step.
func (o *operation) recordFailure(ctx context.Context, failed replace.Plan) error {
	o.emit(NoticeAction, failed.Notice)
	if _, err := o.journal.save(ctx, failed.Record); err != nil {
		return err
	}
	return errStateChanged
}
