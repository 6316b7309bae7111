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

var (
	// gateRoom waits for the user to make room on a server that has reached its maxFileStore. It blocks no operation.
	gateRoom = wait.Gate{Name: "StorageBelowLimit", Reason: v1beta1.ReasonFull}
	// GateMemory waits for the user to make room on a server that has reached its maxMemoryStore. It blocks no operation.
	GateMemory = wait.Gate{Name: "MemoryBelowLimit", Reason: v1beta1.ReasonFull}
)

// isFull reports whether the server refuses writes to the store. It applies the same test before each message.
func (s store) isFull() bool { return s.Limit > 0 && s.Used > s.Limit }

// CheckRoom is closed while a server refuses writes because of its own limits. Those of streams and accounts do not
// count. A full file store comes first.
func CheckRoom(servers observe.Servers, verdict settled.Verdict) wait.Wait {
	var files, memory fullStores
	for _, server := range servers {
		memoryStore, fileStore := storesOf(server, verdict)
		files.add(server.Name, fileStore)
		memory.add(server.Name, memoryStore)
	}

	if len(files.servers) > 0 {
		return files.check(gateRoom, "largest streams")
	}
	return memory.check(GateMemory, "memory streams")
}

// fullStores has the stores of one type that refuse writes.
type fullStores struct {
	servers, causes []string
	// example is any of them.
	example store
}

func (f *fullStores) add(server string, s store) {
	if s.isFull() {
		f.servers = append(f.servers, server)
		f.causes = append(f.causes, fmt.Sprintf("%s has reached its %s of %s", server, s.field, format(s.Limit)))
		f.example = s
	}
}

// check closes the gate if there are any. streams describes those that take the room.
func (f *fullStores) check(gate wait.Gate, streams string) wait.Wait {
	return gate.If(len(f.servers) > 0, msgfmt.Reasons(f.causes)).On(f.servers...).With(
		wait.EditSpec(fmt.Sprintf("Raise the %s in the spec, and spec.jetstream.limits.%s if it is set",
			f.example.sizeName, f.example.field)),
		wait.Do("Or lower the maxBytes or maxAge of the "+streams+", which deletes their oldest messages"))
}

// Usage returns the usage of a server. It keeps the previous percentage while the server reports none, and ignores
// changes of less than a percent, so that ordinary traffic causes no status write.
func Usage(server observe.Server, verdict settled.Verdict, previous v1beta1.StorageUsage) v1beta1.StorageUsage {
	memory, file := storesOf(server, verdict)
	process := verdict.Servers[server.Name]
	usage := previous
	usage.Full = nil
	if file.isFull() || memory.isFull() || process.Health.RanOutOfSpace() {
		usage.Full = new(true)
	}
	if file.Limit <= 0 { // the server does not answer, or JetStream is not up
		return usage
	}

	usage.LimitBytes = tighter(file.Limit, file.capacity)
	percent := min(100*float64(file.Used)/float64(usage.LimitBytes), 100)
	if math.Abs(percent-float64(previous.UsedPercent)) >= 1 {
		usage.UsedPercent = int32(math.Round(percent))
	}
	return usage
}
