//go:build linux && e2e

package chaos

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/harm"
)

// A disturbance is a fault or a prune that has not ended.
type disturbance struct {
	Step
	nodes []string
	since time.Time
	// frozen is the ID of the container that a freeze has stopped, if any.
	frozen string
	// undo may be nil.
	undo   func() error
	record func()
}

// begin records a disturbance. It ends the earlier ones on its nodes, because a node has one fault at a time.
func (r *run) begin(d *disturbance, group Group, detail string) {
	r.end(func(other *disturbance) bool {
		return slices.ContainsFunc(other.nodes, func(node string) bool { return slices.Contains(d.nodes, node) })
	})
	d.since = time.Now()
	d.record = r.history.Begin(group, string(d.Kind), fmt.Sprintf("%s for %s", detail, d.For))
	r.active = append(r.active, d)
	r.undisturbed.Store(nil)
}

func (r *run) end(matches func(*disturbance) bool) {
	r.active = slices.DeleteFunc(r.active, func(d *disturbance) bool {
		if !matches(d) {
			return false
		}
		if d.undo != nil {
			r.Must(d.undo())
		}
		d.record()
		r.calmSince = time.Now()
		return true
	})
	if len(r.active) == 0 {
		r.undisturbed.Store(new(r.calmSince))
	}
}

// target returns the Pod of the member that the step selects. If none exists, it postpones the step and
// returns nil.
func (r *run) target(step Step) *corev1.Pod {
	pods, err := r.servers(r.Context())
	r.Must(err)
	pods = slices.DeleteFunc(pods, r.isOnLostNode)
	if len(pods) == 0 {
		r.postpone(step)
		return nil
	}
	return &pods[step.Choice%len(pods)]
}

func (r *run) inject(step Step) {
	switch step.Kind {
	case OperatorCrash:
		r.crashOperators()
	case Blackout:
		r.cutPower(step, "all nodes", slices.Clone(r.nodes)...)
	case Damage:
		r.damage(step)
	case BitFlip:
		r.flipBit(step)
	case OperatorAway:
		r.stopOperators(step)
	case Reinstall:
		r.reinstallNode(step)
	case NodeLoss:
		r.destroyNode(step)
	default:
		if pod := r.target(step); pod != nil {
			r.injectAt(step, pod)
		}
	}
}

func (r *run) injectAt(step Step, pod *corev1.Pod) {
	node := pod.Spec.NodeName
	d := &disturbance{Step: step, nodes: []string{node}}
	detail := pod.Labels[r.memberLabel] + " on " + node
	switch step.Kind { //nolint:exhaustive // inject handles the other faults
	case PowerCut:
		r.cutPower(step, detail, node)
	case Partition:
		r.begin(d, Fault, detail)
		r.Must(r.Cluster.CutNode(r.Context(), node, cluster.CutBoth))
		d.undo = func() error { return r.Cluster.JoinNode(r.Context(), node) }
	case Freeze:
		r.begin(d, Fault, detail)
		if cluster.SignalContainer(pod, r.container, unix.SIGSTOP) == 0 {
			r.history.Printf("%s was not running", pod.Name)
		} else {
			d.frozen = r.containerID(*pod)
		}
		d.undo = func() error {
			cluster.SignalContainer(pod, r.container, unix.SIGCONT)
			return nil
		}
	case FullDisk:
		r.begin(d, Fault, detail)
		var err error
		d.undo, err = r.Cluster.FillVolumes(node)
		r.Must(err)
	}
}

func (r *run) cutPower(step Step, detail string, nodes ...string) {
	r.begin(&disturbance{Step: step, nodes: nodes, undo: func() (err error) {
		for _, node := range nodes {
			err = errors.Join(err, r.Cluster.StartNode(r.Context(), node))
		}
		return err
	}}, Fault, detail)
	r.Must(r.Cluster.CutPower(r.Context(), nodes...))
}

