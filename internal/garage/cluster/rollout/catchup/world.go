package catchup

import (
	"context"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// World is what the decision rests on.
type World struct {
	// Back is the one that has come back.
	Back Member
	// Members are those that stayed, and can be told.
	Members []Member
	// Round is what they were told; nil for nothing.
	Round *Round
}

// Told says that every member was told.
func (w World) Told() bool { return w.Round != nil && !w.Round.Told.IsZero() }

// A Member is one that stayed.
type Member struct {
	Name string
	ID   adminapi.NodeID
	// Workers are those of its process. Nobody is asked before it was told something.
	Workers fact.Fact[[]adminapi.Worker]
}

// A Round is that members were told to send all that they have.
type Round struct {
	// Told is when the last of them was; zero when not all could be.
	Told time.Time
	// Done are those that were seen to be done since.
	Done []string
	// Why says who is not; empty when all are.
	Why string
}

// API is what a member is told over, and asked of another one.
type API interface {
	GetNodeInfo(ctx context.Context) (adminapi.Answer[adminapi.NodeInfo], error)
	LaunchRepairOperation(ctx context.Context, repair adminapi.Repair) (adminapi.NodeID, error)
}
