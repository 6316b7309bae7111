package nodepool

import (
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// Preview returns the members that the pools' selectors would add and retire. s may be nil.
func (s *State) Preview() (steps preview.Steps) {
	if s == nil {
		return nil
	}

	for _, pool := range s.input().Pools {
		steps.Note(preview.Blocked, pool.Rejected)
		for _, slot := range pool.Slots {
			name := render.MemberName(s.cluster.Name, pool.Name, slot.Node)
			switch {
			case slot.Conflict.Blocks():
				steps.Add(preview.Blocked, wait.Describe(slot.Conflict), name)
			case slot.Selected && slot.Member == nil:
				steps.Add(preview.Create, "pool "+pool.Name+" selects the Node", name)
			case !slot.Selected && slot.Member != nil && !slot.Member.Retiring:
				steps.Add(preview.Drain, "no longer in pool "+pool.Name+"; the drain starts if enough nodes remain", name)
			}
		}
	}
	return steps
}

// DesiredMembers returns the GarageNodes that the spec asks for. s may be nil.
func (s *State) DesiredMembers(plan *render.Plan) (members []*v1beta1.GarageNode) {
	if s == nil {
		return nil
	}
	for key := range s.members {
		if spec := s.pools[key.pool].spec; spec != nil {
			members = append(members, plan.Member(*spec, key.node))
		}
	}
	return members
}
