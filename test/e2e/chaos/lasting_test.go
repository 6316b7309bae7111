//go:build linux && e2e

package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
)

// A flip is a changed bit in a file.
type flip struct {
	pvc    types.UID
	member string
	at     time.Time
	// file is the path on the host, and name the path within the volume.
	file, name string
	// offset is that of the changed byte, and window the content that ends with it.
	offset int
	window []byte
}

// remains reports whether the file still has the changed bit.
func (f flip) remains() bool {
	content, err := os.ReadFile(f.file)
	return err == nil && len(content) > f.offset && bytes.HasSuffix(content[:f.offset+1], f.window)
}

// flipBit changes one bit of the clients' data under a running server, which notices nothing. It then starts a scan.
func (r *run) flipBit(step Step) {
	pvc, files := r.fragileFiles(r.fragile[0])
	if len(files) == 0 {
		r.postpone(step)
		return
	}

	random := newRandom(uint64(step.Choice), 0)
	file := files[random.IntN(len(files))]
	start, err := flipRandomBit(file, random)
	if errors.Is(err, fs.ErrNotExist) { // the server has just deleted it
		r.postpone(step)
		return
	}
	r.Must(err)

	r.noteDamage(pvc, file)
	f := r.expectRepair(pvc, file, start)
	r.history.Begin(Fault, string(BitFlip), fmt.Sprintf("byte %d of %s%s", f.offset, pvc.Name, f.name))()
	r.requestScan()
}

// expectRepair records a changed byte, without which the cluster must end up. start is the content up to that byte.
func (r *run) expectRepair(pvc *corev1.PersistentVolumeClaim, file string, start []byte) flip {
	const windowSize = 16 // enough to tell the place from other data in a rewritten file
	window := bytes.Clone(start[max(len(start)-windowSize, 0):])
	_, name, _ := strings.Cut(file, pvc.Spec.VolumeName)

	f := flip{
		pvc: pvc.UID, member: memberOf(pvc), at: time.Now(), file: file, name: name, offset: len(start) - 1, window: window,
	}
	r.flips = append(r.flips, f)
	return f
}

// flipRandomBit writes only the changed byte, because the server may be appending. It returns the content up to there.
func flipRandomBit(path string, random generator) ([]byte, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_SYNC, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	content, err := io.ReadAll(file)
	if err != nil {
		return nil, err
	}
	if len(content) == 0 {
		return nil, fs.ErrNotExist
	}

	offset := random.IntN(len(content))
	content[offset] ^= 1 << random.IntN(8)
	_, err = file.WriteAt(content[offset:offset+1], int64(offset))
	return content[:offset+1], err
}

// remainingFlips returns those whose file has not been restored, on the volumes that the members use.
func (r *run) remainingFlips() (remaining []flip) {
	for _, f := range r.flips {
		isRestored := !f.remains() && (r.lacksCopy == nil || !r.lacksCopy(r, f))
		if isRestored {
			continue
		}

		pods, err := r.servers(r.Context())
		r.Must(err)
		if slices.ContainsFunc(pods, func(pod corev1.Pod) bool { return slices.Contains(r.pvcsOf(&pod), f.pvc) }) {
			remaining = append(remaining, f)
		}
	}
	return remaining
}

// scanInterval is longer than a scan of all members takes.
const scanInterval = 3 * time.Minute

// requestScan stands in for the weekly verification of NATS, or the monthly scrub of Garage. It does nothing while the
// previous scan may be running, because Garage would ignore the request.
func (r *run) requestScan() {
	if time.Since(r.scannedAt) < scanInterval {
		return
	}

	r.scannedAt = time.Now()
	r.hasCleanScan = r.isQuiet()
	r.history.Printf("a scan is due")
	r.noteRefusal(r.kubectl(r.scan()...))
}

func (r *run) isQuiet() bool { return time.Since(r.unquietAt) > stableFor }

// tendFlips returns a problem for each changed byte that remains. It gives them one scan of a quiet cluster, which must
// find them all. The operator can refuse or postpone a scan during a fault or a change, so that one does not count.
func (r *run) tendFlips(resources []resource) (problems []string) {
	cluster := lists.FirstOrZero(resources, func(one resource) bool { return one.isCluster })
	for _, f := range r.remainingFlips() {
		r.damagedAt[f.file] = time.Now()
		problems = append(problems, "the damage is not repaired in "+f.file)
		isVerified := verification.VerifiedAfter(cluster.Status.Verification, f.member, f.at)
		if isVerified && !r.verifiesOnlyPresence {
			r.Errorf("%s was verified, although byte %d of %s is damaged", f.member, f.offset, f.file)
			r.flips = slices.DeleteFunc(r.flips, func(other flip) bool { return other.at.Equal(f.at) })
		}
	}

	if len(problems) > 0 && !r.hasCleanScan && r.isQuiet() {
		r.requestScan()
	}
	return problems
}

