package lostnode

import (
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/autorecovery"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

func inPod(uid types.UID) change { return func(in *Input) { in.Nodes[2].Pod.UID = uid } }

func reportsID(name string, i int) change {
	const peers = 3 // which the changes to a view expect
	return func(in *Input) {
		status := adminapi.ClusterStatus{Nodes: make([]adminapi.NodeStatus, peers)}
		in.Processes[name] = fact.Known(observe.Process{ID: id(i), Status: status})
	}
}

var (
	reinstalled = all(intact, down, generated, inPod("first"), reportsID("g-storage-2", 7))
	dataErased  = all(intact, crashed(missingMarker), generated, inPod("first"))
	graceEnded  = all(enabled, after(autorecovery.DefaultGracePeriod))
	noSpare     = func(in *Input) { in.WithoutSpareVolume = []string{"g-storage-2"} }
	stillEmpty  = all(graceEnded, inPod("second"), after(time.Second))
)

func TestEmptyDiskIsRecoveredOnlyIfThatNeedsNoChoice(t *testing.T) {
	const nothing = `\[\] .*`
	cases := map[string]decideCase{
		"within grace":       {change: all(reinstalled, enabled), want: `\[\] \[\] MetadataVolumeLost: .*restarts its Pod.*`},
		"identity, due":      {change: all(reinstalled, graceEnded), want: `\[Restart\] .*`},
		"identity, again":    {change: all(reinstalled, stillEmpty), want: `\[Request\] .*`},
		"data, due":          {change: all(dataErased, graceEnded), want: `\[Restart\] \[\] DataVolumeLost: .*`},
		"data, again":        {change: all(dataErased, stillEmpty), want: `\[RequestRefill\] .*`},
		"another crash":      {change: all(dataErased, crashed("out of memory"), stillEmpty), want: nothing},
		"mounted late":       {change: all(reinstalled, stillEmpty, reportsID("g-storage-2", 2)), want: `\[\] \[\]`},
		"two are empty":      {change: all(reinstalled, reportsID("n1", 8), stillEmpty), want: nothing + "disk too.*"},
		"found in a refill":  {change: all(reinstalled, lostData, stillEmpty), want: `\[Request\] .*`},
		"another node's key": {change: all(reinstalled, reportsID("g-storage-2", 1), stillEmpty), want: nothing},

		"no spare, due":  {change: all(reinstalled, noSpare, graceEnded), want: `\[Restart\] .*`},
		"no spare, data": {change: all(dataErased, noSpare, stillEmpty), want: `\[RequestRefill\] .*`},
		"no spare, again": {
			change: all(reinstalled, noSpare, stillEmpty, after(2*autorecovery.SuccessorWait)),
			want:   `\[\] \[\] MetadataVolumeLost: .*Create an empty PersistentVolume.*replace g-storage-2 --lost.*`,
		},
		"no spare, Node gone": {change: all(vanished, noSpare, enabled), want: nothing + "Create an empty Persistent.*"},
		"no spare, requested": {change: all(reinstalled, enabled, requested(automatic), noSpare), want: `\[Withdraw\] .*`},

		"requested": {change: all(reinstalled, enabled, requested(automatic)), want: `\[Accept\] \[\]`},
		"requested, then mounted": {
			change: all(reinstalled, enabled, requested(automatic), reportsID("g-storage-2", 2)), want: `\[Withdraw\] .*`,
		},
	}

	for name, obstacle := range obstacles() {
		if name == "Node exists" || name == "Node is unknown" {
			continue // an empty disk needs no deleted Node
		}
		cases[name+", no restart"] = decideCase{change: all(reinstalled, graceEnded, obstacle), want: nothing}
		cases[name+", no replacement"] = decideCase{change: all(reinstalled, stillEmpty, obstacle), want: nothing}
		cases[name+", no refill"] = decideCase{change: all(dataErased, stillEmpty, obstacle), want: nothing}
	}
	expectDecisions(t, cases)
}

// The Kubernetes Node exists throughout.
func TestDeletedPVCIsRecoveredOnceTheNodeHasStopped(t *testing.T) {
	const nothing = `\[\] .*`
	deleting := func(volume string) change {
		return all(intact, generated, func(in *Input) {
			in.Nodes[2].PVC(render.PVCName(volume, "g-storage-2")).DeletionTimestamp = &metav1.Time{}
		})
	}
	noPod := func(in *Input) { in.Nodes[2].Pod = nil }
	unreachable := func(in *Input) {
		running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
		in.Nodes[2].Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: render.ContainerGarage, State: running}}
	}
	located := func(in *Input) {
		in.Volumes = map[string]fact.Fact[localvolume.Location]{"g-storage-2": fact.Known(localvolume.Location{})}
	}
	metadata := all(down, deleting("metadata"), noPod, located)
	data := all(down, deleting("data"), noPod, located)
	lateMount := all(down, deleting("data"), inPod("first"), reportsID("g-storage-2", 7))

	cases := map[string]decideCase{
		"within grace":   {change: all(metadata, enabled), want: nothing + "A PVC of g-storage-2 was deleted.*"},
		"metadata":       {change: all(metadata, graceEnded), want: `\[Request\] .*`},
		"data":           {change: all(data, graceEnded), want: `\[RequestRefill\] .*`},
		"requested":      {change: all(metadata, enabled, requested(automatic)), want: `\[Accept\] \[\]`},
		"policy is off":  {change: metadata, want: nothing + "replace g-storage-2 --lost.*"},
		"still responds": {change: all(deleting("metadata"), graceEnded), want: nothing + "was deleted.*"},
		"may be running": {change: all(down, deleting("metadata"), located, unreachable, graceEnded), want: nothing},
		"no spare":       {change: all(metadata, noSpare, graceEnded), want: nothing + "Create an empty Persistent.*"},
		"late metadata":  {change: all(lateMount, graceEnded), want: `\[Restart\] .*`},
	}
	for name, obstacle := range obstacles() {
		cases[name+", no replacement"] = decideCase{change: all(metadata, graceEnded, obstacle), want: nothing}
		cases[name+", no refill"] = decideCase{change: all(data, graceEnded, obstacle), want: nothing}
	}
	expectDecisions(t, cases)
}