func (r *run) crashOperators() {
	var pods corev1.PodList
	r.Must(r.Client.List(r.Context(), &pods, client.InNamespace(framework.Namespace)))
	killed := 0
	for _, pod := range pods.Items {
		killed += cluster.SignalContainer(&pod, pod.Spec.Containers[0].Name, unix.SIGKILL)
	}
	r.history.Begin(Fault, string(OperatorCrash), fmt.Sprint(killed, " processes"))()
}

// damage changes a file while its node is off, so that the server has no copy of it in memory. It postpones the step if
// the member has no such file, as during its replacement.
func (r *run) damage(step Step) {
	pattern := r.fragile[step.Choice%len(r.fragile)]
	if r.single != "" && pattern == r.needsChoice {
		pattern = r.fragile[0]
	}

	pvc, files := r.fragileFiles(pattern)
	if len(files) > 0 {
		r.cutPower(step, nodeOf(pvc), nodeOf(pvc))
		_, files = r.fragileFiles(pattern)
	}
	if len(files) == 0 {
		r.postpone(step)
		return
	}
	file := files[step.Choice/len(r.fragile)%len(files)]
	info, err := os.Stat(file)
	r.Must(err)
	offset := info.Size() / 2
	if filepath.Ext(file) == ".mdb" {
		offset = 16 // LMDB has no checksums, and notices only damage to its structure, such as this magic number
	}
	offset += int64(r.damages % 4) // inverting a byte again would repair it
	r.damages++
	r.Must(cluster.DamageFile(file, offset, 1))
	r.history.Printf("inverted byte %d of %s", offset, file)
	r.noteDamage(pvc, file)

	if pattern == r.fragile[0] {
		content, err := os.ReadFile(file)
		r.Must(err)
		r.expectRepair(pvc, file, content[:offset+1])
	}
}

func (r *run) noteDamage(pvc *corev1.PersistentVolumeClaim, file string) {
	r.harm.Files = append(r.harm.Files, harm.File{Member: memberOf(pvc), Path: file})
	r.damagedAt[file] = time.Now()
}

// forgetRepairedHarm keeps an old fault from excusing a later loss. A changed byte also disappears when the server
// drops its block, so a file stays for as long as the operator can take to report that, and until the repair has ended.
func (r *run) forgetRepairedHarm() {
	if !r.isQuiet() {
		return
	}

	isRecent := func(file harm.File) bool { return time.Since(r.damagedAt[file.Path]) < scanInterval }
	r.harm = harm.Record{Files: lists.Filter(r.harm.Files, isRecent)}
}

// memberOf returns the member of a PVC, whose name is VOLUME-MEMBER-0.
func memberOf(pvc *corev1.PersistentVolumeClaim) string {
	_, pod, _ := strings.Cut(pvc.Name, "-")
	return strings.TrimSuffix(pod, "-0")
}

// victim returns the member with ordinal 1, and one of its PVCs. Every fault that destroys data hits that member,
// because a write can be acknowledged with two replicas. Of a Garage node and its replacement, it returns the older.
// The PVC is nil if the member has no Pod or no volume now.
func (r *run) victim(volume string) (member string, oldest *corev1.PersistentVolumeClaim) {
	pods, err := r.servers(r.Context())
	r.Must(err)
	for _, pod := range slices.DeleteFunc(pods, r.isOnLostNode) {
		name := pod.Labels[r.memberLabel]
		if !strings.HasSuffix(name, "-1") {
			continue
		}

		pvc := &corev1.PersistentVolumeClaim{}
		key := client.ObjectKey{Namespace: r.Namespace, Name: volume + "-" + pod.Name}
		r.Must(client.IgnoreNotFound(r.Client.Get(r.Context(), key, pvc)))
		isOldest := oldest == nil || pvc.CreationTimestamp.Before(&oldest.CreationTimestamp)
		if pvc.Spec.VolumeName != "" && pvc.DeletionTimestamp == nil && isOldest {
			member = name
			oldest = pvc
		}
	}
	return member, oldest
}

