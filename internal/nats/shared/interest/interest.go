// Package interest keeps a stream with Interest retention from being copied while it receives messages.
//
// NATS gives a new replica the stream before the stream's consumers. The replica waits ten seconds for them, and then
// drops the messages of its Raft log, because nothing there is interested in them. If most of the future replicas
// already have the stream, the consumers are late only on slow servers that move many groups at once. Otherwise they
// are always late. See "Defects of nats-server" in docs/reference/nats-limits.md.
package interest

import (
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// IdleTime is how long a stream must have had no message before it is copied. It is long, so that the pause between
// two batches does not count.
const IdleTime = 10 * time.Minute

// GateIdle waits for a stream with Interest retention to get Limits retention, or to receive no message for ten
// minutes, before NATS copies it to another server.
var GateIdle = wait.Gate{Name: "InterestStreamIdle", Patience: 2 * time.Minute}

// IsBusy reports whether a copy of a stream would lack messages. retention is the server's name of the policy, and
// silence is the time since the last message.
func IsBusy(retention string, consumers int, silence time.Duration) bool {
	return retention == "interest" && consumers > 0 && silence < IdleTime
}

// CheckIdle returns the wait for the busy streams, if there are any. commands are results of EditRemedy.
func CheckIdle(busy []string, commands ...wait.Remedy) wait.Wait {
	cause := "NATS would lose messages while it copies " + msgfmt.Names(busy) + ", because a new replica of an Interest " +
		"stream drops what arrives before the consumers do"
	edit := wait.Do("Change the retention to Limits until the whole operation has finished, in the NatsStream if there " +
		"is one. Acknowledged messages then count towards the stream's limits, so check that it has room")
	stop := wait.Do("Or stop the publishers until then. The copy begins ten minutes after the last message")
	return GateIdle.If(len(busy) > 0, cause).With(edit).With(commands...).With(stop)
}

// EditRemedy returns the command that gives Limits retention to a stream without a NatsStream.
func EditRemedy(account, stream string) wait.Remedy {
	return wait.Do("If "+stream+" has no NatsStream, change it as a user of account "+account,
		"nats", "stream", "edit", "--retention", "limits", "--", stream)
}
