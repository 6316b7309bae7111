package safeconn

import (
	"bytes"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	advisoryPrefix = "$JS.EVENT.ADVISORY."
	// A subscription ends after advisoryBatch messages, and is renewed at most once per advisoryPeriod. The server counts
	// them, so an account whose clients delete thousands of consumers per second does not flood the connection.
	advisoryBatch  = 2000
	advisoryPeriod = 10 * time.Second
	// maxAdvisoryCredit is enough for eight subscriptions.
	maxAdvisoryCredit = 8 * advisoryBatch
)

// WatchAdvisories calls notify with the topic of each JetStream advisory that matches pattern, until the connection
// closes. A topic is the end of a subject, such as STREAM.DELETED.orders.
//
// It misses advisories that exceed the rate limit, and all of them if the server refuses the subscription.
func WatchAdvisories(connection *nats.Conn, pattern string, notify func(topic string)) error {
	renewal := time.Now().Add(advisoryPeriod)
	subscription, err := connection.Subscribe(advisoryPrefix+pattern, func(message *nats.Msg) {
		notify(strings.TrimPrefix(message.Subject, advisoryPrefix))
	})
	if err != nil {
		return err
	}

	subscription.SetClosedHandler(func(string) {
		time.AfterFunc(time.Until(renewal), func() {
			_ = WatchAdvisories(connection, pattern, notify) // fails only if the connection is closed
		})
	})
	return subscription.AutoUnsubscribe(advisoryBatch)
}

// grantAdvisories lets the server send a batch for each subscription in data. The caller must hold c.mu.
func (c *conn) grantAdvisories(data []byte) {
	subscriptions := bytes.Count(data, []byte("SUB "+advisoryPrefix))
	c.advisoryCredit = min(c.advisoryCredit+subscriptions*advisoryBatch, maxAdvisoryCredit)
}

// readAdvisory reports whether line announces an advisory that the client has subscribed to. If so, it discards the
// payload, which no subscriber needs, and stores an empty message in c.checked.
func (c *conn) readAdvisory(line []byte, announcedSize string) (isAdvisory bool, err error) {
	fields := bytes.Split(line, []byte(" ")) // the verb, the subject, the subscription and more
	size, _ := strconv.Atoi(announcedSize)
	if !bytes.HasPrefix(fields[1], []byte(advisoryPrefix)) || size > maxMessage {
		return false, nil
	}
	if allowed := c.spendAdvisoryCredit(1 + size/bytesPerCredit); !allowed {
		return false, nil
	}

	if _, err := io.CopyN(io.Discard, c.from, int64(size+len("\r\n"))); err != nil {
		return true, err
	}
	c.checked = append(c.checked, fmt.Appendf(nil, "MSG %s %s 0\r\n\r\n", fields[1], fields[2]))
	return true, nil
}

func (c *conn) spendAdvisoryCredit(amount int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.advisoryCredit < amount {
		return false
	}
	c.advisoryCredit -= amount
	return true
}
