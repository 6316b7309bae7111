// Package falsealarm judges what Holdfast reports about a NatsCluster or GarageCluster that has had no fault.
//
// Nothing excuses a report of damage, a repair, Stalled, or an unverified result outside the documented limits. A
// suspicion is correct only if the server was down while a client made that stream keep more.
//
// A running operation or a correct suspicion excuses a status other than Healthy, a closed disruption budget, and a
// refusal from check-node. Data with one replica also excuses that refusal. Otherwise the status and check-node may
// object briefly, in one of a hundred checks.
package falsealarm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A Kind is a way in which Holdfast can raise an alarm.
type Kind string

// The kinds of alarm.
const (
	Damage       Kind = "damage"
	Suspicion    Kind = "suspicion"
	Stalled      Kind = "stalled"
	Unverified   Kind = "unverified"
	ClosedBudget Kind = "closed budget"
	Unhealthy    Kind = "unhealthy"
	UnsafeNode   Kind = "unsafe node"
)

// An Alarm is a report that nothing explains.
type Alarm struct {
	Kind   Kind
	Detail string
}

func (a Alarm) String() string { return string(a.Kind) + ": " + a.Detail }

// patience is how long the status and check-node may object without a break, however rarely they do. A stream that has
// gained a replica can need some time to copy it.
const patience = 20 * time.Second

// acceptanceTime is how long a correct suspicion, and the verification result that repeats it, may last.
const acceptanceTime = 10 * time.Minute

// SamplesPerObjection is the number of checks in which the status or check-node may object once.
const SamplesPerObjection = 100

// A Judge watches one cluster, which must be the only one in its namespace.
type Judge struct {
	Client client.Client
	// Cluster has the type, namespace and name of the cluster.
	Cluster client.Object
	// Plugin runs kubectl-holdfast, and returns its standard output whatever the exit code.
	Plugin func(ctx context.Context, args ...string) []byte
	// Single, if set, matches the names of the streams and consumers that may have one replica.
	Single *regexp.Regexp
	// Logf receives the objections that have not outlasted the patience.
	Logf func(format string, args ...any)
	// LoadLog, if set, returns the log of the NATS load generator. Without it, no suspicion is correct.
	LoadLog func(ctx context.Context) (string, error)
	// CountsEpisodes makes consecutive objections count once. It is for checks that follow each other so closely that
	// one brief state spans several.
	CountsEpisodes bool

	// Samples counts the checks without an operation, and Objections those in which the status or check-node objected.
	Samples, Objections int
	// Correct has the correct suspicions of the last check. The caller must end them, or they become alarms.
	Correct []natscluster.DamagedStream

	late lateServers
	// excusedSince is when the present series of checks with a correct report began, or zero.
	excusedSince time.Time
	// reported has the alarms that Check has returned, without their numbers, which change as clients write.
	reported map[string]bool
	// since has the time from which a kind of objection has lasted.
	since map[Kind]time.Time
	// generations has that of each budget, unless an operation ran during the last check.
	generations map[string]int64
	// hasObjected is true if the last check without an operation had an objection.
	hasObjected bool
	// turn selects the Node to check.
	turn int
}

// Check returns the alarms that no earlier call has returned. Call it every few seconds. isOperating is true from the
// request for a rollout, scaling or replacement until its end.
func (j *Judge) Check(ctx context.Context, isOperating bool) ([]Alarm, error) {
	if j.reported == nil {
		j.reported = map[string]bool{}
		j.since = map[Kind]time.Time{}
	}

	status, err := j.readStatus(ctx)
	if err != nil {
		return nil, err
	}
	if j.LoadLog != nil {
		if err := j.noteLateServers(ctx, status.SuspectedStreams); err != nil {
			return nil, err
		}
	}

	alarms, isExcused := j.judgeStatus(status, isOperating)
	if isOperating || isExcused {
		clear(j.since)
		j.generations = nil
	} else {
		more, err := j.checkIdle(ctx)
		if err != nil {
			return nil, err
		}
		alarms = append(alarms, more...)
	}

	var fresh []Alarm
	for _, alarm := range alarms {
		key := count.ReplaceAllString(alarm.String(), "")
		if !j.reported[key] {
			fresh = append(fresh, alarm)
		}
		j.reported[key] = true
	}
	return fresh, nil
}

