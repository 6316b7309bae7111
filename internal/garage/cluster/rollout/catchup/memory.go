package catchup

import (
	"sync"

	"k8s.io/apimachinery/pkg/types"
)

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
