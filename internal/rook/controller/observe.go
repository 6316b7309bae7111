package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	"github.com/holdfast-dev/holdfast/internal/rook/disks"
	"github.com/holdfast-dev/holdfast/internal/rook/replace"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

type cluster struct {
	rookapi.Cluster
	object unstructured.Unstructured
}

// hazard returns the setting that makes the recorded kind of replacement unsafe, or "".
func (c *cluster) hazard(record replace.Record) string {
	switch {
	case !record.Assisted:
		return c.Hazard(record.Layout)
	case record.Degraded: // needs the fence too
		return cmp.Or(c.NativeHazard(record.Layout), c.Hazard(record.Layout))
	}
	return c.NativeHazard(record.Layout)
}

func (o *operation) readDeployment(ctx context.Context) (*appsv1.Deployment, error) {
	d := &appsv1.Deployment{}
	if err := o.Live.Get(ctx, o.key(rookapi.DeploymentName(o.id)), d); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	return d, nil
}

func (o *operation) readCluster(ctx context.Context, name string) error {
	c := &cluster{}
	c.object.SetGroupVersionKind(rookapi.ClusterKind)
	if err := o.Live.Get(ctx, o.key(name), &c.object); err != nil {
		return client.IgnoreNotFound(err)
	}

	encoded, encodeErr := c.object.MarshalJSON()
	decodeErr := json.Unmarshal(encoded, &c.Cluster)
	if err := errors.Join(encodeErr, decodeErr); err != nil {
		return fmt.Errorf("parsing CephCluster %s: %w", name, err)
	}
	o.cluster = c
	return nil
}

// plan observes an accepted replacement and decides its next step.
func (o *operation) plan(ctx context.Context, record replace.Record) (replace.Plan, error) {
	in := replace.Input{Namespace: o.namespace, Record: record, OSD: rookapi.Describe(o.deployment), Now: o.Clock.Now()}
	if err := o.observeKubernetes(ctx, &in); err != nil {
		return replace.Plan{}, err
	}

	end := in.End(replace.ReasonAbandoned, "The Ceph cluster was deleted or recreated. No disk was erased.")
	if o.cluster == nil {
		return end, nil
	}

	// After an upgrade of Rook, the controller finishes only a disk that it is already preparing.
	in.Record.Assisted = o.support == rookapi.Native && record.Attempt == nil && record.Prepared == nil
	if record.Assisted && !in.Record.Assisted {
		return replace.Plan{Record: record, Action: replace.Forget}, nil // Rook was downgraded, so validate again
	}
	if err := o.startJobs(ctx, record); err != nil {
		return replace.Plan{}, err
	}

	// The OSD map must be newer than the state of the prepare Job, or a success would look like a failure.
	osdMap, err := o.ceph().OSDMap(ctx)
	if err != nil {
		return end, err
	}
	if osdMap.FSID != record.FSID {
		return end, nil
	}
	return o.decide(ctx, in, osdMap)
}

// decide scans the node before it queries the other OSDs, so that their answers are as recent as possible.
func (o *operation) decide(ctx context.Context, in replace.Input, osdMap ceph.OSDMap) (replace.Plan, error) {
	record := in.Record
	in.Slot = osdMap.Slots[o.id]
	in.Flags = osdMap.Flags
	if err := o.completeInspection(ctx, &in); err != nil {
		return replace.Plan{}, err
	}

	in.Hazard = cmp.Or(in.Hazard, o.cluster.hazard(in.Record))
	in.Selector = o.cluster.Selector(record.Node, record.Hostname)
	in.OnNode = o.onNode()
	scanErr := o.observeDisks(ctx, &in, osdMap)
	if scanErr != nil && o.hasJustTurnedOff(ctx, in) {
		in.Node = replace.NodeSilent
		scanErr = nil
	}

	isGone := in.Slot.Destroyed || in.Slot.UUID != record.UUID
	if isGone && scanErr != nil {
		return replace.Plan{}, scanErr
	}

	in.Hung = in.Hung || scanErr != nil // the rule must still be able to start the OSD again
	if err := o.observeDrain(ctx, &in); err != nil {
		return replace.Plan{}, err
	}

	plan := replace.Decide(in)
	withdrawsSwap := plan.Action == replace.Start || plan.Retract
	if withdrawsSwap && o.hasJustTurnedOff(ctx, in) { // since the scan
		in.Node = replace.NodeSilent
		plan = replace.Decide(in)
	}

	// A scan that failed for another reason must not be reported as a hung disk.
	_, hung := errors.AsType[hungDiskError](scanErr)
	if !hung && plan.Wait.Gate == replace.HungDiskWait(record).Gate {
		return plan, scanErr
	}
	return plan, nil
}