// judgeStatus returns the alarms in the status, and whether it has a correct report that may still last. An operation
// can delay the end of a report, and cause the next one.
func (j *Judge) judgeStatus(status clusterStatus, isOperating bool) (alarms []Alarm, isExcused bool) {
	alarms = status.alarms(&j.late)
	all := status.alarms(&lateServers{})
	if len(all) == len(alarms) {
		j.excusedSince = time.Time{}
		return alarms, false
	}

	if j.excusedSince.IsZero() || isOperating {
		j.excusedSince = time.Now()
	}
	if time.Since(j.excusedSince) > acceptanceTime {
		return all, false
	}
	return alarms, true
}

// CheckRate returns an error if the status or check-node has objected too often, or if there were too few checks to
// tell. Call it at the end of a run.
func (j *Judge) CheckRate() error {
	switch {
	case j.Samples < SamplesPerObjection:
		return fmt.Errorf("%d checks are too few to measure a rate of 1 in %d", j.Samples, SamplesPerObjection)
	case j.Objections*SamplesPerObjection > j.Samples:
		return fmt.Errorf("the status or check-node objected in %d of %d checks, want at most 1 in %d",
			j.Objections, j.Samples, SamplesPerObjection)
	}
	return nil
}

var count = regexp.MustCompile(`\d+ messages|\(sequences [^)]*\)`)

// clusterStatus has the fields of both cluster kinds that can raise an alarm.
type clusterStatus struct {
	Conditions       []metav1.Condition          `json:"conditions"`
	Verification     common.VerificationStatus   `json:"verification"`
	DamagedStreams   []natscluster.DamagedStream `json:"damagedStreams"`
	SuspectedStreams []natscluster.DamagedStream `json:"suspectedStreams"`
	Repair           *natscluster.RepairStatus   `json:"repair"`
}

func (j *Judge) readStatus(ctx context.Context) (clusterStatus, error) {
	cluster, _ := j.Cluster.DeepCopyObject().(client.Object)
	if err := j.Client.Get(ctx, client.ObjectKeyFromObject(cluster), cluster); err != nil {
		return clusterStatus{}, err
	}
	text, err := json.Marshal(cluster)
	if err != nil {
		return clusterStatus{}, err
	}

	var decoded struct {
		Status clusterStatus `json:"status"`
	}
	err = json.Unmarshal(text, &decoded)
	return decoded.Status, err
}

// alarms returns those that nothing excuses.
func (s clusterStatus) alarms(late *lateServers) (found []Alarm) {
	for _, stream := range s.DamagedStreams {
		found = append(found, Alarm{Damage, stream.Reason + ": " + stream.Message})
	}
	for _, stream := range s.SuspectedStreams {
		if !late.isExplained(stream) {
			found = append(found, Alarm{Suspicion, stream.Reason + ": " + stream.Message})
		}
	}
	if s.Repair != nil {
		found = append(found, Alarm{Damage, s.Repair.Server + " is being repaired"})
	}

	agree := meta.FindStatusCondition(s.Conditions, natscluster.ConditionReplicasAgree)
	if agree != nil && agree.Status == metav1.ConditionFalse && len(found) == 0 {
		found = append(found, Alarm{Damage, agree.Reason + ": " + agree.Message})
	}
	if stalled := meta.FindStatusCondition(s.Conditions, common.ConditionStalled); stalled != nil {
		found = append(found, Alarm{Stalled, stalled.Reason + ": " + stalled.Message})
	}

	for _, member := range s.Verification.Members {
		switch {
		case member.Result == common.Damaged:
			found = append(found, Alarm{Damage, member.Name + ": " + member.Message})
		case member.Result == common.Differs && !late.explainsResult(member.Name, member.Message):
			found = append(found, Alarm{Suspicion, member.Name + ": " + member.Message})
		case member.Result == common.Unverified && !isDocumentedLimit(member.Message):
			found = append(found, Alarm{Unverified, member.Name + ": " + member.Message})
		}
	}
	return found
}

