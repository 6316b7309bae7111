package safeconn

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

// AuditPattern selects the advisory that NATS publishes for each request to the JetStream API. Its topic is the end of
// the request's subject, such as API.CONSUMER.INFO.orders.billing. The connection's own requests are left out.
const AuditPattern = "API"

// GivenUpTopic starts the topic of the advisory about a message that has used up its delivery attempts.
const GivenUpTopic = "CONSUMER.MAX_DELIVERIES."

// An Advisory is an event of JetStream.
type Advisory struct {
	// Topic is the end of its subject, such as STREAM.DELETED.orders.
	Topic string
	// Sequence is that of the message in an advisory with GivenUpTopic, and otherwise 0.
	Sequence uint64
}

const (
	advisoryPrefix = "$JS.EVENT.ADVISORY."
	// A subscription ends after advisoryBatch messages, and is renewed at most once per advisoryPeriod. The server counts
	// them, so an account whose clients delete thousands of consumers per second does not flood the connection.
	advisoryBatch  = 2000
	advisoryPeriod = 10 * time.Second
	// batchCredit allows for large advisories, because the audit of a request repeats its reply.
	batchCredit = 4 * advisoryBatch
	// maxAdvisoryCredit is enough for eight subscriptions.
	maxAdvisoryCredit = 8 * batchCredit
	// auditHead is enough for the fields of an audit that precede auditBodies.
	auditHead = 2 << 10
)

// auditBodies finds the request and the reply in an audit. They follow its client and its subject.
var auditBodies = regexp.MustCompile(`,"(?:request|response)":`)

// WatchAdvisories calls notify with each JetStream advisory that matches pattern, until the connection closes.
//
// It misses advisories that exceed the rate limit, and all of them if the server refuses the subscription.
func WatchAdvisories(connection *nats.Conn, pattern string, notify func(Advisory)) error {
	renewal := time.Now().Add(advisoryPeriod)
	subscription, err := connection.Subscribe(advisoryPrefix+pattern, func(message *nats.Msg) {
		if topic := topicOf(message, connection.Opts.Name); topic != "" {
			notify(Advisory{Topic: topic, Sequence: sequenceOf(message)})
		}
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

// sequenceOf returns the sequence of the message that an advisory is about, or 0.
func sequenceOf(message *nats.Msg) uint64 {
	var advisory struct {
		Sequence uint64 `json:"stream_seq"`
	}
	if strings.HasPrefix(message.Subject, advisoryPrefix+GivenUpTopic) {
		_ = json.Unmarshal(message.Data, &advisory) // any client can publish anything
	}
	return advisory.Sequence
}

// topicOf returns "" for an audit that is unreadable, or about a request of the client named self.
func topicOf(message *nats.Msg, self string) string {
	if topic := strings.TrimPrefix(message.Subject, advisoryPrefix); topic != AuditPattern {
		return topic
	}

	var audit struct {
		Client struct {
			Name string `json:"name"`
		} `json:"client"`
		Subject string `json:"subject"`
	}
	head := auditBodies.Split(string(message.Data), 2)[0]
	if err := json.Unmarshal([]byte(head+"}"), &audit); err != nil || audit.Client.Name == self {
		return ""
	}
	return strings.TrimPrefix(audit.Subject, "$JS.")
}

// grantAdvisories lets the server send a batch for each subscription in data. The caller must hold c.mu.
func (c *conn) grantAdvisories(data []byte) {
	subscriptions := bytes.Count(data, []byte("SUB "+advisoryPrefix))
	c.advisoryCredit = min(c.advisoryCredit+subscriptions*batchCredit, maxAdvisoryCredit)
}

// readAdvisory reports whether line announces an advisory that the client has subscribed to. If so, it stores the
// message in c.checked, with only the part of the payload that topicOf and sequenceOf need.
func (c *conn) readAdvisory(line []byte, announcedSize string) (isAdvisory bool, err error) {
	fields := bytes.Split(line, []byte(" ")) // the verb, the subject, the subscription and more
	size, _ := strconv.Atoi(announcedSize)
	if !bytes.HasPrefix(fields[1], []byte(advisoryPrefix)) || size > maxMessage {
		return false, nil
	}
	if allowed := c.spendAdvisoryCredit(1 + size/bytesPerCredit); !allowed {
		return false, nil
	}

	var head []byte
	topic := strings.TrimPrefix(string(fields[1]), advisoryPrefix)
	if topic == AuditPattern || strings.HasPrefix(topic, GivenUpTopic) {
		head, err = c.from.Peek(min(size, auditHead))
		if err != nil {
			return true, err
		}
	}

	message := fmt.Appendf(nil, "MSG %s %s %d\r\n%s\r\n", fields[1], fields[2], len(head), head)
	if _, err := io.CopyN(io.Discard, c.from, int64(size+len("\r\n"))); err != nil {
		return true, err
	}
	c.checked = append(c.checked, message)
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
