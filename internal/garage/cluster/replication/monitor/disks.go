package monitor

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/scanner"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// samplePatience is how long the scan for a sample may stay pending, and the pause after one has failed.
const samplePatience = 5 * time.Minute

// peerPatience is how long a new process may wait for its peers before its database is checked without them.
const peerPatience = time.Minute

// A sample has some of the newest block files from before an outage. A rollback loses their references.
type sample struct {
	// pending is true from when the sample is needed until all of it has been found.
	pending, taken bool
	// hashes are those for which no reference has been found yet.
	hashes []string
	// unreferenced is true once the peers have been asked for UnknownBlock too. Until then, a layout change may just
	// have moved its reference.
	unreferenced bool
	// failure is why the sample could not be taken or looked up, or nil.
	failure  error
	failedAt time.Time
	// stopped blocks while the Pod of a failed scan is kept, because too many have failed to start another.
	stopped wait.Wait
	// hasRun is true once the current scan has been seen running. failedScans counts those that then failed or vanished.
	hasRun      bool
	failedScans int
	// pendingSince is zero unless the scan is pending.
	pendingSince time.Time
	// inSidecar is where the current scan runs.
	inSidecar bool
}

func (n *member) isBeingChecked() bool {
	unchecked := n.Database == v1beta1.DatabaseUnconfirmed || n.sample.pending
	checkFailed := n.inDoubt() && n.sample.failure != nil
	return unchecked && !n.sample.unreferenced && !checkFailed
}

func (n *member) lacksRows() bool {
	return n.sample.unreferenced || n.Database == v1beta1.DatabaseIncomplete
}

func (n *member) failedCheck() bool {
	return n.inDoubt() && (n.UnknownBlock != "" || n.sample.failure != nil)
}

// needsSample reports whether the database must be compared with its block files, instead of waiting for the peers to
// refill it. A comparison that has begun continues even if enough peers become trusted meanwhile. Those peers have
// only shown that their databases match their own block files, and may still lack the rows for this node's files.
func (n *member) needsSample(snap observe.Snapshot, canRefill bool, now time.Time) bool {
	process, responds := snap.Processes.Verified(n.node).Get()
	hasWaited := !process.Started.IsZero() && now.Sub(process.Started) > peerPatience
	alone := responds && !process.CanListKeys() && hasWaited
	begun := n.sample.pending || n.UnknownBlock != "" || len(n.UncheckedOutages) > 0 || len(n.node.SamplePods) > 0
	return n.inDoubt() && (!canRefill || alone || begun)
}

// sampleDisks compares the block files with each database that is in doubt, unless intact peers will refill it.
func (m *Memory) sampleDisks(ctx context.Context, env step.Env, snap observe.Snapshot) {
	canRefill := m.canRefill(snap)
	observe.ForEach(len(m.members), func(i int) {
		ctx, cancel := latency.WithTimeout(ctx, readTimeout)
		defer cancel()

		n := m.members[i]
		var running *corev1.Pod
		n.sample.pending = n.needsSample(snap, canRefill, time.Now())
		if n.sample.pending && n.node.Pod != nil {
			running = n.takeSample(ctx, env, snap)
			n.compare(func(hash string) (bool, error) { return m.isReferenced(ctx, env, n, hash) })
		}

		_ = env.DeletePodsExcept(ctx, n.node.SamplePods, running) // the next reconcile tries again
	})
}

// recordOutage keeps an outage in the status until it is checked, because the sample for a later one may have only
// files from after a rollback. If the list is full, the outage replaces the latest.
func (n *member) recordOutage(outage string) {
	const maxOutages = 8
	if !slices.Contains(n.UncheckedOutages, outage) {
		kept := min(len(n.UncheckedOutages), maxOutages-1)
		n.UncheckedOutages = slices.Concat(n.UncheckedOutages[:kept], []string{outage})
	}
}

// takeSample starts the scan that lists block files, or records its result. It returns the Pod of an unfinished
// scan, which must not be deleted, or nil.
func (n *member) takeSample(ctx context.Context, env step.Env, snap observe.Snapshot) *corev1.Pod {
	s := &n.sample
	inSidecar := scanner.UsesSidecar(snap.Cluster, n.node)
	if !s.taken && s.inSidecar != inSidecar { // the earlier failures say nothing about the other place
		*s = sample{pending: s.pending, unreferenced: s.unreferenced, inSidecar: inSidecar}
	}

	outage, running := render.LastOutage(n.node.Pod)
	if !running || s.taken || time.Since(s.failedAt) < samplePatience {
		return nil
	}

	n.recordOutage(outage)
	user := snap.Rendered[n.node.Name()].PodMetadata
	scan := render.BlockSample(n.node.GarageNode, n.node.Pod, user, env.OperatorImage, n.UncheckedOutages[0])
	scan.Routine = !isOperationWaiting(snap)
	var keep *corev1.Pod
	if !inSidecar {
		keep = scan.Pod
	}

	state := scanner.State(ctx, env, snap.Cluster, n.node, scan)
	if state.Phase == diskscan.NotStarted && s.hasRun {
		state = diskscan.State{Phase: diskscan.Failed, Problem: scanner.Vanished}
	}

	if state.Phase != diskscan.Pending {
		s.stopped = wait.Wait{}
	}

	mayRepeat := !s.failedAt.IsZero() && !s.hasRun
	s.failedAt = time.Time{}
	if state.Phase == diskscan.NotStarted || (state.Phase == diskscan.Failed && mayRepeat) {
		if err := scanner.Start(ctx, env, snap.Cluster, n.node, scan); err != nil {
			s.failure = err
		}
		return keep
	}

	s.record(state, time.Now())
	if !s.failedAt.IsZero() {
		s.stopped = scanner.CheckRetry(env, snap.Cluster, n.node, scan, s.failure.Error())
	}
	if s.stopped.Blocks() {
		s.failedAt = time.Time{} // there is no pause, after which the scan would be repeated
	}
	if s.taken || !s.failedAt.IsZero() {
		return nil
	}
	return keep
}