// noIndex is the one documented limit of a verification that ordinary use reaches, as in a busy work queue.
const noIndex = "it has no index that explains the gaps between its files"

var unverifiedStream = regexp.MustCompile(`stream \S+: ([^;]*)`)

// isDocumentedLimit reports whether noIndex is the only reason in a message, whose end may be cut off.
func isDocumentedLimit(message string) bool {
	reasons := unverifiedStream.FindAllStringSubmatch(message, -1)
	isNoIndex := func(match []string) bool { return strings.HasPrefix(noIndex, match[1]) }
	return len(reasons) > 0 && lists.All(reasons, isNoIndex)
}

// checkIdle returns the alarms that an operation would excuse.
func (j *Judge) checkIdle(ctx context.Context) ([]Alarm, error) {
	alarms, budgetErr := j.checkBudgets(ctx)
	unhealthy, healthErr := j.checkHealth(ctx)
	refusal, nodeErr := j.checkNode(ctx)
	if err := errors.Join(budgetErr, healthErr, nodeErr); err != nil {
		return nil, err
	}

	j.addSample(unhealthy != "" || refusal != "")
	for _, objection := range []Alarm{
		{Kind: Unhealthy, Detail: unhealthy},
		{Kind: UnsafeNode, Detail: refusal},
	} {
		if j.hasLasted(objection) {
			alarms = append(alarms, objection)
		}
	}
	return alarms, nil
}

func (j *Judge) addSample(objects bool) {
	j.Samples++
	isCounted := j.CountsEpisodes && j.hasObjected
	if objects && !isCounted {
		j.Objections++
	}
	j.hasObjected = objects
}

// hasLasted reports whether objections of this kind have outlasted the patience. An empty detail ends them.
func (j *Judge) hasLasted(objection Alarm) bool {
	if objection.Detail == "" {
		delete(j.since, objection.Kind)
		return false
	}

	since, isOpen := j.since[objection.Kind]
	if isOpen && time.Since(since) > patience {
		delete(j.since, objection.Kind)
		return true
	}
	if !isOpen {
		j.since[objection.Kind] = time.Now()
	}
	j.Logf("tolerated: %s", objection)
	return false
}

// checkBudgets also finds a budget that has closed and opened again since the last check, from its generation.
func (j *Judge) checkBudgets(ctx context.Context) (alarms []Alarm, err error) {
	var budgets policyv1.PodDisruptionBudgetList
	if err := j.Client.List(ctx, &budgets, client.InNamespace(j.Cluster.GetNamespace())); err != nil {
		return nil, err
	}
	if len(budgets.Items) == 0 {
		return nil, errors.New("the cluster has no PodDisruptionBudget")
	}

	servers, err := j.nodes(ctx)
	if err != nil {
		return nil, err
	}

	generations := map[string]int64{}
	for _, budget := range budgets.Items {
		generations[budget.Name] = budget.Generation
		before, isKnown := j.generations[budget.Name]
		switch {
		case isClosed(budget.Spec, len(servers)):
			detail := fmt.Sprintf("%s allows no eviction in generation %d", budget.Name, budget.Generation)
			alarms = append(alarms, Alarm{ClosedBudget, detail})
		case isKnown && budget.Generation > before+1:
			detail := fmt.Sprintf("%s was closed briefly before generation %d", budget.Name, budget.Generation)
			alarms = append(alarms, Alarm{ClosedBudget, detail})
		}
	}
	j.generations = generations
	return alarms, nil
}

