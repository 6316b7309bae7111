// Package status turns the results of a reconcile into a NatsCluster's status, the next poll, or a preview. It does no
// I/O. Messages contain no elapsed times, so an unchanged state causes no status write.
package status

import (
	"cmp"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/reach"
	"github.com/holdfast-dev/holdfast/internal/kit/recreate"
	kitstatus "github.com/holdfast-dev/holdfast/internal/kit/status"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/accounts"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/credentials/leafrevocation"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/disk"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/isolation"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/links"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/member/zones"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/credentialrestart"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/deletion"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/recovery"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/removal"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/repair"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/operation/rollout"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/reload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/damage"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/replication/verify"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/workload/storage"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// Report collects the results of one reconcile.
type Report struct {
	// Cluster is the NatsCluster with its previous status.
	Cluster *v1beta1.NatsCluster
	// Blocker explains why no objects may be written.
	Blocker wait.Wait
	// Failure describes a failed write, if any.
	Failure wait.Wait
	// Unfinished is true if an action is still to be tried, so that the previous failure still applies.
	Unfinished bool
	// Deletion explains why deletion is blocked, if it is.
	Deletion deletion.Plan
	// Waiting lists the certificates that are not ready.
	Waiting []wait.Wait
	// Rotations lists the CA changes in progress.
	Rotations []wait.Wait
	// Rendered holds the desired objects, or nil if they were not rendered.
	Rendered *render.Output
	// Servers holds the Kubernetes objects of each server.
	Servers fact.Fact[observe.Servers]
	// Stranded and JournalledDisks are those of observe.Snapshot.
	Stranded        fact.Fact[settled.Stranded]
	JournalledDisks map[string]v1beta1.DiskStatus
	// Disks has the new verdict on each server's disk.
	Disks map[string]disk.Verdict
	// Login is the result of observe.Snapshot.CheckCredentials.
	Login wait.Wait
	// DeadNodes is the result of observe.Servers.CheckNodesAlive.
	DeadNodes []wait.Wait
	// Zones has the zone of each server.
	Zones zones.Result
	// Isolation has the other policies that select the servers. nil preserves the AccessRestricted condition.
	Isolation *isolation.Result
	// Credentials lists the servers that need a restart for a login or certificate while the steps are blocked.
	Credentials credentialrestart.Plan
	// Started lists the servers that had been scaled to zero.
	Started []string
	// Workload lists the servers to create.
	Workload workload.Plan
	// Expansion lists the PVCs that have yet to grow.
	Expansion storage.Expansion
	// Settled is the cluster's Raft health.
	Settled settled.Verdict
	// Damage lists the damaged replicas, and Repair is the result of the repair step. nil preserves status.repair.
	Damage damage.Result
	Repair *repair.Result
	// Verification is the state of the scans. nil preserves status.verification.
	Verification *verify.Result
	// Reload lists the update that each server needs.
	Reload reload.Plan
	// Accounts is the state of spec.staticAuth.
	Accounts accounts.Result
	// Rollout is the rollout plan. It is nil if the reconcile stopped earlier, which preserves status.rollout.
	Rollout *rollout.Plan
	// Removal is the plan for a scale-down or replacement. nil preserves status.removals.
	Removal *removal.Plan
	// Recovery describes the lost and the damaged servers. nil preserves status.automaticRecovery.
	Recovery *recovery.Plan
	// Restarts maps each server with a pending restart to the reason. RestartReason is that of the next one, or "".
	Restarts map[string]string
	// Unschedulable has the pending restarts whose new Pod could not be scheduled.
	Unschedulable map[string]wait.Wait
	RestartReason string
	// BudgetStale is true if the PodDisruptionBudget must be written again.
	BudgetStale bool
	// ToleratesLag is that of evictions.Budget.
	ToleratesLag bool
	// Links holds the gateway and leaf node connections, and Resolved the remotes that should be connected.
	Links    links.Observation
	Resolved links.Resolved
	// Network describes the objects that admit fewer peers although the spec is not applied.
	Network reach.Changes
	// CAReload has the servers that reload only to apply a first or a removed client CA.
	CAReload reload.Plan
	// Withdrawal describes the leaf remotes that have no grant or were removed.
	Withdrawal leafrevocation.Result
	// PodMonitor is the MonitoringReady condition, or nil.
	PodMonitor *metav1.Condition
	// Inventory lists the optional objects. nil preserves status.inventory.
	Inventory *[]string
	// Recreations has the deletions that the steps have counted.
	Recreations *recreate.Ledger
}

// The size limits of status fields, in bytes.
const (
	maxMessageLength  = 1024
	maxVersionLength  = 64
	maxRevisionLength = 63
)

// Build returns the new status. now is used for transition times and for how long a gate has been closed.
func Build(r Report, now time.Time) v1beta1.NatsClusterStatus {
	next := *r.Cluster.Status.DeepCopy()
	next.ObservedGeneration = r.Cluster.Generation

	servers, known := r.Servers.Get()
	if known {
		next.Servers = serverEntries(r, servers, now)
		next.Replicas = new(int32(len(servers.Existing())))
		next.ReadyReplicas = new(int32(countReady(next.Servers)))
		next.Version = commonVersion(r, next)
		next.LeftoverPVCs = leftoverPVCs(r.Cluster, servers)
	}
	next.NeverReady, next.RetainedData = neverReady(r)

	if r.Removal != nil {
		next.SpareZone = spareZone(r)
		next.Removals = r.Removal.Journal
		next.SpareServer = r.Removal.Spare
		next.RemovalScans = r.Removal.Scans
	}
	if r.Recovery != nil {
		next.AutomaticRecovery = r.Recovery.Status
	}
	r.Damage = r.Damage.WithLoss(r.snapshot())
	r.Damage.Loss = withLostDisks(r, next, now)
	fillReplicaStatus(r, &next)
	if r.Rollout != nil {
		next.Rollout = r.Rollout.Journal
	}

	if r.Rendered != nil && !r.Blocker.Blocks() {
		next.Endpoints = r.Rendered.Endpoints
		if len(r.Waiting) == 0 { // the revision depends on the certificates
			next.Config = configStatus(r)
		}
	}
	next.JetStream = jetstreamStatus(r)

	next.Waits = publish(r, next, now)
	next.Recreations = r.Recreations.Records(next.Waits)
	progress := progressing(r, next.Waits, now)
	next.NoQuorumSince = noQuorumSince(r, next, now)

	available := ready(r, next)
	available = withQuorum(available, r, next, now)
	available = withZones(available, r)
	wanted := append([]metav1.Condition{available, settledCondition(r), progress},
		kstatusConditions(progress, next.Waits)...)
	wanted = append(wanted, fillOptionalStatus(r, &next)...)
	wanted = append(wanted, fillZoneStatus(r, &next)...)
	wanted = slices.Concat(wanted, agreement(r), colocation(r, servers), notices(r, next.Waits), suspension(r))

	previous := meta.FindStatusCondition(next.Conditions, v1beta1.ConditionStoragePressure)
	pressure := storage.Pressure(servers, r.Settled, previous)
	if pressure == nil {
		pressure = storage.ConsumerPressure(r.Cluster, r.Settled, previous)
	}
	if pressure != nil {
		wanted = append(wanted, *pressure)
	}
	if w := r.Deletion.Wait; w.Blocks() { // with the remedies from the start, since the deletion may be a mistake
		wanted = append(wanted, condition(v1beta1.ConditionDeleting, metav1.ConditionTrue, w.Gate.Reason, wait.Describe(w)))
	}
	next.Conditions = kitstatus.Set(r.Cluster.Status.Conditions, r.Cluster.Generation, now, wanted...)
	return next
}

// neverReady returns status.neverReady and status.retainedData.
func neverReady(r Report) (never, retained *bool) {
	if !r.snapshot().NeverReady() {
		return nil, nil
	}
	return new(true), trueOrNil(hasRetainedData(r))
}

// hasRetainedData reports whether a server has a PVC that this NatsCluster did not create.
func hasRetainedData(r Report) bool {
	return slices.ContainsFunc(r.snapshot().Known(), func(s observe.Server) bool {
		return s.Retained(r.Cluster.CreationTimestamp.Time) || s.OtherPVC != nil
	})
}

func leftoverPVCs(cluster *v1beta1.NatsCluster, servers observe.Servers) (names []string) {
	for _, server := range servers {
		if server.Leftover(cluster.Name) && server.Pod == nil {
			names = append(names, server.PVC.Name)
		}
	}
	return names
}

func (r Report) snapshot() observe.Snapshot {
	return observe.Snapshot{
		Cluster: r.Cluster, Servers: r.Servers, Settled: r.Settled, Stranded: r.Stranded, Disks: r.JournalledDisks,
	}
}

// serversKnown reports whether the servers' objects could be read.
func (r Report) serversKnown() bool {
	_, known := r.Servers.Get()
	return known
}

// missingRoutes describes the routes that the servers lack, without exempting any server.
func (r Report) missingRoutes() []string { return r.Settled.MissingRoutes("") }

// wasSeenRunning reports whether the server has ever reported a version.
func wasSeenRunning(entry v1beta1.ServerStatus) bool { return entry.Version != "" }

// whyUnready returns what Kubernetes and the server report about a server that is not ready, or "".
func whyUnready(r Report, server observe.Server) string {
	why := server.WhyUnavailable()
	health := r.Settled.Servers[server.Name].Health
	isStopping := server.Pod != nil && server.Pod.DeletionTimestamp != nil // it then fails its own health check
	switch {
	case r.deadNodeOf(server).Blocks():
		return r.deadNodeOf(server).Cause
	case health.WriteFailed:
		return server.Name + " cannot write: " + health.Problem
	case why != "" && health.Problem != "" && !isStopping:
		return why + "; the server reports: " + health.Problem
	}
	return why
}

// serverEntries returns an entry for each existing or planned server. An unresponsive server keeps its last reported
// values, so an empty version means that it was never seen running.
func serverEntries(r Report, servers observe.Servers, now time.Time) []v1beta1.ServerStatus {
	names := servers.Existing().Names()
	for _, server := range plannedNames(r) {
		if !slices.Contains(names, server) {
			names = append(names, server)
		}
	}

	entries := make([]v1beta1.ServerStatus, 0, len(names))
	for _, name := range names {
		server := servers.Get(name)
		entry := serverEntry(r, name, server)
		entry = withDisk(r, entry, now)
		entries = append(entries, withInventory(r, server, entry))
	}
	return entries
}

func serverEntry(r Report, name string, server observe.Server) v1beta1.ServerStatus {
	entry := observe.LastSeen(r.Cluster, name)
	entry.Name = name
	entry.Zone = cmp.Or(r.Zones.Of[name], entry.Zone)
	if r.Zones.Of == nil {
		entry.Zone = ""
	}
	entry.Message = msgfmt.Truncate(whyUnready(r, server), maxMessageLength)
	entry.Ready = new(entry.Message == "")
	entry.Joining = trueOrNil(isJoining(r, entry))
	entry.Unsettled = trueOrNil(r.Settled.Concerns(name))
	entry.Storage = storage.Usage(server, r.Settled, entry.Storage)

	reported, answers := r.Settled.Servers[name]
	if !answers {
		return entry
	}
	entry.Version = msgfmt.Truncate(reported.Version, maxVersionLength)
	entry.ConfigRevision = msgfmt.Truncate(reported.ConfigRevision, maxRevisionLength)
	entry.VolumeUID = cmp.Or(r.snapshot().VolumeUID(server), entry.VolumeUID)
	return entry
}

// isJoining reports whether the server has yet to become ready and current. entry has the previous version.
func isJoining(r Report, entry v1beta1.ServerStatus) bool {
	isNew := !wasSeenRunning(entry) || entry.Joining != nil
	return isNew && !hasJoined(r, entry)
}

// hasJoined reports whether the server is ready and current.
func hasJoined(r Report, entry v1beta1.ServerStatus) bool {
	_, answers := r.Settled.Servers[entry.Name]
	lags := slices.ContainsFunc(r.Settled.Groups, func(g settled.Unsettled) bool {
		return slices.Contains(g.Servers, entry.Name)
	})
	outside := slices.Contains(slices.Concat(r.Settled.Down, r.Settled.OutsideMeta), entry.Name)
	return *entry.Ready && answers && !lags && !outside
}

func trueOrNil(value bool) *bool {
	if !value {
		return nil
	}
	return &value
}

// plannedNames returns the desired server names, even if rendering failed.
func plannedNames(r Report) []string {
	return render.ServerNames(r.Cluster)
}

func countReady(entries []v1beta1.ServerStatus) int {
	return lists.Count(entries, func(entry v1beta1.ServerStatus) bool { return *entry.Ready })
}

// commonVersion returns the version that all planned servers report, or the previous value while they differ.
func commonVersion(r Report, next v1beta1.NatsClusterStatus) string {
	common := ""
	for _, entry := range next.Servers {
		if !slices.Contains(plannedNames(r), entry.Name) {
			continue
		}
		differs := common != "" && entry.Version != common
		if !wasSeenRunning(entry) || differs {
			return r.Cluster.Status.Version
		}
		common = entry.Version
	}
	return common
}

// configStatus keeps the reason of the last restart after it is done.
func configStatus(r Report) v1beta1.ConfigStatus {
	return v1beta1.ConfigStatus{
		Revision:      r.Rendered.Revision,
		AppliedBy:     appliedBy(r),
		RestartReason: cmp.Or(msgfmt.Truncate(r.RestartReason, maxMessageLength), r.Cluster.Status.Config.RestartReason),
	}
}

// appliedBy returns Reload if any server received the revision by reload, and Restart otherwise.
func appliedBy(r Report) v1beta1.ApplyMethod {
	servers, _ := r.Servers.Get()
	for _, server := range servers.Existing() {
		if reload.Requested(server, r.Rendered.Revision) {
			return v1beta1.ApplyReload
		}
	}
	return v1beta1.ApplyRestart
}

func jetstreamStatus(r Report) *v1beta1.JetStreamStatus {
	if r.Cluster.Spec.JetStream == nil {
		return nil
	}

	next := &v1beta1.JetStreamStatus{MetaLeader: r.Settled.MetaLeader}
	if r.Rendered != nil && !r.Blocker.Blocks() {
		next.Limits = r.Rendered.Limits
		next.GrownVolumes = r.Rendered.GrownVolumes
	} else if old := r.Cluster.Status.JetStream; old != nil {
		next.Limits = old.Limits
		next.GrownVolumes = old.GrownVolumes
	}
	next.Streams, next.StreamCount = summarizeStreams(r)
	if next.MetaLeader == "" && next.Limits == (v1beta1.JetStreamEffectiveLimits{}) && next.StreamCount == 0 {
		return nil
	}
	return next
}

func condition(kind string, value metav1.ConditionStatus, reason, message string) metav1.Condition {
	return metav1.Condition{Type: kind, Status: value, Reason: reason, Message: message}
}

// fastPollWindow limits how long a closed gate is polled rapidly, because each poll reads every stream's state.
const fastPollWindow = 10 * time.Minute

// NextPoll returns the delay until the next reconcile, once the status is written. resync applies to a healthy cluster.
func NextPoll(r Report, resync time.Duration, now time.Time) time.Duration {
	poll := r.operationsPoll(resync, now)
	if r.Verification != nil && r.Verification.Poll > 0 {
		poll = min(poll, r.Verification.Poll)
	}
	if !r.isUrgent() {
		poll = r.paced(poll)
	}
	if r.Recovery != nil && r.Recovery.Poll > 0 {
		poll = min(poll, r.Recovery.Poll)
	}
	return poll
}

func (r Report) operationsPoll(resync time.Duration, now time.Time) time.Duration {
	disconnected := len(r.missingRoutes()) > 0 || linksDown(r.Cluster)
	switch {
	case r.busy(now):
		return step.WhenBusy
	case r.Cluster.Status.Repair != nil && now.Sub(r.Cluster.Status.Repair.Since.Time) < fastPollWindow:
		return step.WhenBusy
	case r.Damage.Unconfirmed || r.Damage.Unmeasured || slices.ContainsFunc(r.Cluster.Status.Servers, isRefilling):
		return step.WhenUnsettled
	case r.suspectsInterestStream(): // an election can make the shorter replica a leader
		return step.WhenUnsettled
	case r.Removal != nil || len(r.Cluster.Status.Waits) > 0 || disconnected:
		return wait.Poll(r.Cluster.Status.Waits, now, step.WhenUnsettled)
	}
	return cmp.Or(resync, step.WhenSettled)
}

// revokes reports whether a server may still grant access that was removed.
func (r Report) revokes() bool {
	return r.Withdrawal.Open.Blocks() || len(r.Accounts.Pending) > 0 || r.Accounts.Grace.Blocks() ||
		len(r.CAReload.Changes) > 0
}

// busy reports whether an operation is expected to advance within seconds.
func (r Report) busy(now time.Time) bool {
	recent := func(since metav1.Time) bool { return now.Sub(since.Time) < fastPollWindow }
	switch {
	case r.revokes():
		return true
	case r.Removal != nil:
		active := observe.ActiveRemoval(r.Removal.Journal)
		advancing := active != nil && active.Phase != v1beta1.RemovalRejoining && recent(active.Since)
		isNew := func(scan v1beta1.RemovalScan) bool { return now.Sub(scan.Since.Time) < step.WhenUnsettled }
		return !r.Removal.Wait.Blocks() || advancing || slices.ContainsFunc(r.Removal.Scans.Servers, isNew)
	case len(r.Workload.Create) > 0 || len(r.Reload.Pending()) > 0 || r.BudgetStale:
		return true
	case isRolling(r) && !r.Rollout.Paused:
		gate := r.Rollout.Journal.Gate
		return gate == nil || recent(gate.Since)
	}
	return false
}
