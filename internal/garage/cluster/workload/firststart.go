package workload

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/volumecheck"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/disksettings"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/workload/statefulset"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/neighbours"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// gateChecked waits for the Pod that examines a node's existing volumes before its first start.
var gateChecked = wait.Gate{
	Name: "ExistingVolumesChecked", Patience: time.Minute, Reason: v1beta2.ReasonReconcileFailed,
}

// An admission has the nodes whose workloads may be created now, and what the user must know about the others.
type admission struct {
	nodes []string
	waits []wait.Wait
}

// admitStarts checks the volumes of the nodes that need a workload, and deletes the Pods of earlier checks.
//
// Before the first layout, no node starts until all can. Running nodes would make the engine and the replication factor
// immutable. The checks write nothing, so repeating one after a crash is harmless.
func admitStarts(ctx context.Context, env step.Env, snap observe.Snapshot, starting []string) (admission, error) {
	var admitted admission
	holders := map[string]string{} // GarageNode names by node ID
	for _, node := range snap.Nodes {
		holders[string(observe.RecordedID(node.GarageNode))] = node.Name()
	}

	directories := sync.OnceValues(func() ([]directory, error) { return readDirectories(ctx, env.Live, snap) })
	for _, node := range snap.Nodes {
		var result verdict
		var err error
		if slices.Contains(starting, node.Name()) {
			result, err = checkStart(ctx, env, snap, node)
		}
		if result.foundEmpty() { // the check's Pods have bound the PVCs
			var all []directory
			all, err = directories()
			result.wait = checkOwnDirectories(node, all)
			result.passed = !result.wait.Blocks()
		}
		if err == nil {
			err = env.DeletePodsExcept(ctx, node.CheckPods, result.pod)
		}
		if err != nil {
			return admission{}, err
		}

		if twin := holders[result.nodeID]; result.nodeID != "" && twin != "" && twin != node.Name() {
			result = verdict{wait: awaitOwnDirectory(node, twin, result.pod)}
		}
		holders[result.nodeID] = node.Name()

		admitted.waits = append(admitted.waits, wait.Closed(result.wait)...)
		if result.passed {
			admitted.nodes = append(admitted.nodes, node.Name())
		}
	}

	hasMembers := slices.ContainsFunc(snap.Nodes, func(node observe.Node) bool {
		return !observe.NeverInLayout(node.GarageNode.Status)
	})
	if len(admitted.nodes) < len(starting) && !hasMembers && !snap.Cluster.Status.HasLayout() {
		admitted.nodes = nil
	}
	return admitted, nil
}

// awaitOwnDirectory returns the wait of a node whose PVC leads to another node's files, as two PVCs of one export can.
func awaitOwnDirectory(node observe.Node, twin string, check *corev1.Pod) wait.Wait {
	return neighbours.GateVolumes.Closedf("The metadata of %s is that of %s, or a copy of it", node.Name(), twin).
		On(node.Name()).With(
		editSpecs(node.GarageNode, "Give each GarageNode the directories of its own old Pod"),
		wait.Do(changeContents+", and check again", wait.Kubectl("delete", check)...))
}

// editSpecs returns the remedy of editing a node and its cluster, which share the settings of the node's volumes.
func editSpecs(node *v1beta1.GarageNode, text string) wait.Remedy {
	return wait.Do(text,
		"kubectl", "edit", "garagecluster/"+node.Spec.ClusterRef.Name, "garagenode/"+node.Name, "-n", node.Namespace)
}

const changeContents = "Or change the contents of the volumes"

// A verdict is the state of one node's checks. While they run normally, it has neither passed nor a wait.
type verdict struct {
	passed bool
	wait   wait.Wait
	// nodeID is set if the volumes have passed, and contain a node.
	nodeID string
	// pod is the Pod of the check that must be kept, or nil.
	pod *corev1.Pod
}

// foundEmpty reports whether a Pod has checked the volumes, and a new node would start on them.
func (v verdict) foundEmpty() bool { return v.passed && v.pod != nil && v.nodeID == "" }