func nodeOf(pvc *corev1.PersistentVolumeClaim) string {
	return pvc.Annotations["volume.kubernetes.io/selected-node"]
}

// fragileFiles returns the victim's files that match VOLUME/PATTERN, and their PVC.
func (r *run) fragileFiles(fragile string) (*corev1.PersistentVolumeClaim, []string) {
	volume, pattern, _ := strings.Cut(fragile, "/")
	_, pvc := r.victim(volume)
	if pvc == nil {
		return nil, nil
	}

	dir, err := r.Cluster.VolumeDir(nodeOf(pvc), pvc.Spec.VolumeName)
	r.Must(err)
	files, err := filepath.Glob(filepath.Join(dir, pattern))
	r.Must(err)
	return pvc, slices.DeleteFunc(files, func(file string) bool {
		info, err := os.Stat(file)
		return err != nil || info.Size() < 8 || isUnused.MatchString(filepath.Base(file)) ||
			(r.isLasting != nil && !r.isLasting(file))
	})
}

// isUnused matches the files that a server is still writing, or has set aside.
var isUnused = regexp.MustCompile(`\.(tmp|corrupted)`)

// lastingFaultLimit is how long a lasting fault may be postponed after the end of the run. It allows for a drain.
const lastingFaultLimit = 30 * time.Minute

// postpone repeats a step a little later with its next choice, unless the run is over by then. A run must not pass
// without one of its lasting faults.
func (r *run) postpone(step Step) {
	step.At = r.history.Elapsed() + 20*time.Second
	step.Choice = step.Choice + 1

	isOptional := !slices.Contains(LastingFaults, step.Kind) || (step.Kind == BitFlip && len(r.flips) > 0)
	switch {
	case isOptional && step.At > r.endsAt:
		r.history.Printf("skipped %s: it has no target", step.Kind)
	case step.At > r.endsAt+lastingFaultLimit:
		r.Errorf("the %s never had a target", step.Kind)
	default:
		r.steps = append(r.steps, step)
		slices.SortStableFunc(r.steps, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
	}
}

// noticedAfter is when an operator must know of an outage, even if it was about to act when that began.
const noticedAfter = 15 * time.Second

// cutsOffOneOf reports whether the fault has made one of the Pods unreachable for long enough to be noticed. A server
// with a full disk still answers, and a freeze ends with its container.
func (r *run) cutsOffOneOf(d *disturbance, pods []corev1.Pod) bool {
	isCutOff := func(pod corev1.Pod) bool {
		if d.Kind == Freeze {
			return d.frozen != "" && r.containerID(pod) == d.frozen && pod.DeletionTimestamp == nil
		}
		return d.Kind != FullDisk && slices.Contains(d.nodes, pod.Spec.NodeName)
	}
	return slices.ContainsFunc(pods, isCutOff) && time.Since(d.since) > noticedAfter
}

// expectRestarts fails the run if a rollout has just stopped a ready member although another one is cut off.
func (r *run) expectRestarts(resources []resource) {
	pods, err := r.servers(r.Context())
	r.Must(err)
	before := r.lastPods
	r.lastPods = pods
	if !r.isIntact(resources) || !r.isRunning("RollingRestart") {
		return
	}

	outage := lists.FirstOrZero(r.active, func(d *disturbance) bool { return r.cutsOffOneOf(d, pods) })
	if outage == nil && r.awaitsReplacement() {
		outage = &disturbance{Step: Step{Kind: NodeLoss}, nodes: []string{nodeOf(r.lostPVC)}}
	}
	if outage == nil {
		return
	}

	for _, was := range before {
		stays := slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.UID == was.UID && p.DeletionTimestamp == nil })
		stays = stays || r.isLeaving(was.Labels[r.memberLabel]) || r.isOnLostNode(was)
		if framework.PodReady(&was) && !stays && !slices.Contains(outage.nodes, was.Spec.NodeName) {
			r.Errorf("%s was stopped during the %s of %v", was.Name, outage.Kind, outage.nodes)
		}
	}
}
