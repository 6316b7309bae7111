package sysapi

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/utils/clock"
)

// idleTimeout is how long an unused connection stays open. It exceeds the default resync period.
const idleTimeout = 5 * time.Minute

// Pool caches system account connections. Clock and Dial are required. It is safe for concurrent use.
type Pool struct {
	// Clock measures idle time.
	Clock clock.PassiveClock
	// Dial opens a connection.
	Dial func(context.Context, Options) (*Client, error)

	mu   sync.Mutex
	open map[string]*pooled
}

// pooled is one connection, or the attempt to make one.
type pooled struct {
	mu     sync.Mutex // held while dialling, so that the other NATS clusters need not wait
	client *Client
	// fingerprint identifies the settings that client was dialed with.
	fingerprint string
	used        time.Time
}

// Get returns the connection cached under key. It dials a new one if the cached one is closed or suspect, its server is
// no longer in options.URLs, or the credentials or TLS settings changed. trust is the CA bundle of options.TLS.
func (p *Pool) Get(ctx context.Context, key string, options Options, trust []byte) (*Client, error) {
	entry := p.entry(key)
	entry.mu.Lock()
	defer entry.mu.Unlock()

	settings := fingerprint(options, trust)
	if client := entry.client; client != nil {
		usable := entry.fingerprint == settings && client.conn.IsConnected() && !client.suspect.Load()
		if usable && slices.Contains(options.URLs, client.conn.ConnectedUrl()) {
			return client, nil
		}
		client.Close()
		entry.client = nil
	}

	client, err := p.Dial(ctx, options)
	if err != nil {
		return nil, err
	}

	entry.client = client
	entry.fingerprint = settings
	return client, nil
}

// entry returns the entry for key, creating it if needed, and closes idle connections.
func (p *Pool) entry(key string) *pooled {
	p.mu.Lock()
	defer p.mu.Unlock()

	now := p.Clock.Now()
	if p.open == nil {
		p.open = map[string]*pooled{}
	}
	if p.open[key] == nil {
		p.open[key] = &pooled{}
	}

	p.open[key].used = now
	for other, entry := range p.open {
		if now.Sub(entry.used) <= idleTimeout {
			continue
		}
		if locked := entry.mu.TryLock(); locked {
			entry.close()
			entry.mu.Unlock()
			delete(p.open, other)
		}
	}
	return p.open[key]
}

// Close closes every connection.
func (p *Pool) Close() { p.Forget("") }

// Forget closes and removes the connections whose keys start with prefix.
func (p *Pool) Forget(prefix string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key, entry := range p.open {
		if strings.HasPrefix(key, prefix) {
			entry.mu.Lock()
			entry.close()
			entry.mu.Unlock()
			delete(p.open, key)
		}
	}
}

func (e *pooled) close() {
	if e.client != nil {
		go e.client.Close() // it flushes, and a server that does not read must not block the pool
		e.client = nil
	}
}

// fingerprint hashes the settings that require a new connection when they change.
func fingerprint(options Options, trust []byte) string {
	name := ""
	if options.TLS != nil {
		name = options.TLS.ServerName
	}
	login := slices.Concat(options.Credentials, options.Seed)
	return fmt.Sprintf("%s|%s|%x|%x", options.Cluster, name, sha256.Sum256(login), sha256.Sum256(trust))
}
