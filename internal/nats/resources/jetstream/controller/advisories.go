package controller

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/safeconn"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/progress"
)

// The advisories that the controller subscribes to. The names of a stream, and of a consumer, follow.
const (
	streamDeleted   = "STREAM.DELETED."
	streamUpdated   = "STREAM.UPDATED."
	restoreStarted  = "STREAM.RESTORE_CREATE."
	consumerDeleted = "CONSUMER.DELETED."
	consumerPaused  = "CONSUMER.PAUSE."
	consumerWritten = "API.CONSUMER.CREATE."
	// The names of a stream and a consumer follow.
	messageGivenUp    = safeconn.GivenUpTopic
	messageTerminated = "CONSUMER.MSG_TERMINATED."
	// The audits of the requests that shorten a list of dead letters. Its name follows.
	messageDeleted = "API.STREAM.MSG.DELETE."
	streamPurged   = "API.STREAM.PURGE."
)

// consumerRequest matches the audit of a request that creates or updates a consumer, and captures the two names. NATS
// has no other advisory for such an update.
var consumerRequest = regexp.MustCompile(`^API\.CONSUMER\.(?:DURABLE\.)?CREATE\.([^.]+\.[^.]+)`)

// advisoryDelay joins the advisories of one change, and lets a client that replaces an object finish.
const advisoryDelay = time.Second

// failureInterval is the shortest time between two reconciles for advisories about single messages. Each writes the
// status, and an application can fail on every message.
const failureInterval = 10 * time.Second

// advisories reconciles a resource soon after a client has changed or deleted its server object. An advisory is only a
// hint, because any client of the account can publish one. The resync finds what the advisories miss.
type advisories struct {
	mu        sync.Mutex
	listeners map[listenerKey]*listener
	feeds     map[client.ObjectKey]*feed
}

type listenerKey struct {
	trigger  *trigger
	resource client.ObjectKey
}

// A listener is a resource that waits for advisories.
type listener struct {
	listenerKey

	connection client.ObjectKey
	topics     []string
	// noticed is the time of the last advisory. pending starts the reconcile that follows it, at the time due.
	noticed, due time.Time
	pending      *time.Timer
	// tally counts the messages that were given up since the last reconcile. countDue is the time of the reconcile that
	// follows the last advisory about a message.
	tally    progress.Tally
	countDue time.Time
}

// A feed has the subscriptions and the listeners of one NatsConnection. A connection without listeners, such as that
// of a balancer, subscribes to nothing.
type feed struct {
	conn *nats.Conn
	// subscribed has the patterns to which conn is subscribed.
	subscribed map[string]bool
	byTopic    map[string]map[*listener]bool
}

// listen registers a resource for the topics, and returns the time of its last advisory.
func (a *advisories) listen(key listenerKey, connection client.ObjectKey, topics []string) time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	if known := a.listeners[key]; known != nil && known.connection == connection && slices.Equal(known.topics, topics) {
		return known.noticed
	}

	a.remove(key)
	if a.listeners == nil {
		a.listeners = map[listenerKey]*listener{}
		a.feeds = map[client.ObjectKey]*feed{}
	}
	if a.feeds[connection] == nil {
		a.feeds[connection] = &feed{byTopic: map[string]map[*listener]bool{}}
	}

	l := &listener{listenerKey: key, connection: connection, topics: topics}
	a.listeners[key] = l
	byTopic := a.feeds[connection].byTopic
	for _, topic := range topics {
		if byTopic[topic] == nil {
			byTopic[topic] = map[*listener]bool{}
		}
		byTopic[topic][l] = true
	}
	return time.Time{}
}

// forget ends the registration of a resource.
func (a *advisories) forget(key listenerKey) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.remove(key)
}

func (a *advisories) remove(key listenerKey) {
	l := a.listeners[key]
	if l == nil {
		return
	}

	delete(a.listeners, key)
	byTopic := a.feeds[l.connection].byTopic
	for _, topic := range l.topics {
		delete(byTopic[topic], l)
		if len(byTopic[topic]) == 0 {
			delete(byTopic, topic)
		}
	}
}

// forgetConnection drops a deleted NatsConnection with its listeners.
func (a *advisories) forgetConnection(connection client.ObjectKey) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.listeners, func(_ listenerKey, l *listener) bool { return l.connection == connection })
	delete(a.feeds, connection)
}

// claim returns those of the patterns to which conn is not subscribed yet. The caller must subscribe to them.
func (a *advisories) claim(connection client.ObjectKey, conn *nats.Conn, patterns []string) (missing []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f := a.feeds[connection]
	if f == nil || conn.IsClosed() {
		return nil
	}

	f.use(conn)
	for _, pattern := range patterns {
		if !f.subscribed[pattern] {
			f.subscribed[pattern] = true
			missing = append(missing, pattern)
		}
	}
	return missing
}

// connected tells the listeners of a NatsConnection about its current connection.
func (a *advisories) connected(connection client.ObjectKey, conn *nats.Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if f := a.feeds[connection]; f != nil {
		f.use(conn)
	}
}

