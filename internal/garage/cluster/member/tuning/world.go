package tuning

import (
	"context"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

// World is what the decision rests on.
type World struct {
	// Wanted are the values that the spec sets, by variable.
	Wanted map[string]string
	// Members are the nodes whose processes are who is recorded, by name.
	Members []Member
	// Drained is the node that is being taken away; empty for none.
	Drained string
}

// A Member is one node.
type Member struct {
	Name string
	// Has are the values that its process has, by variable, of those that are wanted.
	Has map[string]fact.Fact[string]
}

// API is what a member is asked and told over.
type API interface {
	GetWorkerVariable(ctx context.Context, name string) (adminapi.Answer[string], error)
	SetWorkerVariable(ctx context.Context, name, value string) (adminapi.NodeID, error)
}