// isClosed reports whether a budget allows no eviction. Garage's requires a minimum, and that of NATS a maximum.
func isClosed(spec policyv1.PodDisruptionBudgetSpec, servers int) bool {
	if spec.MinAvailable != nil {
		return spec.MinAvailable.IntValue() >= servers
	}
	return spec.MaxUnavailable != nil && spec.MaxUnavailable.String() == "0"
}

// checkHealth returns what the status command objects to, or "".
func (j *Judge) checkHealth(ctx context.Context) (string, error) {
	var report struct {
		Clusters []struct {
			Health  string `json:"health"`
			Summary string `json:"summary"`
		} `json:"clusters"`
	}
	if err := j.query(ctx, &report, "status", j.Cluster.GetName()); err != nil {
		return "", err
	}
	if len(report.Clusters) != 1 {
		return "", fmt.Errorf("the status has %d clusters", len(report.Clusters))
	}

	if cluster := report.Clusters[0]; cluster.Health != "Healthy" {
		return cluster.Health + ": " + cluster.Summary, nil
	}
	return "", nil
}

// A finding is part of the answer of check-node.
type finding struct {
	Verdict  string   `json:"verdict"`
	Message  string   `json:"message"`
	Affected []string `json:"affected"`
}

// checkNode returns what check-node objects to, or "". It takes the members' Nodes in turn, but stays at a refused one.
func (j *Judge) checkNode(ctx context.Context) (string, error) {
	nodes, err := j.nodes(ctx)
	if err != nil {
		return "", err
	}
	node := nodes[j.turn%len(nodes)]

	var result struct {
		Clusters []struct {
			Namespace string    `json:"namespace"`
			Findings  []finding `json:"findings"`
		} `json:"clusters"`
	}
	if err := j.query(ctx, &result, "check-node", node); err != nil {
		return "", err
	}

	var findings []finding
	for _, cluster := range result.Clusters {
		if cluster.Namespace == j.Cluster.GetNamespace() {
			findings = append(findings, cluster.Findings...)
		}
	}
	if len(findings) == 0 {
		return "", fmt.Errorf("check-node does not find the cluster on %s", node)
	}

	if refusals := lists.Filter(findings, j.isRefusal); len(refusals) > 0 {
		return fmt.Sprint(node, ": ", refusals), nil
	}
	j.turn++
	return "", nil
}

// isRefusal reports whether a finding objects to more than the data that is meant to have one replica.
func (j *Judge) isRefusal(f finding) bool {
	isAboutSingles := j.Single != nil && len(f.Affected) > 0 && lists.All(f.Affected, j.Single.MatchString)
	return f.Verdict != "Safe" && !isAboutSingles
}

// nodes returns the sorted Nodes of the servers, which are the Pods of StatefulSets.
func (j *Judge) nodes(ctx context.Context) (names []string, err error) {
	var pods corev1.PodList
	isServer := client.HasLabels{"statefulset.kubernetes.io/pod-name"}
	if err := j.Client.List(ctx, &pods, client.InNamespace(j.Cluster.GetNamespace()), isServer); err != nil {
		return nil, err
	}

	for _, pod := range pods.Items {
		if pod.Spec.NodeName != "" {
			names = append(names, pod.Spec.NodeName)
		}
	}
	if len(names) == 0 {
		return nil, errors.New("no server has a Node")
	}
	slices.Sort(names)
	return names, nil
}

func (j *Judge) query(ctx context.Context, into any, args ...string) error {
	output := j.Plugin(ctx, append(args, "--namespace", j.Cluster.GetNamespace(), "--output", "json")...)
	if err := json.Unmarshal(output, into); err != nil {
		return fmt.Errorf("decoding the output of %s: %w: %s", args[0], err, output)
	}
	return nil
}
