package resync

import (
	"sync"

	"k8s.io/apimachinery/pkg/types"
)

// Memory keeps each cluster's Progress between reconciles. It is not persisted, so observation starts over when the
// operator restarts. The zero value is ready to use.
type Memory struct {
	mu    sync.Mutex
	found map[types.UID]version
}

type version struct {
	number uint64
	rest   Rest
}

// Progress returns the cluster's progress for a layout version, which the caller updates in place. A different version
// starts empty. Only one reconcile at a time may use the result.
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
