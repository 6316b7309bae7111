package outofservice

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/health"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/layout"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// healthyInput requests the stop of member a, one of three with three replicas.
func healthyInput() Input {
	members := func() []redundancy.Member { return []redundancy.Member{{Name: "a"}, {Name: "b"}, {Name: "c"}} }
	return Input{
		Request:  "ssd/worker-a",
		Withdraw: wait.Do("Withdraw the request"),
		Member:   "a",
		Data:     redundancy.Majority("data", members()),
		Roles:    redundancy.Majority("keys", members()),
	}
}

func withFactor(replicas, quorum int) func(*Input) {
	return func(in *Input) {
		in.Data.Replicas = replicas
		in.Data.Quorum = quorum
	}
}

// withGateways adds two gateways, of which the given number are down.
func withGateways(down int) func(*Input) {
	return func(in *Input) {
		gateways := []redundancy.Member{{Name: "g", Unavailable: down > 0}, {Name: "h", Unavailable: down > 1}}
		in.Roles = redundancy.Majority("keys", append(in.Roles.Members, gateways...))
	}
}

func peerBehind(in *Input) { in.Data.Members[1].Unavailable = true }

func everythingWrong(in *Input) {
	in.Busy = "b is draining"
	in.Unhealthy = "b is down"
	peerBehind(in)
}

func TestDecide(t *testing.T) {
	stops := []wait.Gate{wait.GateProgress}
	for name, tc := range map[string]struct {
		state  State
		change func(*Input)
		gates  []wait.Gate
		cause  string
	}{
		"no request":             {change: func(in *Input) { *in = Input{} }, gates: nil},
		"no such member":         {change: func(in *Input) { in.Member = "" }, gates: []wait.Gate{gateMember}},
		"healthy":                {change: func(*Input) {}, gates: stops},
		"its own disk fails":     {change: func(in *Input) { in.Data.Members[0].Unavailable = true }, gates: stops},
		"one replica":            {change: withFactor(1, 1), gates: []wait.Gate{gateQuorum}},
		"two replicas":           {change: withFactor(2, 2), gates: []wait.Gate{gateQuorum}},
		"two, of which one acks": {change: withFactor(2, 1), gates: stops},
		"a peer is behind":       {change: peerBehind, gates: []wait.Gate{gateReplicas}, cause: "b may lack replicas"},
		"the layout is syncing":  {change: func(in *Input) { in.Data.Unknown = "syncing" }, gates: []wait.Gate{gateReplicas}},
		"one gateway is down":    {change: withGateways(1), gates: stops},
		"two gateways are down":  {change: withGateways(2), gates: []wait.Gate{health.GateHealthy}, cause: "majority"},
		"every gate is reported": {
			change: everythingWrong,
			gates:  []wait.Gate{layout.GateTurn, health.GateHealthy, gateReplicas},
			cause:  "b is down",
		},
		"down":                  {state: Down, change: everythingWrong, gates: stops},
		"down with one replica": {state: Down, change: withFactor(1, 1), gates: []wait.Gate{gateQuorum}},
		"down and suspended": {
			state:  Down,
			change: func(in *Input) { in.Suspended = "suspended" },
			gates:  []wait.Gate{layout.GateNodeResumed},
		},
		"stopping": {state: Stopping, change: everythingWrong, gates: []wait.Gate{gateStopped}},
		"stopped": {
			state:  Stopped,
			change: func(in *Input) { in.Data.Members[0].Unavailable = true },
			gates:  []wait.Gate{gateReturned},
			cause:  "a is out of service. When its disks are ready",
		},
		"stopped during a repair of its database": {
			state:  Stopped,
			change: func(in *Input) { in.DiskUser = "Pod repair" },
			gates:  []wait.Gate{layout.GateTurn},
			cause:  "still in use by Pod repair",
		},
		"stopped while a peer is behind": {
			state: Stopped, change: peerBehind, gates: []wait.Gate{gateReturned}, cause: "service. Keep its data, because b",
		},
	} {
		t.Run(name, func(t *testing.T) {
			in := healthyInput()
			in.State = tc.state
			tc.change(&in)

			plan := Decide(in)

			gateName := func(gate wait.Gate) string { return gate.Name }
			got := lists.Map(plan.Waits, func(w wait.Wait) string { return w.Gate.Name })
			if diff := cmp.Diff(lists.Map(tc.gates, gateName), got); diff != "" {
				t.Errorf("gates (-want +got):\n%s", diff)
			}
			if wantStop := cmp.Equal(tc.gates, stops); (plan.Stop == "a") != wantStop {
				t.Errorf("Stop = %q, want a stop: %t", plan.Stop, wantStop)
			}
			if message := wait.Describe(plan.Waits...); !strings.Contains(message, tc.cause) {
				t.Errorf("message = %q, want it to contain %q", message, tc.cause)
			}
		})
	}
}
