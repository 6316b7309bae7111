package realgarage

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// relay is a TCP proxy in front of one server's RPC port.
type relay struct {
	to       string
	listener net.Listener
	done     sync.WaitGroup

	// bytesPerSecond limits each direction of each connection, unless it is zero.
	bytesPerSecond atomic.Int64

	mu      sync.Mutex
	refused map[string]bool // blocked source addresses; "" blocks all
	open    map[net.Conn]string
}

func listen(at, to string) (*relay, error) {
	listener, err := net.Listen("tcp", at)
	if err != nil {
		return nil, err
	}
	r := &relay{to: to, listener: listener, refused: map[string]bool{}, open: map[net.Conn]string{}}
	r.done.Go(r.run)
	return r, nil
}

func (r *relay) run() {
	for {
		from, err := r.listener.Accept()
		if err != nil {
			return // closed
		}
		source, _, _ := net.SplitHostPort(from.RemoteAddr().String())
		if !r.admitted(from, source) {
			_ = from.Close()
			continue
		}

		to, err := net.Dial("tcp", r.to)
		if err != nil || !r.admitted(to, source) {
			r.drop(from)
			if err == nil {
				_ = to.Close()
			}
			continue
		}

		r.done.Go(func() { r.carry(from, to) })
		r.done.Go(func() { r.carry(to, from) })
	}
}

// carry copies until one end is closed, and closes the other.
func (r *relay) carry(to, from net.Conn) {
	_, _ = io.Copy(throttled{to, &r.bytesPerSecond}, from) // the servers handle broken connections
	r.drop(to)
	r.drop(from)
}

// throttled delays each write by the time that its data needs on a link.
type throttled struct {
	to             io.Writer
	bytesPerSecond *atomic.Int64
}

func (t throttled) Write(data []byte) (int, error) {
	if limit := t.bytesPerSecond.Load(); limit > 0 {
		<-time.After(time.Duration(len(data)) * time.Second / time.Duration(limit))
	}
	return t.to.Write(data)
}

// admitted reports whether the source is allowed, and if so tracks the connection.
func (r *relay) admitted(conn net.Conn, source string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.refused[source] || r.refused[""] {
		return false
	}
	r.open[conn] = source
	return true
}

func (r *relay) drop(conn net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.open, conn)
	_ = conn.Close()
}

// refuse closes the connections of a server, or all for "", and lets no new ones through.
func (r *relay) refuse(source string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refused[source] = true
	for conn, of := range r.open {
		if source == "" || of == source {
			_ = conn.Close()
		}
	}
}

func (r *relay) admit(source string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.refused, source)
}

func (r *relay) close() error {
	err := r.listener.Close()
	r.refuse("")
	r.done.Wait()
	return err
}
