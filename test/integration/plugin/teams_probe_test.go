//go:build integration

package plugin

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-dev/holdfast/internal/cli/access"
)

// A probedStream has a subject for each case that the random permissions can tell apart.
type probedStream struct {
	ref, name string
	subjects  []string
	store     access.Action
}

var probedStreams = []probedStream{
	{
		ref: "natsstream/orders", name: "ORDERS", store: access.Publish,
		subjects: []string{"orders.us.new", "orders.eu.new", "orders.zz.new", "orders.eu.old.a", "orders.eu.old.a.b"},
	},
	{
		ref: "natskeyvalue/config", name: "KV_config", store: access.Write,
		subjects: []string{"$KV.config.a", "$KV.config.z"},
	},
}

// randomPermissions returns the field permissions of a NatsUser or a static user.
func randomPermissions(random *rand.Rand) string {
	pick := func(from ...string) string {
		var fields []string
		for i, name := range []string{"allow", "deny"} {
			random.Shuffle(len(from), func(a, b int) { from[a], from[b] = from[b], from[a] })
			if count := random.IntN(4 - i); count > 0 {
				fields = append(fields, name+": "+quoted(from[:count]))
			}
		}
		return "{" + strings.Join(fields, ", ") + "}"
	}

	declared := []string{
		"", "", "", `streams: [{name: ORDERS, publish: ["orders.us.*"]}]`, "streams: [{name: ORDERS, consumers: [worker]}]",
		"streams: [{name: ORDERS, createConsumers: true}]", "keyValueBuckets: [{name: config, access: Read}]",
		"keyValueBuckets: [{name: config, access: ReadWrite}]",
	}[random.IntN(8)]
	if declared != "" {
		declared = ", jetstream: {inboxPrefix: _INBOX_app, " + declared + "}"
	}
	publish := pick(">", "orders.>", "orders.*.new", "orders.eu.>", "orders.*.*.*", "*.us.new", "$KV.config.>",
		"$KV.*.a", "$JS.API.>", "$JS.API.STREAM.>", "$JS.API.CONSUMER.>", "$JS.API.STREAM.MSG.GET.*",
		"$JS.API.DIRECT.GET.KV_config.>", "$JS.API.CONSUMER.MSG.NEXT.ORDERS.worker", "$JS.API.STREAM.PURGE.ORDERS")
	subscribe := pick(">", "_INBOX.>", "orders.eu.>", "orders.*.new", "$KV.>")
	return fmt.Sprintf("permissions: {publish: %s, subscribe: %s%s}", publish, subscribe, declared)
}

// A prober finds out what a client can do by trying it.
type prober struct {
	*fixture
	admin  jetstream.JetStream
	conn   *nats.Conn
	stream probedStream
}

// accepts reports whether the server accepts what send does. It reports a violation before it answers a flush.
func (p prober) accepts(send func() error) bool {
	before := p.conn.LastError()
	p.Must(send())
	p.Must(p.conn.FlushTimeout(time.Minute))
	return errors.Is(p.conn.LastError(), before)
}

// listen subscribes to those of the subjects that the server allows.
func (p prober) listen(subjects ...string) (subscriptions []*nats.Subscription) {
	for _, subject := range subjects {
		var subscription *nats.Subscription
		isAccepted := p.accepts(func() (err error) {
			subscription, err = p.conn.SubscribeSync(subject)
			return err
		})
		if isAccepted {
			subscriptions = append(subscriptions, subscription)
		}
	}
	return subscriptions
}

func (p prober) stop(subscriptions []*nats.Subscription) {
	for _, subscription := range subscriptions {
		p.Must(subscription.Unsubscribe())
	}
}

// stores reports whether the stream stores a message that the client publishes to any of its subjects.
func (p prober) stores() bool {
	// The stream has processed the client's messages when it acknowledges a later one.
	mark := func() uint64 {
		ack, err := p.admin.Publish(p.Context(), p.stream.subjects[0], nil)
		p.Must(err)
		return ack.Sequence
	}
	before := mark()
	for _, subject := range p.stream.subjects {
		p.accepts(func() error { return p.conn.Publish(subject, nil) })
	}
	return mark() > before+1
}

// receives reports whether the client gets a message that another one publishes to the stream.
func (p prober) receives() bool {
	subscriptions := p.listen(p.stream.subjects...)
	defer p.stop(subscriptions)
	for _, subject := range p.stream.subjects {
		p.ok(p.admin.Publish(p.Context(), subject, nil))
	}
	p.Must(p.admin.Conn().FlushTimeout(time.Minute))
	p.Must(p.conn.FlushTimeout(time.Minute))
	return slices.ContainsFunc(subscriptions, func(subscription *nats.Subscription) bool {
		count, _, _ := subscription.Pending()
		return count > 0
	})
}

func (p prober) subjectOf(endpoint string) string {
	return "$JS.API." + strings.ReplaceAll(endpoint, "%", p.stream.name)
}

// isAnswered reports whether JetStream answers a request to any of the endpoints, on any subject.
func (p prober) isAnswered(body string, endpoints ...string) bool {
	inboxes := p.listen("_INBOX.r", "_INBOX_app.r", "zz.r", "orders.eu.r", "$KV.r", "orders.zz.new")
	defer p.stop(inboxes)
	return len(inboxes) > 0 && slices.ContainsFunc(endpoints, func(endpoint string) bool {
		isAccepted := p.accepts(func() error {
			return p.conn.PublishRequest(p.subjectOf(endpoint), inboxes[0].Subject, []byte(body))
		})
		if isAccepted {
			p.ok(inboxes[0].NextMsg(time.Minute))
		}
		return isAccepted
	})
}

// reaches reports whether the server accepts a request to any of the endpoints. The request has no effect.
func (p prober) reaches(endpoints ...string) bool {
	return slices.ContainsFunc(endpoints, func(endpoint string) bool {
		return p.accepts(func() error { return p.conn.Publish(p.subjectOf(endpoint), []byte("invalid")) })
	})
}

// try returns what a user of the stream's account can do, in the order of the plugin.
func (p prober) try() (can []access.Action) {
	record := func(action access.Action, isAllowed bool) {
		if isAllowed {
			can = append(can, action)
		}
	}

	reads := p.isAnswered(`{"last_by_subj": "`+p.stream.subjects[0]+`"}`, "STREAM.MSG.GET.%", "STREAM.SNAPSHOT.%") ||
		p.isAnswered(`{"stream_name": "`+p.stream.name+`", "config": {}}`, "CONSUMER.CREATE.%") ||
		(p.stream.store == access.Write && p.isAnswered("", "DIRECT.GET.%."+p.stream.subjects[0]))
	record(p.stream.store, p.stores())
	record(access.Read, reads)
	record(access.Consume,
		p.isAnswered(`{"batch": 1, "no_wait": true}`, "CONSUMER.MSG.NEXT.%.worker", "CONSUMER.MSG.NEXT.%.other"))
	record(access.Subscribe, p.receives())
	record(access.Copy, p.reaches("STREAM.CREATE.COPY"))
	record(access.Manage, p.reaches("STREAM.PURGE.%", "STREAM.UPDATE.%", "STREAM.MSG.DELETE.%", "STREAM.DELETE.%"))
	return can
}

// tryFromAnotherAccount is like try, for a client whose account imports only the subjects of messages.
func (p prober) tryFromAnotherAccount() (can []access.Action) {
	if p.stores() {
		can = append(can, p.stream.store)
	}
	if p.receives() {
		can = append(can, access.Subscribe)
	}
	return can
}
