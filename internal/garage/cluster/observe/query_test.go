package observe

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
)

// slowAPI answers every call after a delay. Its layout has version 2, and its history advances by one per call.
type slowAPI struct {
	delay   time.Duration
	history uint64
}

func (a *slowAPI) GetNodeInfo(ctx context.Context) (adminapi.Answer[adminapi.NodeInfo], error) {
	return adminapi.Answer[adminapi.NodeInfo]{}, sleep.For(ctx, a.delay)
}

func (a *slowAPI) GetClusterStatus(ctx context.Context) (adminapi.ClusterStatus, error) {
	return adminapi.ClusterStatus{}, sleep.For(ctx, a.delay)
}

func (a *slowAPI) GetClusterHealth(ctx context.Context) (adminapi.ClusterHealth, error) {
	return adminapi.ClusterHealth{}, sleep.For(ctx, a.delay)
}

func (a *slowAPI) GetClusterLayout(ctx context.Context) (adminapi.Layout, error) {
	return adminapi.Layout{Version: 2}, sleep.For(ctx, a.delay)
}

func (a *slowAPI) GetClusterLayoutHistory(ctx context.Context) (adminapi.LayoutHistory, error) {
	a.history++
	return adminapi.LayoutHistory{CurrentVersion: a.history}, sleep.For(ctx, a.delay)
}

func TestQueryDuration(t *testing.T) {
	for name, c := range map[string]struct {
		api  slowAPI
		want time.Duration
	}{
		"fast node is queried serially":     {api: slowAPI{100 * time.Millisecond, 1}, want: 500 * time.Millisecond},
		"slow node is queried concurrently": {api: slowAPI{12 * time.Second, 1}, want: 13 * time.Second},
		"outdated history is read again":    {api: slowAPI{4 * time.Second, 0}, want: 9 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			var process Process
			start := time.Now()
			err := query(t.Context(), &c.api, &process)
			took := time.Since(start)
			if err != nil {
				t.Fatalf("%s: err = %v, want nil", name, err)
			}
			if took != c.want {
				t.Errorf("%s: took = %v, want %v", name, took, c.want)
			}
			if process.History.CurrentVersion != 2 {
				t.Errorf("%s: process.History.CurrentVersion = %v, want 2", name, process.History.CurrentVersion)
			}
		})
	}
}

func TestConcurrencyIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		Concurrently(make([]int, maxConcurrentNodes+1), func(int) error { return sleep.For(t.Context(), time.Second) })
		if took := time.Since(start); took != 2*time.Second {
			t.Errorf("took %s, want two rounds of one second", took)
		}
	})
}