// observeKubernetes reads the node, then the CephCluster, then Rook's Jobs. If Rook has caught up at that point, it
// sees the markers and the taint.
func (o *operation) observeKubernetes(ctx context.Context, in *replace.Input) (err error) {
	var (
		node     corev1.Node
		rookJobs batchv1.JobList
		osdPods  corev1.PodList
	)

	namespace := client.InNamespace(o.namespace)
	nodeErr := client.IgnoreNotFound(o.Live.Get(ctx, client.ObjectKey{Name: in.Record.Node}, &node))
	clusterErr := o.readCluster(ctx, in.Record.Cluster)
	jobsErr := o.Live.List(ctx, &rookJobs, namespace, client.MatchingLabels{"app": "rook-ceph-osd-prepare"})
	podsErr := o.Live.List(ctx, &osdPods, namespace, client.MatchingLabels{rookapi.LabelOSD: strconv.Itoa(o.id)})
	if err := errors.Join(nodeErr, clusterErr, jobsErr, podsErr); err != nil {
		return err
	}

	if o.cluster == nil {
		return nil
	}

	for _, job := range rookJobs.Items {
		selected := slices.Collect(maps.Values(job.Spec.Template.Spec.NodeSelector))
		if !slices.Contains(selected, in.Record.Hostname) {
			continue
		}
		provisioning, err := o.isProvisioning(ctx, &job)
		if err != nil {
			return err
		}
		if provisioning {
			in.RookJob = job.Name
		}
	}

	in.Tainted = fenceOwner(&node) == o.namespace
	in.RookCaughtUp = o.cluster.IsCaughtUp()
	in.NodeGone = node.UID == ""
	in.Node = stateOf(&node)
	in.Neighbours = o.neighbours(&node)
	in.Pods = len(slices.DeleteFunc(osdPods.Items, hasTerminated))
	o.journal.observeOthers(o.id, in)
	if attempt := in.Record.Attempt; attempt != nil {
		in.Job, err = o.observePrepareJob(ctx, attempt.Job)
	}
	return err
}

// observeOthers sets NodeBusy and Others from the records of the other OSDs.
func (j *journal) observeOthers(osd int, in *replace.Input) {
	for id, other := range j.records {
		if id == osd {
			continue
		}
		if other.Node == in.Record.Node && other.Attempt != nil {
			in.NodeBusy = true
		}
		if other.IsWithdrawn() {
			in.Others = append(in.Others, id)
		}
	}
}

// observeDisks scans the node if the decision needs that, and pairs its blank disks with the OSDs that wait for one.
func (o *operation) observeDisks(ctx context.Context, in *replace.Input, osdMap ceph.OSDMap) error {
	needsScan := in.NeedsScan() && !in.IsOffForSwap()
	if !needsScan && !in.NeedsNewDisk() {
		return nil
	}

	inventory, err := o.scan(ctx, in.Record, osdMap)
	if err != nil {
		return err
	}
	if in.NeedsNewDisk() {
		in.Record.NewDisk = diskOf(inventory, in.Slot)
		return nil
	}

	record := in.Record
	own := record.Vacancy(true /* acceptsDisk */, in.OSD.AllowSmaller)
	own.WipeSerial = in.OSD.WipeSerial
	vacancies := []disks.Vacancy{own}
	for id, other := range o.journal.records {
		if id != o.id && other.Node == record.Node {
			osd := o.cachedOSD(id)
			isAnnounced := osd.ReadyForSwap || other.Offered
			vacancies = append(vacancies, other.Vacancy(isAnnounced && other.Prepared == nil, osd.AllowSmaller))
		}
	}

	in.Inventory = &inventory
	in.Match = disks.Pair(vacancies, inventory.Disks, in.Selector)[o.id]
	db, _ := inventory.Volume(record.Layout.DB)
	in.DBMissing = record.Layout.HasDB() && !db.IsDBOf(record.FSID, o.id)
	return o.examineUsedDisk(ctx, in, osdMap)
}

func diskOf(inventory disks.Inventory, slot ceph.Slot) *disks.Disk {
	if disk, found := inventory.DiskOf(slot.UUID); found {
		return &disk
	}
	return nil
}

func (s *scope) cachedOSD(id int) rookapi.OSD {
	cached := lists.Find(s.deployments, func(d appsv1.Deployment) bool { return d.Name == rookapi.DeploymentName(id) })
	return rookapi.Describe(cached)
}