func checkStart(ctx context.Context, env step.Env, snap observe.Snapshot, node observe.Node) (verdict, error) {
	desired := snap.Rendered[node.Name()]
	shared, err := checkUnshared(ctx, env.Live, node, desired.PVCs)
	if err != nil || shared.Blocks() {
		return verdict{wait: shared}, err
	}
	isConverted := slices.Contains(snap.Converted, node.Name())
	if !isConverted && !hasUnknownVolumes(node, desired) {
		return verdict{passed: true}, nil
	}

	check := render.VolumeCheck{
		Cluster: snap.Cluster, Node: node.GarageNode, Rendered: desired, Image: env.OperatorImage,
		PVCs: map[string]types.UID{}, Converted: isConverted,
	}
	missing, err := findContents(ctx, env.Live, &check)
	switch {
	case err != nil || missing.Blocks():
		return verdict{wait: missing.On(node.Name())}, err
	case len(check.PVCs) == 0:
		return verdict{passed: true}, nil
	case env.OperatorImage == "":
		return verdict{wait: awaitCheck(node, "the operator does not know its image", wait.Do("Set --operator-image"))}, nil
	}
	return runCheck(ctx, env, node, check)
}

// hasUnknownVolumes reports whether the node would start for the first time on a PVC that the user has provided.
func hasUnknownVolumes(node observe.Node, desired render.Node) bool {
	isProvided := hasExistingClaim(desired) || slices.ContainsFunc(node.PVCs, observe.HasUnknownWriter)
	return isProvided && observe.RecordedID(node.GarageNode) == ""
}

func hasExistingClaim(desired render.Node) bool {
	return slices.ContainsFunc(desired.PVCs, func(pvc render.PVC) bool { return pvc.Existing })
}

// mustCheckAgain reports whether the spec of a node has changed between the check of its volumes and its first start.
func mustCheckAgain(node observe.Node, desired render.Node) bool {
	if !hasUnknownVolumes(node, desired) || node.Ready() {
		return false
	}
	checked := node.Workload.Template().Annotations
	return checked[v1beta2.AnnotationConfigHash] != desired.ConfigHash ||
		checked[v1beta2.AnnotationPodSpecHash] != desired.PodSpecHash
}

// findContents adds the PVCs that can have contents to the check. It blocks if an existingClaim is missing.
func findContents(ctx context.Context, live client.Reader, check *render.VolumeCheck) (wait.Wait, error) {
	check.Partial = !hasExistingClaim(check.Rendered) // a restore of adopted PVCs may lack one, which Garage then reports
	for _, claim := range check.Rendered.PVCs {
		var pvc corev1.PersistentVolumeClaim
		err := live.Get(ctx, client.ObjectKey{Namespace: check.Node.Namespace, Name: claim.Name}, &pvc)
		exists := err == nil && pvc.DeletionTimestamp == nil
		switch {
		case client.IgnoreNotFound(err) != nil:
			return wait.Wait{}, fmt.Errorf("reading PVC %s: %w", claim.Name, err)
		case !exists && claim.Existing:
			return gateChecked.Closedf("PVC %s of %s does not exist or is being deleted", claim.Name, check.Node.Name).
				With(editSpecs(check.Node, "Correct existingClaim, or create the PVC")), nil
		case !exists:
			check.Partial = check.Partial || hasDataSource(check.Rendered, claim)
		case !awaitsNewVolume(ctx, live, pvc):
			check.PVCs[pvc.Name] = pvc.UID
		}
	}
	return wait.Wait{}, nil
}

func hasDataSource(desired render.Node, claim render.PVC) bool {
	return slices.ContainsFunc(desired.ManagedClaims(), func(template corev1.PersistentVolumeClaim) bool {
		return template.Name == claim.Name && template.Spec.DataSourceRef != nil
	})
}

// awaitsNewVolume reports whether an empty volume will be provisioned for the PVC's first Pod. That Pod decides
// where the volume is, so it should be Garage's.
func awaitsNewVolume(ctx context.Context, live client.Reader, pvc corev1.PersistentVolumeClaim) bool {
	if !neverBound(pvc) || pvc.Spec.Selector != nil {
		return false
	}

	var class storagev1.StorageClass
	err := live.Get(ctx, client.ObjectKey{Name: ptr.Deref(pvc.Spec.StorageClassName, "")}, &class)
	return err == nil && class.Provisioner != "kubernetes.io/no-provisioner" &&
		ptr.Deref(class.VolumeBindingMode, "") == storagev1.VolumeBindingWaitForFirstConsumer
}

