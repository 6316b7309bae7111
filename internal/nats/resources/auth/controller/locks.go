package controller

import "sync"

// keyLocks has one mutex for each key in use. Keys must not share a mutex, because some are held while a server is
// asked. The zero value is ready to use.
type keyLocks struct {
	mu    sync.Mutex
	locks map[string]*keyLock
}

type keyLock struct {
	sync.Mutex
	// users counts the holder and the waiters. keyLocks.mu guards it.
	users int
}

// lock locks key and returns the function that unlocks it.
func (k *keyLocks) lock(key string) (unlock func()) {
	k.mu.Lock()
	if k.locks == nil {
		k.locks = map[string]*keyLock{}
	}
	if k.locks[key] == nil {
		k.locks[key] = &keyLock{}
	}
	own := k.locks[key]
	own.users++
	k.mu.Unlock()

	own.Lock()
	return func() {
		own.Unlock()
		k.mu.Lock()
		defer k.mu.Unlock()
		own.users--
		if own.users == 0 {
			delete(k.locks, key)
		}
	}
}
