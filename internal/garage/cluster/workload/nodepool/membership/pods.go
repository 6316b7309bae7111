package membership

import "slices"

// AdmitPods returns the Pods that may start, and those to delete because they must not.
func AdmitPods(in Input) []Action {
	var actions []Action
	all, byNode := in.placements()
	for _, p := range all {
		for _, pod := range p.Pods {
			action := Action{Pool: p.pool.Name, Node: p.Node, Pod: pod.Name}
			switch {
			case pod.Terminating:
				continue
			case p.isObsolete(pod):
				action.Kind = DeletePod
			case pod.Gated && pod.Current && p.mayMount(pod) && countPods(byNode[p.Node]) == 1:
				action.Kind = Ungate
			default:
				continue
			}
			actions = append(actions, action)
		}
	}
	return actions
}

func (p placement) isObsolete(pod Pod) bool {
	return p.stopped() || !pod.Scheduled && (pod.Outdated || pod.Retired)
}

func (p placement) mayMount(pod Pod) bool {
	if p.Member != nil && p.Member.StoppedForRepair {
		return false
	}
	wanted := p.Selected || p.Member != nil || p.PinnedID != ""
	return wanted && p.Active && !p.Conflict.Blocks() && p.Claim.Covers(pod.Disks) &&
		pod.Disks.CheckChange(p.pool.Disks) == nil
}

// countPods includes gated Pods, because a previous leader's request to ungate one may still be in flight.
func countPods(placements []placement) (count int) {
	for _, p := range placements {
		count += len(p.Pods)
	}
	return count
}

// Starting returns the slots that are expected to join but have no GarageNode yet, by pool name.
func Starting(in Input) map[string][]*Slot {
	starting := map[string][]*Slot{}
	all, byNode := in.placements()
	for _, p := range all {
		contested := slices.ContainsFunc(byNode[p.Node], func(o placement) bool { return o != p && o.Selected })
		if p.Selected && p.Member == nil && !p.stopped() && (p.Active || !p.Conflict.Blocks() && !contested) {
			starting[p.pool.Name] = append(starting[p.pool.Name], p.Slot)
		}
	}
	return starting
}

// TearDown returns the next actions for a GarageCluster that is being deleted, and the Pods that still exist. The
// teardown is complete when both are empty.
func TearDown(in Input) (actions []Action, pods []string) {
	all, _ := in.placements()
	for _, p := range all {
		switch {
		case p.Active:
			actions = append(actions, p.action(Deactivate))
		case len(p.Pods) == 0 && (p.Claim != nil || p.PinnedID != ""):
			actions = append(actions, p.action(Release))
		}
		for _, pod := range p.Pods {
			if pods = append(pods, pod.Name); !p.Active && !pod.Terminating {
				actions = append(actions, Action{Kind: DeletePod, Pool: p.pool.Name, Node: p.Node, Pod: pod.Name})
			}
		}
	}
	for _, pool := range in.Pools {
		actions = append(actions, pool.deleteIfVacated()...)
	}
	return actions, pods
}

func (p *Pool) deleteIfVacated() []Action {
	if !p.HasObjects || slices.ContainsFunc(p.Slots, func(s *Slot) bool { return s.Active || len(s.Pods) > 0 }) {
		return nil
	}
	return []Action{{Kind: DeletePool, Pool: p.Name}}
}
