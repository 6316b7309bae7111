package drain

import (
	"context"
	"slices"

	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/scanner"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// GateTrial waits for a short disk scan, which shows that the drain can be verified before it moves any data.
var GateTrial = wait.Gate{Name: "DiskScanTried", Patience: wait.Startup}

// A Trial is a short disk scan that checks whether a node can be scanned. It runs before the drain starts, so that
// no data moves for a drain that could not finish.
type Trial struct {
	diskscan.State

	Name string
	Node adminapi.NodeID
	// Token identifies the scan. It is "" if the scan cannot be attempted.
	Token    string
	Remedies []wait.Remedy
	// Stopped blocks if the scan has failed too often to be repeated.
	Stopped wait.Wait
}

func (t Trial) isDue() bool {
	mayRepeat := t.Phase == diskscan.Failed && t.Age >= retryDelay && !t.Stopped.Blocks()
	return t.Phase == diskscan.NotStarted || mayRepeat
}

func (t Trial) awaitRemedy(problem string) wait.Wait {
	closed := GateDirectories.Closed("the disks of " + t.Name + " cannot be scanned: " + problem)
	return closed.On(t.Name).With(t.Remedies...)
}

// awaitTrials returns a wait for each trial.
func (p *proof) awaitTrials(trials []Trial) []wait.Wait {
	gate := GateTrial
	if p.wasReported(GateDirectories) {
		gate = GateDirectories // a further attempt must not restart the patience
	}

	return lists.Map(trials, func(t Trial) wait.Wait {
		if t.Stopped.Blocks() {
			return t.Stopped
		}
		if t.Problem != "" {
			return t.awaitRemedy(t.Problem)
		}
		return gate.Closed("the trial scan of " + t.Name + " has not finished").On(t.Name).With(t.Remedies...)
	})
}

// unfinishedTrials returns the trials that have not succeeded, of the source and of the nodes that leave with it.
func (p *proof) unfinishedTrials() []Trial {
	return slices.DeleteFunc(slices.Clone(p.Trials), func(t Trial) bool {
		losesRole := p.leaves(t.Node) && adminapi.HasRole(p.latest.Roles, t.Node)
		needed := t.Node == p.journal.ID || losesRole
		return !needed || t.Phase == diskscan.Succeeded
	})
}

// observeTrials returns a trial for each node whose drain is requested, except for external nodes.
func observeTrials(ctx context.Context, env step.Env, snap observe.Snapshot) []Trial {
	nodes := slices.DeleteFunc(nodesToDrain(snap, nil), observe.Node.External)
	return observe.Concurrently(nodes, func(node observe.Node) Trial {
		trial := Trial{Name: node.Name(), Node: observe.RecordedID(node.GarageNode)}
		trial.Remedies = scanner.Remedies(snap.Cluster, node)

		// While Garage is stopped, a second Pod can mount any volume, and might keep it from starting.
		process, responds := snap.Processes.Verified(node).Get()
		if !responds {
			trial.Phase = diskscan.Pending
			return trial
		}

		const digestLength = 10
		token := "trial-" + digest.Of([]any{process.Incarnation(), snap.Cluster.Generation, env.OperatorImage})[:digestLength]
		scan, err := renderScan(env, snap, node, diskscan.Trial, token)
		if err != nil {
			trial.State = diskscan.State{Phase: diskscan.Pending, Problem: err.Error()}
			return trial
		}

		trial.Token = token
		trial.State = scanner.State(ctx, env, snap.Cluster, node, scan)
		if trial.Phase == diskscan.Failed {
			trial.Stopped = scanner.CheckRetry(env, snap.Cluster, node, scan, trial.Problem)
		}
		return trial
	})
}

// startTrials starts the plan's trials that are due. It returns a wait for each that a quota or a policy rejects.
func startTrials(ctx context.Context, env step.Env, snap observe.Snapshot, plan Plan) (rejected []wait.Wait) {
	for _, trial := range plan.trials {
		if !trial.isDue() {
			continue
		}

		node, _ := snap.Nodes.Get(trial.Name)
		if err := startScan(ctx, env, snap, node, diskscan.Trial, trial.Token); err != nil {
			rejected = append(rejected, trial.awaitRemedy(err.Error()))
		}
	}
	return rejected
}
