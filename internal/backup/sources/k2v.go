package sources

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

const (
	// k2vTable has the K2V items. A Garage that was built without K2V does not list it.
	k2vTable = "k2v_item"
	// partitions is the number of partitions in every Garage layout.
	partitions = 256
)

// EnablesK2V reports whether the GarageCluster is known to serve the K2V API.
func (c *Cluster) EnablesK2V() bool { return c.Target.Cluster.Spec.K2VAPI != nil }

// HasK2VItems reports whether any bucket has K2V items, or returns why that is unknown. The Admin API counts them only
// for whole nodes, and counts a deleted item until Garage collects it a day later.
func (c *Cluster) HasK2VItems(ctx context.Context) (bool, error) {
	layout, err := c.garage.GetClusterLayout(ctx)
	if err != nil {
		return false, err
	}

	var counts []k2vCount
	var nodes []adminapi.NodeID
	for _, role := range layout.Roles {
		if _, isStorage := role.Capacity.Storage(); isStorage {
			stored, _ := role.StoredPartitions.Get()
			counts = append(counts, k2vCount{partitions: stored})
			nodes = append(nodes, role.ID)
		}
	}

	_ = concurrently(len(nodes), func(i int) error { // each count has its own error
		counts[i].items, counts[i].err = countK2V(ctx, adminapi.Through(c.garage.Client, nodes[i]))
		return nil
	})
	return judgeK2V(counts)
}

// A k2vCount is the answer of one storage node.
type k2vCount struct {
	partitions, items uint64
	err               error
}

func countK2V(ctx context.Context, node *adminapi.Client) (uint64, error) {
	statistics, err := node.GetNodeStatistics(ctx)
	if err != nil {
		return 0, err
	}
	tables, isKnown := statistics.Value.Tables.Get()
	if !isKnown {
		return 0, errors.New("its statistics are not understood")
	}
	return tables[k2vTable].Items, nil
}

// judgeK2V needs no answer from a node whose partitions all have a replica on a node that has answered.
func judgeK2V(counts []k2vCount) (hasItems bool, err error) {
	var replicas uint64
	for _, count := range counts {
		if count.items > 0 {
			return true, nil
		}
		replicas += count.partitions
		err = cmp.Or(err, count.err)
	}

	factor := max(int(replicas/partitions), 1)
	silent := lists.Count(counts, func(count k2vCount) bool { return count.err != nil })
	if silent < factor {
		return false, nil
	}
	return false, fmt.Errorf("%d of %d storage nodes gave no count: %w", silent, len(counts), err)
}