// use switches the feed to conn. After a lost connection, every listener may have missed an advisory. Their reconciles
// also subscribe again. The caller must hold advisories.mu.
func (f *feed) use(conn *nats.Conn) {
	if f.conn == conn {
		return
	}

	if f.conn != nil {
		for _, listeners := range f.byTopic {
			for l := range listeners {
				l.notice()
			}
		}
	}
	f.conn = conn
	f.subscribed = map[string]bool{}
}

// dispatch handles an advisory.
func (a *advisories) dispatch(connection client.ObjectKey, advisory safeconn.Advisory) {
	topic := advisory.Topic
	if names := consumerRequest.FindStringSubmatch(topic); names != nil {
		topic = consumerWritten + names[1]
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	f := a.feeds[connection]
	if f == nil {
		return
	}

	// A restore first deletes the stream. Creating it again before the restore has ended would make that fail.
	if stream, isRestore := strings.CutPrefix(topic, restoreStarted); isRestore {
		for l := range f.byTopic[streamDeleted+stream] {
			l.cancel()
		}
		return
	}

	isAboutMessage := slices.ContainsFunc([]string{messageGivenUp, messageTerminated, messageDeleted},
		func(prefix string) bool { return strings.HasPrefix(topic, prefix) })
	for l := range f.byTopic[topic] {
		if sequence := progress.Signed(advisory.Sequence); sequence > 0 {
			l.tally = l.tally.With(sequence)
		}
		if isAboutMessage {
			l.noticeMessage()
		} else {
			l.notice()
		}
	}
}

// takeTally returns and resets the count of a consumer's messages that were given up.
func (a *advisories) takeTally(key listenerKey) (tally progress.Tally) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if l := a.listeners[key]; l != nil {
		tally = l.tally
		l.tally = progress.Tally{}
	}
	return tally
}

// noticeMessage is like notice, but keeps failureInterval between the reconciles.
func (l *listener) noticeMessage() {
	l.noticed = time.Now()
	if l.noticed.Before(l.countDue) {
		return
	}
	delay := max(advisoryDelay, l.countDue.Add(failureInterval).Sub(l.noticed))
	l.countDue = l.noticed.Add(delay)
	time.AfterFunc(delay, func() { l.trigger.enqueue(l.resource) })
}

// notice schedules a reconcile, unless one is about to start. Further advisories therefore cannot postpone it.
func (l *listener) notice() {
	l.noticed = time.Now()
	if l.noticed.Before(l.due) {
		return
	}
	l.due = l.noticed.Add(advisoryDelay)
	l.pending = time.AfterFunc(advisoryDelay, func() { l.trigger.enqueue(l.resource) })
}

// cancel withdraws the reconcile that notice has scheduled, if it has not started.
func (l *listener) cancel() {
	if l.pending != nil {
		l.pending.Stop()
	}
	l.due = time.Time{}
}

// watch makes advisories about the server object reconcile the resource. It returns the time of the last one.
func (s *session) watch(ctx context.Context) time.Time {
	name := s.Spec.ServerName()
	topics := []string{streamDeleted + name, streamUpdated + name}
	patterns := []string{streamDeleted + "*", streamUpdated + "*", restoreStarted + "*"}
	if s.IsConsumer() {
		path := s.api.Stream + "." + name
		topics = []string{
			streamDeleted + s.api.Stream, consumerDeleted + path, consumerPaused + path, consumerWritten + path,
			messageGivenUp + path,
		}
		patterns = append(patterns, consumerDeleted+"*.*", consumerPaused+"*.*", safeconn.AuditPattern, messageGivenUp+"*.*")
	}
	if s.DeadLetters != nil {
		list := s.deadLetterList().Name()
		topics = append(topics, messageTerminated+s.api.Stream+"."+name, messageDeleted+list, streamPurged+list,
			streamDeleted+list)
		patterns = append(patterns, messageTerminated+"*.*")
	}

	all := s.advisories
	connection := s.connection
	noticed := all.listen(s.listenerOf(s.key), connection, topics)
	missing := all.claim(connection, s.conn, patterns)
	if len(missing) == 0 {
		return noticed
	}

	// The first request subscribes to all replies. It must come first, because an account can limit subscriptions.
	s.accounts.get(ctx, s.conn, s.api.Transport, s.accountMaxAge())
	if jswire.IsInboxDenied(s.conn.LastError()) { // another refusal would replace the error that explains the timeouts
		return noticed
	}

	for _, pattern := range missing {
		// This fails only on a closed connection. A server's refusal arrives later, and leaves the resync.
		_ = safeconn.WatchAdvisories(s.conn, pattern, func(a safeconn.Advisory) { all.dispatch(connection, a) })
	}
	return noticed
}

func (r *reconciler) listenerOf(resource client.ObjectKey) listenerKey {
	return listenerKey{trigger: r.advised, resource: resource}
}