func TestAutomaticRefillReleasesOnlyRetainedVolumes(t *testing.T) {
	refilling := func(in *Input) {
		in.Cluster.Status.AutomaticRecovery.Actions = []common.RecoveryRecord{
			{Action: common.RecoveryRefill, Member: "n2", RequestedAt: &metav1.Time{}},
		}
	}
	retention := func(w wait.Wait) change {
		return func(in *Input) { in.Retention = map[types.UID]wait.Wait{"uid-data-n2-0": w} }
	}
	denied := localvolume.GateRetained.Closed("denied")

	expectDecisions(t, map[string]decideCase{
		"user's request": {change: all(intact, release), want: `\[ReleasePVCs\].*`},
		"retained":       {change: all(intact, release, refilling, retention(wait.Wait{})), want: `\[ReleasePVCs\].*`},
		"not checked":    {change: all(intact, release, refilling), want: `\[\] \[\]`},
		"not retained":   {change: all(intact, release, refilling, retention(denied)), want: blocked + "denied.*"},
	})
}

func TestNodeIsStoppedOnlyWhileATaskNeedsItsVolume(t *testing.T) {
	const waits = `\[\] .*`
	task := func(phase corev1.PodPhase) change {
		return func(in *Input) {
			pod := corev1.Pod{Status: corev1.PodStatus{Phase: phase}}
			metav1.SetMetaDataAnnotation(&pod.ObjectMeta, v1beta2.AnnotationDiskTask, render.TaskResetDataLayout)
			in.Nodes[2].TaskPods = []corev1.Pod{pod}
		}
	}
	refilling := all(lostData, crashed(missingMarker))

	expectDecisions(t, map[string]decideCase{
		"no task yet":     {change: refilling, want: `\[ResetDataLayout\] .*`},
		"another crash":   {change: all(refilling, crashed("out of memory")), want: waits},
		"task is pending": {change: all(refilling, task(corev1.PodPending)), want: `\[StopForReset\] .*`},
		"already stopped": {change: all(refilling, task(corev1.PodPending), stopped), want: waits},
		"task succeeded":  {change: all(refilling, task(corev1.PodSucceeded)), want: waits},
		"task failed":     {change: all(refilling, task(corev1.PodFailed)), want: waits},
		"node responds":   {change: all(lostData, task(corev1.PodPending)), want: waits},
	})
}

func TestEmptyDiskTakesOneCommandWithoutThePolicy(t *testing.T) {
	const command = "kubectl holdfast replace g-storage-2 --lost -n ns"
	expectDecisions(t, map[string]decideCase{
		"nothing only there": {change: reinstalled, want: `\[\] \[\] MetadataVolumeLost: [^(]*` + command},
		"possible loss":      {change: all(reinstalled, unready(0)), want: `.*can discard.*` + command},
		"data alone":         {change: dataErased, want: `\[\] \[\] DataVolumeLost: [^(]*accept-data-volume-loss=.*`},
	})
}

func TestObstaclesAreNamedWhileTheClusterIsHealthy(t *testing.T) {
	onlyGenerated := func(in *Input) { in.Nodes = in.Nodes[2:] }
	for name, tc := range map[string]decideCase{
		"none":          {change: onlyGenerated, want: "^$"},
		"policy is off": {change: obstacles()["not enabled"], want: "^$"},
		"one is down":   {change: unready(0), want: "^$"},
		"user's nodes":  {change: all(), want: "^n0, n1 would not be replaced, because .*did not create$"},
		"two replicas":  {change: all(onlyGenerated, factor(2)), want: "no quorum without it"},
		"one replica":   {change: factor(1), want: "^No node would be replaced"},
		"block repair":  {change: doubts["lost blocks"], want: "No other node would be replaced while n0 may have lost"},
	} {
		in := healthy()
		all(intact, generated, enabled, tc.change)(in)

		found := Decide(*in).Automatic.Status.Obstacles

		gomega.NewWithT(t).Expect(strings.Join(found, "; ")).To(gomega.MatchRegexp(tc.want), name)
	}
}
