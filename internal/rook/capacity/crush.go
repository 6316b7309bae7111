package capacity

import (
	"cmp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
)

// A rule is a pool's CRUSH rule, reduced to the number of replicas that it can place.
type rule struct {
	size     int
	branches []branch
}

// A branch is the part of a rule from "take" to "emit".
type branch struct {
	// paths has the OSDs below the root. Each maps the types of its ancestors, and "osd", to their IDs.
	paths   map[int]map[string]int
	choices []ceph.Step
}

func ruleOf(p ceph.Placement, pool ceph.Pool) rule {
	r := rule{size: pool.Size}
	for _, step := range pool.Rule {
		switch {
		case step.Op == "take":
			r.branches = append(r.branches, branch{paths: pathsBelow(p.Buckets, step.Item)})
		case strings.HasPrefix(step.Op, "choose") && len(r.branches) > 0:
			last := &r.branches[len(r.branches)-1]
			last.choices = append(last.choices, step)
		}
	}
	return r
}

// pathsBelow returns branch.paths for an item of the CRUSH hierarchy.
func pathsBelow(buckets map[int]ceph.Bucket, item int) map[int]map[string]int {
	if item >= 0 { // an OSD: buckets have negative IDs
		return map[int]map[string]int{item: {"osd": item}}
	}

	paths := map[int]map[string]int{}
	for _, child := range buckets[item].Items {
		for osd, path := range pathsBelow(buckets, child) {
			path[buckets[item].Type] = item
			paths[osd] = path
		}
	}
	return paths
}

// uses reports whether the rule can select the OSD.
func (r rule) uses(osd int) bool {
	return slices.ContainsFunc(r.branches, func(b branch) bool { return b.paths[osd] != nil })
}

// domains returns the bucket types that the rule spreads over, such as "host".
func (r rule) domains() string {
	var types []string
	for _, b := range r.branches {
		for _, choice := range b.choices {
			if !slices.Contains(types, choice.Type) {
				types = append(types, choice.Type)
			}
		}
	}
	return strings.Join(types, " and ")
}

// places returns how many replicas of a PG the rule can place on the OSDs.
func (r rule) places(osds []int) int {
	total := 0
	for _, b := range r.branches {
		below := slices.DeleteFunc(slices.Clone(osds), func(osd int) bool { return b.paths[osd] == nil })
		total += b.places(below, b.choices, r.size)
	}
	return min(total, r.size)
}

// places groups the OSDs by the bucket type of the first choice, and adds up the groups that can place the most.
func (b branch) places(osds []int, choices []ceph.Step, size int) int {
	if len(choices) == 0 {
		return min(len(osds), 1)
	}

	choice := choices[0]
	groups := map[int][]int{}
	for _, osd := range osds {
		if bucket, found := b.paths[osd][choice.Type]; found {
			groups[bucket] = append(groups[bucket], osd)
		}
	}

	var counts []int
	for _, group := range groups {
		counts = append(counts, b.places(group, choices[1:], size))
	}

	slices.SortFunc(counts, func(a, b int) int { return cmp.Compare(b, a) })
	wanted := choice.Num
	if wanted <= 0 {
		wanted += size // a number that is not positive is relative to the pool's size
	}

	chosen := min(max(wanted, 0), len(counts))
	total := 0
	for _, count := range counts[:chosen] {
		total += count
	}
	return total
}
