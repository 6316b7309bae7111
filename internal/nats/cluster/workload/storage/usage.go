package storage

import (
	"fmt"
	"math"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// gateRoom waits for the user to make room on a server that has reached a JetStream limit. It blocks no operation.
var gateRoom = wait.Gate{Name: "StorageBelowLimit", Reason: v1beta1.ReasonFull}

// isFull reports whether the server refuses writes to the store. It applies the same test before each message.
func (s store) isFull() bool { return s.Limit > 0 && s.Used > s.Limit }

// CheckRoom is closed while a server refuses writes because of its own limits. Those of streams and accounts do not
// count.
func CheckRoom(servers observe.Servers, verdict settled.Verdict) wait.Wait {
	var names, causes []string
	var first store
	for _, server := range servers {
		memory, file := storesOf(server, verdict)
		full := file
		if !file.isFull() {
			full = memory
		}
		if !full.isFull() {
			continue
		}

		if len(names) == 0 {
			first = full
		}
		names = append(names, server.Name)
		causes = append(causes, fmt.Sprintf("%s has reached its %s of %s", server.Name, full.field, format(full.Limit)))
	}

	return gateRoom.If(len(names) > 0, msgfmt.Reasons(causes)).On(names...).With(
		wait.EditSpec(fmt.Sprintf("Raise the %s in the spec, and spec.jetstream.limits.%s if it is set",
			first.sizeName, first.field)),
		wait.Do("Or lower the maxBytes or maxAge of the largest streams, which deletes their oldest messages"))
}

// Usage returns the usage of a server. It keeps the previous one while the server reports none, and ignores changes of
// less than a percent, so that ordinary traffic causes no status write.
func Usage(server observe.Server, verdict settled.Verdict, previous v1beta1.StorageUsage) v1beta1.StorageUsage {
	memory, file := storesOf(server, verdict)
	process, answers := verdict.Servers[server.Name]
	if !answers {
		return previous
	}

	usage := previous
	usage.Full = nil
	if file.isFull() || memory.isFull() || process.Health.RanOutOfSpace() {
		usage.Full = new(true)
	}
	if file.Limit <= 0 { // JetStream is not up
		return usage
	}

	usage.LimitBytes = tighter(file.Limit, file.capacity)
	percent := min(100*float64(file.Used)/float64(usage.LimitBytes), 100)
	if math.Abs(percent-float64(previous.UsedPercent)) >= 1 {
		usage.UsedPercent = int32(math.Round(percent))
	}
	return usage
}
