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

// isObsolete reports whether the Pod's member was stopped, or the Pod would start from an old template.
func (p placement) isObsolete(pod Pod) bool {
	stale := pod.Outdated || pod.Retired
	return p.stopped() || (!pod.Scheduled && stale)
}

// mayMount reports whether the Pod may use its host directories now.
func (p placement) mayMount(pod Pod) bool {
	if p.OutOfService || (p.Member != nil && p.Member.StoppedForRepair) {
		return false
	}
	wanted := p.Selected || p.Member != nil || p.PinnedID != ""
	disksAllowed := p.Claim.Covers(pod.Disks) && pod.Disks.CheckChange(p.pool.Disks) == nil
	return wanted && p.Active && !p.Conflict.Blocks() && disksAllowed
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
		joining := p.Selected && p.Member == nil && !p.stopped()
		mayActivate := !p.Conflict.Blocks() && !contested
		if joining && (p.Active || mayActivate) {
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
			pods = append(pods, pod.Name)
			if !p.Active && !pod.Terminating {
				actions = append(actions, Action{Kind: DeletePod, Pool: p.pool.Name, Node: p.Node, Pod: pod.Name})
			}
		}
	}

	for _, pool := range in.Pools {
		inUse := slices.ContainsFunc(pool.Slots, func(s *Slot) bool { return s.Active || len(s.Pods) > 0 })
		if pool.HasObjects && !inUse {
			actions = append(actions, Action{Kind: DeletePool, Pool: pool.Name})
		}
	}
	return actions, pods
}
