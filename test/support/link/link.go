// Package link puts a slow or failing network between a client and the test's own API server.
package link

import (
	"context"
	"net"
	"net/url"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

const (
	chunkBytes = 32 << 10
	// chunksInFlight is large enough that the delay does not limit the bandwidth.
	chunksInFlight = 256
)

// A Link is a TCP proxy on the loopback interface.
type Link struct {
	// Config reaches the API server through the link.
	Config *rest.Config

	target string
	delay  time.Duration
	done   sync.WaitGroup

	mu sync.Mutex
	// flowing is closed unless the link is stalled.
	flowing chan struct{}
	// open is cancelled while the link is cut.
	open context.Context
	cut  context.CancelFunc
}

// To returns a link that delays all data by the given time in each direction. It ends with the test.
func To(tb testing.TB, server *rest.Config, delay time.Duration) *Link {
	tb.Helper()
	listener := must.Return(net.Listen("tcp", "127.0.0.1:0"))(tb)
	l := &Link{
		Config: rest.CopyConfig(server), target: must.Return(url.Parse(server.Host))(tb).Host, delay: delay,
		flowing: make(chan struct{}),
	}
	l.Config.Host = "https://" + listener.Addr().String()
	l.Restore()

	l.done.Go(func() { l.accept(listener) })
	tb.Cleanup(func() {
		_ = listener.Close()
		l.Cut()
		l.done.Wait()
	})
	return l
}

// Stall holds back all data, like a server that is frozen. The data arrives after Restore.
func (l *Link) Stall() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flowing = make(chan struct{})
}

// Cut closes every connection, and each new one at once, like a server that has exited.
func (l *Link) Cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut()
}

// Restore ends Stall and Cut.
func (l *Link) Restore() {
	l.mu.Lock()
	defer l.mu.Unlock()

	select {
	case <-l.flowing:
	default:
		close(l.flowing)
	}
	if l.open == nil || l.open.Err() != nil {
		l.open, l.cut = context.WithCancel(context.Background())
	}
}

func (l *Link) state() (open context.Context, flowing <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.open, l.flowing
}

func (l *Link) accept(listener net.Listener) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return // the test has ended
		}
		l.done.Go(func() { l.serve(client) })
	}
}

func (l *Link) serve(client net.Conn) {
	defer client.Close()
	open, _ := l.state()
	ctx, hangUp := context.WithCancel(open)
	defer hangUp()

	server, err := (&net.Dialer{}).DialContext(ctx, "tcp", l.target)
	if err != nil {
		return
	}
	defer server.Close()

	for from, to := range map[net.Conn]net.Conn{client: server, server: client} {
		chunks := make(chan chunk, chunksInFlight)
		l.done.Go(func() { l.receive(ctx, from, chunks) })
		l.done.Go(func() {
			defer hangUp()
			l.deliver(ctx, chunks, to)
		})
	}
	<-ctx.Done()
}

// A chunk is the data of one read.
type chunk struct {
	data []byte
	due  time.Time
}

func (l *Link) receive(ctx context.Context, from net.Conn, chunks chan<- chunk) {
	defer close(chunks)
	for {
		data := make([]byte, chunkBytes)
		n, err := from.Read(data)
		if err != nil {
			return
		}

		select {
		case chunks <- chunk{data: data[:n], due: time.Now().Add(l.delay)}:
		case <-ctx.Done():
			return
		}
	}
}

func (l *Link) deliver(ctx context.Context, chunks <-chan chunk, to net.Conn) {
	for next := range chunks {
		<-time.After(time.Until(next.due))
		_, flowing := l.state()
		select {
		case <-flowing:
		case <-ctx.Done():
			return
		}

		if _, err := to.Write(next.data); err != nil {
			return
		}
	}
}
