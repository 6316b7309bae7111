// Package catchup has the members that stayed send one that has come back what it missed (Garage server facts, 3.9 Repair
// types; docs/adr/0016-a-node-is-sent-what-it-missed.md).
//
// Members of Garage send each other the rows that differ, and none asks for any. One that was away sends what it has 20 seconds
// after its start, which tells it nothing; what it missed comes from each of the others when that one's turn is, every ten
// minutes. Until then what was written has a copy less than is asked for, and what was deleted is still in lists: one object is read from
// a quorum, but listed is whatever any of those that are asked has.
//
// # What it promises
//
// A member has caught up when every other one that runs here has reached it over its own connection, was told to send all that it has, at a
// time when every member saw every other one, and was later seen to be done. A process that has gone since, or a store that was found not to be whole,
// makes all of it void. One that cannot be told, since it runs elsewhere, is not waited for. Nobody is told anything but at the end of a step
// of a rollout.
//
// # Why that holds
//
// What a member missed was acknowledged by a quorum without it, so some member that stayed has it; and what is written once all see each
// other goes to all. To be told twice does no harm, so a crash, or a second leader, is none either: what was told is only
// remembered, and told again by the next one. A member that has just been told may not know yet, and counts as done a moment
// later at the earliest. That it is done is its own word, and without that nothing goes on.
package catchup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/internal/garage/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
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

// lull is how long after it was told a member that is idle counts: one that has just been told may not know.
const lull = 2 * time.Second

// Plan is what to do now.
type Plan struct {
	// Tell says that the members are to be told.
	Tell bool
	// Round is what is known of the round after this look, of those that were told.
	Round Round
}

// Decide says whether members are to be told, or who is done.
func Decide(w World, now time.Time) Plan {
	if !w.Told() {
		return Plan{Tell: true}
	}
	round := Round{Told: w.Round.Told, Done: slices.Clone(w.Round.Done)}
	var why []string
	for _, member := range w.Members {
		if slices.Contains(round.Done, member.Name) {
			continue
		}
		switch busy := member.busy(); {
		case busy != "":
			why = append(why, member.Name+" "+busy)
		case now.Sub(round.Told) < lull:
			why = append(why, member.Name+" has just been told to send what it missed")
		default:
			round.Done = append(round.Done, member.Name)
		}
	}
	round.Why = msgfmt.Reasons(why)
	return Plan{Round: round}
}

// busy says what keeps the member from being done.
func (m Member) busy() string {
	workers, known := m.Workers.Get()
	if !known {
		return "does not say whether it has sent what it missed: " + m.Workers.Why()
	}
	tables := adminapi.SyncWorkers(workers)
	for _, w := range tables {
		switch {
		case w.LastError != nil && w.ConsecutiveErrors > 0:
			return "fails to send what it missed: " + w.LastError.Message
		case w.Sends():
			return "is sending what it missed"
		}
	}
	if len(tables) == 0 {
		return "names no worker that would send what it missed"
	}
	return ""
}

// Memory is what the members of each store were told. It outlives no controller. The zero Memory is ready for use.
type Memory struct {
	mu     sync.Mutex
	rounds map[types.UID]told
}

// told is a round of processes.
type told struct {
	lives string
	round Round
}

// Look is what was told to the members of that GarageCluster; nil for nothing. lives are the processes that were asked: what was
// told to others is forgotten, and so is everything once the store is not whole.
func (m *Memory) Look(cluster types.UID, lives string, isWhole bool) *Round {
	m.mu.Lock()
	defer m.mu.Unlock()
	was, found := m.rounds[cluster]
	if !found {
		return nil
	}
	if !isWhole || was.lives != lives {
		delete(m.rounds, cluster)
		return nil
	}
	round := was.round
	return &round
}

// Keep remembers the round.
func (m *Memory) Keep(cluster types.UID, lives string, round Round) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.rounds == nil {
		m.rounds = map[types.UID]told{}
	}
	m.rounds[cluster] = told{lives: lives, round: round}
}

// Missing says what is known of what a member may lack that was away; empty when it has all.
func Missing(round *Round) string {
	if round == nil {
		return "the others are still to send it what it missed"
	}
	return round.Why
}

// Of is the API of a member. Questions are about the node of that id, which the member passes on over its own connection, or about the member
// itself when the id is empty.
type Of func(member string, about adminapi.NodeID) (API, error)

// Act tells the members, once each has reached the one that is back.
func Act(ctx context.Context, of Of, w World) error {
	if err := reach(ctx, of, w); err != nil {
		return err
	}
	for _, member := range w.Members {
		api, err := of(member.Name, "")
		if err != nil {
			return err
		}
		told, err := api.LaunchRepairOperation(ctx, adminapi.RepairTables)
		switch {
		case err != nil:
			return fmt.Errorf("telling %s to send what it has: %w", member.Name, err)
		case told != member.ID:
			return fmt.Errorf("%s was to be told, and node %.16s was", member.Name, told)
		}
	}
	return nil
}

// reach has every member send a question to the one that is back, all at the same time. A member goes on calling a restarted neighbour up
// while its own connection there is dead, until it sends something; that fails, and Garage makes another one at once. With nothing to send
// it would be up to ten seconds, and a client's request would be the one that fails.
func reach(ctx context.Context, of Of, w World) error {
	unreached := make([]string, len(w.Members))
	var wait sync.WaitGroup
	for i, member := range w.Members {
		wait.Go(func() {
			if err := ask(ctx, of, member, w.Back); err != nil {
				unreached[i] = fmt.Sprintf("%s does not reach %s: %v", member.Name, w.Back.Name, err)
			}
		})
	}
	wait.Wait()
	unreached = slices.DeleteFunc(unreached, func(why string) bool { return why == "" })
	if len(unreached) > 0 {
		return errors.New(msgfmt.Reasons(unreached))
	}
	return nil
}

func ask(ctx context.Context, of Of, member, back Member) error {
	api, err := of(member.Name, back.ID)
	if err != nil {
		return err
	}
	said, err := api.GetNodeInfo(ctx)
	if err == nil && said.Node != back.ID {
		return fmt.Errorf("node %.16s has answered", said.Node)
	}
	return err
}
