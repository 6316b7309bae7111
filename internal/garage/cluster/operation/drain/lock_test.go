package drain

import (
	"context"
	"errors"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/transaction"
)

// A drain re-reads under the same lock that the edge gateways of its cluster take.
func TestLayoutWritesTakeTheSharedLock(t *testing.T) {
	view := fact.Known(observe.Process{Layout: adminapi.Layout{
		Roles: []adminapi.NodeRole{{ID: "a", Role: adminapi.Role{Capacity: adminapi.Bytes(1024)}}},
	}})
	storage := observe.Snapshot{
		Cluster: &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{UID: "s"}}, Processes: observe.Processes{"n": view},
	}
	edge := observe.Snapshot{
		Cluster: &v1beta2.GarageCluster{ObjectMeta: metav1.ObjectMeta{UID: "e"}}, Sites: []observe.Site{{View: view}},
	}

	env := step.Env{Writers: &step.Locks{}}
	held := func() any {
		for key := range env.Writers.Range {
			return key
		}
		return nil
	}

	unlock := env.LockLayout(edge)
	shared := held()
	unlock()

	for kind, want := range map[Kind]any{Remove: shared, RestoreRole: shared, Withdraw: shared, Launch: nil} {
		var got any
		actor := &Actor{Now: time.Now, Reread: func(context.Context) (step.Live[Input], error) {
			got = held()
			return step.Live[Input]{}, nil
		}}

		_, err := actLocked(t.Context(), env, storage, actor, Action{Kind: kind}, nil)
		if !errors.Is(err, transaction.ErrStale) || got != want {
			t.Errorf("%s: holds lock %v, want %v: %v", kind, got, want, err)
		}
	}
}
