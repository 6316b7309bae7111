package resync

import (
	"sync"

	"k8s.io/apimachinery/pkg/types"
)

// Memory is what was seen of each store's layout. It outlives no controller: after a restart it is seen again. The zero Memory is ready for use.
type Memory struct {
	mu    sync.Mutex
	found map[types.UID]version
}

type version struct {
	number uint64
	rest   Rest
}

// Look is what was seen since the members of that GarageCluster have taken that version over; what is noted in it is remembered. Of another
// version nothing was seen yet. One GarageCluster is looked at by one pass at a time.
func (m *Memory) Look(cluster types.UID, number uint64) Rest {
	m.mu.Lock()
	defer m.mu.Unlock()
	if was, found := m.found[cluster]; found && was.number == number {
		return was.rest
	}
	if m.found == nil {
		m.found = map[types.UID]version{}
	}
	rest := Rest{}
	m.found[cluster] = version{number, rest}
	return rest
}