// unmountTime lets the kubelet unmount the volumes of a finished Pod, which no API object shows. It applies no fsGroup
// to a local volume that is still mounted, and the check would then report a denial.
const unmountTime = 10 * time.Second

func exitOf(check *corev1.Pod) corev1.ContainerStateTerminated {
	task := ptr.Deref(pods.Container(check, volumecheck.Task), corev1.ContainerStatus{})
	return ptr.Deref(task.State.Terminated, corev1.ContainerStateTerminated{})
}

// runCheck runs the two Pods of the check in turn. The second repeats the work of the first, and replaces it.
func runCheck(ctx context.Context, env step.Env, node observe.Node, check render.VolumeCheck) (verdict, error) {
	find := func(wanted *corev1.Pod) *corev1.Pod {
		return lists.Find(node.CheckPods, func(pod corev1.Pod) bool { return pod.Name == wanted.Name })
	}
	contents, access := check.Pods()
	if pod := find(access); pod != nil {
		return verdictOf(ctx, env.Live, node, pod), nil
	}

	next := contents
	if pod := find(contents); pod != nil {
		if first := verdictOf(ctx, env.Live, node, pod); !first.passed {
			return first, nil
		}
		if time.Since(exitOf(pod).FinishedAt.Time) < unmountTime {
			return verdict{pod: pod}, nil
		}
		next = access
	}

	_, err := env.Applier.Apply(ctx, node.GarageNode, next)
	if apply.IsRefusal(err) {
		allow := wait.Do("Correct the spec, or the policy or quota that refuses the Pod")
		return verdict{wait: awaitCheck(node, err.Error(), allow), pod: contents}, nil
	}
	return verdict{pod: contents}, err
}

func awaitCheck(node observe.Node, problem string, remedies ...wait.Remedy) wait.Wait {
	return gateChecked.Closedf("The volumes of %s cannot be checked: %s", node.Name(), problem).
		On(node.Name()).With(remedies...)
}

func verdictOf(ctx context.Context, live client.Reader, node observe.Node, pod *corev1.Pod) verdict {
	result := verdict{pod: pod}
	if pod.DeletionTimestamp != nil {
		return result
	}

	repeat := wait.Kubectl("delete", pod)
	var found volumecheck.Result
	exit := exitOf(pod)
	err := json.Unmarshal([]byte(exit.Message), &found)
	switch {
	case !pods.TaskEnded(pod, volumecheck.Task):
		if problem := pods.Explain(ctx, live, pod); problem != "" {
			result.wait = awaitCheck(node, problem, wait.InspectPod(pod.Namespace, pod.Name))
		}
	case err != nil || exit.ExitCode != 0:
		problem := cmp.Or(pods.TaskProblem(pod, volumecheck.Task), "its Pod reported no result")
		result.wait = awaitCheck(node, problem, wait.Do("Remove the cause, and check again", repeat...))
	case found.Cause == "":
		result.passed = true
		result.nodeID = found.NodeID
	default:
		result.wait = disksettings.GateMatch.Closedf("GarageNode %s does not start: %s", node.Name(), found.Cause).
			On(node.Name())
		if found.Edit != "" {
			result.wait = result.wait.With(editSpecs(node.GarageNode, found.Edit))
		}
		repair := cmp.Or(found.Repair, changeContents)
		result.wait = result.wait.With(wait.Do(repair+", and check again", repeat...))
	}
	return result
}

// checkUnsharedIfDown is checkUnshared for all PVCs of a node that has no Pod, or is scaled to zero and so about to
// lose it.
func checkUnsharedIfDown(ctx context.Context, live client.Reader, node observe.Node) (wait.Wait, error) {
	set, _ := node.Workload.(statefulset.Workload)
	if node.Pod != nil && !set.IsScaledToZero() {
		return wait.Wait{}, nil
	}
	claims, _ := render.PVCs(node.GarageNode) // the names are valid even if other settings are not
	return checkUnshared(ctx, live, node, claims)
}

// PreviewStarts reports the nodes that would not start because their volumes have another user.
func PreviewStarts(ctx context.Context, live client.Reader, nodes ...observe.Node) (steps preview.Steps) {
	for _, node := range nodes {
		shared, err := checkUnsharedIfDown(ctx, live, node)
		if err != nil {
			steps.Fail(err)
		}
		steps.Note(preview.Blocked, wait.Describe(shared))
	}
	return steps
}