// isOperationWaiting reports whether a drain, recovery or migration is requested. Those need confirmed databases.
func isOperationWaiting(snap observe.Snapshot) bool {
	cluster := snap.Cluster
	leaves := cluster.IsRetiring() || slices.ContainsFunc(snap.Nodes, func(node observe.Node) bool {
		isRequested := node.DrainRequested() || node.CycleRequested() || observe.IsSurplus(cluster, node.GarageNode)
		return isRequested && node.GarageNode.Status.DrainProof.NodeID == ""
	})
	migrates := cluster.Status.FactorMigration.Running() || render.Factor(cluster) != render.DesiredFactor(cluster)
	isRestoring := snap.PendingLostNode() != "" || slices.ContainsFunc(snap.Nodes, observe.Node.Recovering)
	return leaves || migrates || isRestoring
}

// record updates the sample from the state of a scan that has been requested.
func (s *sample) record(state diskscan.State, now time.Time) {
	if state.Phase == diskscan.Running {
		s.hasRun = true
	}
	if state.Phase == diskscan.Failed && s.hasRun {
		s.hasRun = false
		s.failedScans++
	}

	pendingSince := cmp.Or(s.pendingSince, now)
	s.pendingSince = time.Time{}
	switch {
	case state.Phase == diskscan.Succeeded:
		s.taken = true
		s.hashes = diskscan.ParseSample(state.Output)
		s.failure = nil
	case state.Phase == diskscan.Running && state.Problem != "":
		s.failure = errors.New(state.Problem)
	case state.Phase == diskscan.Running: // it fails by itself if it stops advancing
		if s.failedScans <= scanner.ToleratedFailures {
			s.failure = nil
		}
	case state.Phase == diskscan.Pending && now.Sub(pendingSince) <= samplePatience:
		s.pendingSince = pendingSince
	default:
		s.failedAt = now
		s.failure = errors.New(cmp.Or(state.Problem, "the scan did not run"))
	}
}

// compare looks up the sample or, until that is taken, the block that the status has recorded.
func (n *member) compare(isReferenced func(hash string) (bool, error)) {
	if n.silent != "" {
		return
	}

	switch {
	case n.sample.taken:
		n.lookUpSample(isReferenced)
	case n.UnknownBlock != "":
		if found, err := isReferenced(n.UnknownBlock); err == nil {
			n.recordLookup(n.UnknownBlock, found)
		}
	}
}

func (n *member) recordLookup(hash string, found bool) {
	if found {
		n.UnknownBlock = ""
		n.sample.unreferenced = false
		return
	}
	n.UnknownBlock = hash
	n.sample.unreferenced = n.sample.unreferenced || !n.isCatchingUp()
}

// lookUpSample ends the doubt once every sampled block has a reference. A block without one stays in the status,
// because later writes would hide it from the sample of the next process.
func (n *member) lookUpSample(isReferenced func(hash string) (bool, error)) {
	n.sample.failure = nil
	var hashes []string
	if n.UnknownBlock != "" {
		hashes = append(hashes, n.UnknownBlock)
	}
	hashes = append(hashes, n.sample.hashes...)
	for i, hash := range hashes {
		found, err := isReferenced(hash)
		if err != nil {
			if i == 0 { // after a successful lookup, an error may only mean that readTimeout has passed
				n.sample.failure = err
			}
			return
		}

		n.recordLookup(hash, found)
		if !found {
			return
		}

		n.sample.hashes = slices.DeleteFunc(n.sample.hashes, func(other string) bool { return other == hash })
	}

	if len(n.UncheckedOutages) > 1 {
		n.UncheckedOutages = n.UncheckedOutages[1:]
		n.sample = sample{pending: true}
		return
	}

	n.UncheckedOutages = nil
	n.sample.pending = false
	if n.Database == v1beta1.DatabaseUnconfirmed {
		n.Database = databaseTrusted
	}
}

// isReferenced reports whether the member's database refers to the block. Once the member has caught up, its peers
// count too, because a layout change moves references before blocks. Without a reference, it returns the first error.
func (m *Memory) isReferenced(ctx context.Context, env step.Env, n *member, hash string) (bool, error) {
	holders := []*member{n}
	if !n.isCatchingUp() {
		peers := slices.DeleteFunc(slices.Clone(m.members), func(other *member) bool { return other == n })
		holders = append(holders, peers...)
	}

	var failed error
	for _, holder := range holders {
		found := false
		api, err := env.Admin.Client(ctx, holder.node)
		if err == nil {
			found, err = api.HasBlockReference(ctx, hash)
		}
		if found {
			return true, nil
		}
		if failed == nil {
			failed = err
		}
	}

	return false, failed
}
