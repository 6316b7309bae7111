// Package safeconn connects to NATS servers that cannot be trusted.
//
// nats.go allocates whatever size a server announces, in a goroutine whose panic ends the process. This package sits
// between the library and the network, and passes on only complete, well-formed operations that fit the memory budget.
// To see them in plain text, it handles TLS and WebSocket itself. Its connections are for requests. The only
// subscriptions that they support are those of WatchAdvisories.
package safeconn

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

const (
	// maxMessage is the most that nats-server queues for one client by default.
	maxMessage = 64 << 20
	// maxLine is enough for an INFO with the addresses of several hundred servers.
	maxLine = 16 << 10
	// headerFactor converts the text of headers to the memory of their map.
	headerFactor = 16
	// linger is how long a message stays charged after delivery. By then it has left the library's queues.
	linger = 2 * time.Second
	// replyWindow is how long after the last request a message is accepted.
	replyWindow = 2 * time.Minute
	// A server may send idleCredit operations between two pings of the client, and requestCredit more for each request,
	// which every server of a supercluster may answer.
	idleCredit    = 256
	requestCredit = 1024
	maxCredit     = 16 * requestCredit
	// bytesPerCredit prices a message that is discarded for lack of memory.
	bytesPerCredit = 256 << 10
)

// ErrRejected means that the connection was closed because of what the server sent.
var ErrRejected = errors.New("the controller rejected the server's data")

// These patterns are stricter than the library's parser, so that both agree on where each operation ends.
var (
	controlLine = regexp.MustCompile(`^(?:PING|PONG|\+OK|(?:INFO|-ERR) [^\r]+)\r\n$`)
	messageLine = regexp.MustCompile(`^(?:MSG \S+ \d+ (?:\S* )?|HMSG \S+ \d+ (?:\S* )?(\d+) )(\d+)\r\n$`)
)

// A conn checks what a server sends.
type conn struct {
	net.Conn
	from  *bufio.Reader
	lease *memlimit.Lease
	// guard is nil if the connection may publish anything.
	guard Guard
	// checked is what the library has not read yet of the current operation.
	checked net.Buffers

	// mu is held during a write. That pauses reading, because the library processes no replies while it writes.
	mu        sync.Mutex
	credit    int
	requested time.Time
	// advisoryCredit is the number of advisories that the client's subscriptions still allow.
	advisoryCredit int
}

// Read returns only data that has been checked.
func (c *conn) Read(p []byte) (int, error) {
	for len(c.checked) == 0 {
		if err := c.readOperation(); err != nil {
			return 0, err
		}
	}
	n, _ := c.checked.Read(p) // io.EOF only marks the end of the operation
	return n, nil
}

// Write sends data, and allows the server to answer it.
func (c *conn) Write(p []byte) (int, error) {
	if c.guard != nil {
		if err := checkPublished(c.guard, p); err != nil {
			_ = c.Conn.Close() // the library reports no failed write to the request, which would wait for its timeout
			return 0, err
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.grantAdvisories(p)
	if requests := bytes.Count(p, []byte("PUB ")); requests > 0 {
		c.credit = min(c.credit+requests*requestCredit, maxCredit)
		c.requested = time.Now()
	} else if bytes.Contains(p, []byte("PING\r\n")) {
		c.credit = max(c.credit, idleCredit)
	}
	return c.Conn.Write(p)
}

// Close closes the connection and returns its memory.
func (c *conn) Close() error {
	defer c.lease.Release()
	return c.Conn.Close()
}

// readOperation reads and checks the server's next operation, and stores it in c.checked.
func (c *conn) readOperation() error {
	line, err := c.from.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return fmt.Errorf("%w: a protocol line exceeds %d bytes", ErrRejected, maxLine)
	}
	if err != nil {
		return err
	}

	line = bytes.Clone(line)
	sizes := messageLine.FindSubmatch(line)
	isMessage := sizes != nil
	if !isMessage && !controlLine.Match(line) {
		return fmt.Errorf("%w: it is not the NATS protocol", ErrRejected)
	}

	if isMessage {
		if isAdvisory, err := c.readAdvisory(line, string(sizes[2])); isAdvisory {
			return err
		}
	}

	if allowed := c.spendCredit(1, isMessage); !allowed {
		return fmt.Errorf("%w: it was not requested", ErrRejected)
	}
	if !isMessage {
		c.checked = net.Buffers{line}
		return nil
	}

	header, _ := strconv.Atoi(string(sizes[1])) // 0 if there is none, and the largest int after an overflow
	size, _ := strconv.Atoi(string(sizes[2]))
	return c.readMessage(line, header, size)
}

// spendCredit charges an operation to the server, and reports whether the server was allowed to send it.
func (c *conn) spendCredit(amount int, isMessage bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.credit -= amount
	return c.credit >= 0 && (!isMessage || time.Since(c.requested) < replyWindow)
}

// readMessage reads the payload that line announces. It discards a message that does not fit the memory budget.
func (c *conn) readMessage(line []byte, header, size int) error {
	if size > maxMessage || header > min(size, memlimit.MaxHeaderBytes) {
		return fmt.Errorf("%w: a message exceeds 64 MiB, or its headers 16 KiB", ErrRejected)
	}

	terminated := size + len("\r\n")
	rest := io.LimitReader(c.from, int64(terminated))
	payload, err := c.lease.ReadAll(rest, terminated)
	charged := 2 * len(payload) // by ReadAll
	queued := len(line) + header*headerFactor + size
	if err == nil {
		err = c.lease.Add(queued - charged)
	}

	switch {
	case errors.Is(err, memlimit.ErrExhausted):
		// Only this request fails, because other tenants may share the connection.
		if refundErr := c.lease.Add(-charged); refundErr != nil {
			return fmt.Errorf("%w: %w", ErrRejected, err)
		}

		if allowed := c.spendCredit(size/bytesPerCredit, true /* isMessage */); !allowed {
			return fmt.Errorf("%w: %w", ErrRejected, err)
		}
		_, err = io.Copy(io.Discard, rest)
		return err
	case err != nil:
		return err
	case len(payload) < terminated:
		return net.ErrClosed
	case string(payload[size:]) != "\r\n":
		return fmt.Errorf("%w: a message does not have its announced size", ErrRejected)
	}

	time.AfterFunc(linger, func() { _ = c.lease.Add(-queued) }) // fails only if the lease has ended
	c.checked = net.Buffers{line, payload}
	return nil
}