func (r *run) operators() []appsv1.Deployment {
	var list appsv1.DeploymentList
	r.Must(r.Client.List(r.Context(), &list, client.InNamespace(framework.Namespace)))
	return list.Items
}

// stopOperators scales all controllers to zero until the fault ends.
func (r *run) stopOperators(step Step) {
	r.end(func(d *disturbance) bool { return d.Kind == OperatorAway }) // otherwise their size would be read as zero
	operators := r.operators()
	scale := func(size func(appsv1.Deployment) int32) (err error) {
		for _, operator := range operators {
			patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, size(operator)))
			err = errors.Join(err, r.Client.Patch(r.Context(), operator.DeepCopy(), patch))
		}
		return err
	}

	restore := func() error { return scale(func(d appsv1.Deployment) int32 { return *d.Spec.Replicas }) }
	r.begin(&disturbance{Step: step, undo: restore}, Fault, fmt.Sprint(len(operators), " Deployments"))
	r.Must(scale(func(appsv1.Deployment) int32 { return 0 }))
}

// destroyNode kills the victim's Kubernetes node for good, erases its disks and deletes its Node. It
// postpones the step while another member has a volume there.
func (r *run) destroyNode(step Step) {
	member, data := r.victim("data")
	if data == nil || r.hasOtherMember(nodeOf(data), member) {
		r.postpone(step)
		return
	}

	node := nodeOf(data)
	r.begin(&disturbance{Step: step, nodes: []string{node}}, Fault, member+" on "+node)
	r.Must(r.Cluster.DestroyNode(r.Context(), node))

	r.nodes = slices.DeleteFunc(r.nodes, func(other string) bool { return other == node })
	r.harm.Lost = append(r.harm.Lost, member)
	r.lostPVC = data
	r.lostAt = time.Now()
	r.replaced[data.UID] = member // its Pod looks ready until Kubernetes deletes it
}

// reinstallNode kills the victim's Kubernetes node, and starts it again with empty volume directories. It postpones the
// step while another member has a volume there.
func (r *run) reinstallNode(step Step) {
	member, data := r.victim("data")
	if data == nil || r.hasOtherMember(nodeOf(data), member) {
		r.postpone(step)
		return
	}

	node := nodeOf(data)
	pods, err := r.servers(r.Context())
	r.Must(err)
	for _, pod := range lists.Filter(pods, func(pod corev1.Pod) bool { return pod.Spec.NodeName == node }) {
		r.erased = append(r.erased, r.containerID(pod))
	}

	start := func() error { return r.Cluster.StartNode(r.Context(), node) }
	r.begin(&disturbance{Step: step, nodes: []string{node}, undo: start}, Fault, member+" on "+node)
	r.Must(r.Cluster.EraseNode(r.Context(), node))

	r.harm.Lost = append(r.harm.Lost, member)
	r.lostPVC = nil
	r.flips = slices.DeleteFunc(r.flips, func(f flip) bool { return f.pvc == data.UID })
}

func (r *run) containerID(pod corev1.Pod) string {
	isServer := func(status corev1.ContainerStatus) bool { return status.Name == r.container }
	return lists.FirstOrZero(pod.Status.ContainerStatuses, isServer).ContainerID
}

// predatesReinstall reports whether the Pod's status is from before its node was reinstalled. It looks ready until the
// kubelet has started again, and so does the cluster until the operator's next poll.
func (r *run) predatesReinstall(pod corev1.Pod) bool {
	return framework.PodReady(&pod) && slices.Contains(r.erased, r.containerID(pod))
}

// hasOtherMember reports whether the node has a volume of another member. The retained PVCs of a replaced Garage node
// do not count, because it has no StatefulSet.
func (r *run) hasOtherMember(node, member string) bool {
	var pvcs corev1.PersistentVolumeClaimList
	var members appsv1.StatefulSetList
	r.Must(r.Client.List(r.Context(), &pvcs, client.InNamespace(r.Namespace)))
	r.Must(r.Client.List(r.Context(), &members, client.InNamespace(r.Namespace)))

	for _, other := range members.Items {
		for _, pvc := range pvcs.Items {
			if other.Name != member && nodeOf(&pvc) == node && strings.HasSuffix(pvc.Name, "-"+other.Name+"-0") {
				return true
			}
		}
	}
	return false
}

// awaitsReplacement reports whether a member has lost its node for long enough to be noticed, and still has its PVC.
func (r *run) awaitsReplacement() bool {
	if len(r.harm.Lost) == 0 || r.lostPVC == nil || time.Since(r.lostAt) < noticedAfter {
		return false
	}

	var pvc corev1.PersistentVolumeClaim
	r.Must(client.IgnoreNotFound(r.Client.Get(r.Context(), client.ObjectKeyFromObject(r.lostPVC), &pvc)))
	return pvc.UID == r.lostPVC.UID && pvc.DeletionTimestamp == nil
}

// isOnLostNode reports whether the Pod is left over from a destroyed node.
func (r *run) isOnLostNode(pod corev1.Pod) bool { return !slices.Contains(r.nodes, pod.Spec.NodeName) }
