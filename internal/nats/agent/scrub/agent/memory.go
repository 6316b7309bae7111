package agent

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"runtime/metrics"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// With cgroup v2, the kernel kills all processes of a container that runs out of memory, which makes the Pod unready. A
// scan therefore gives up first.

const (
	// budgetPercent of the container's limit leaves room for two more scans of that size, and for the sidecar itself.
	budgetPercent = 30
	usualMemory   = 48 << 20
	memoryPoll    = 20 * time.Millisecond
)

var errMemory = errors.New("it needs more memory; raise the limit in spec.verification.resources")

// memoryBudget returns the bytes that one scan may use in the cgroup.
func memoryBudget(cgroup fs.FS) uint64 {
	text, _ := fs.ReadFile(cgroup, "memory.max") // cgroup v1 has no such file, and kills only the scan
	limit, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		return math.MaxUint64
	}
	return limit / 100 * budgetPercent
}

// withMemoryBudget returns a context that ends with errMemory once the process uses more than the budget.
func withMemoryBudget(ctx context.Context, budget uint64) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	go wait.Until(func() {
		metrics.Read(samples)
		mapped, released := samples[0].Value.Uint64(), samples[1].Value.Uint64()
		if mapped-released > budget {
			cancel(errMemory)
		}
	}, memoryPoll, ctx.Done())
	return ctx, func() { cancel(nil) }
}
