package access

import (
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
)

// A principal is a user of an account, or another account that is linked to it by imports.
type principal struct {
	Entry
	publish, subscribe filter
	// isAccount is true for another account. It receives the replies of a service without any subscription here.
	isAccount bool
}

func userWith(entry Entry, permissions jwt.Permissions) principal {
	return principal{Entry: entry, publish: filterOf(permissions.Pub), subscribe: filterOf(permissions.Sub)}
}

// A stream has the settings of a stream that determine who has access.
type stream struct {
	name string
	// created is the creation time as a resource's status has it.
	created  string
	subjects []string
	// republished has the subject to which the stream sends each stored message, if any.
	republished []string
	// deliveries has the deliver subjects of its push consumers.
	deliveries         []string
	isSealed, isDirect bool
}

func streamOf(name string, settings config.Config) stream {
	s := stream{
		name: name, subjects: settings.Texts("subjects"),
		isSealed: settings["sealed"] == true, isDirect: settings["allow_direct"] == true,
	}
	if republish, isSet := settings["republish"].(map[string]any); isSet {
		tokens := strings.Split(config.Config(republish).Text("dest"), ".")
		for i, token := range tokens {
			if strings.HasPrefix(token, "{{") || (len(token) > 1 && strings.Trim(token, "0123456789") == "$") {
				tokens[i] = "*"
			}
		}
		s.republished = []string{strings.Join(tokens, ".")}
	}
	return s
}

// requests returns the subjects of the JetStream API, with the stream's name in place of each %.
func (s stream) requests(endpoints ...string) []string {
	return lists.Map(endpoints, func(endpoint string) string {
		return "$JS.API." + strings.ReplaceAll(endpoint, "%", s.name)
	})
}

// accessOf returns what a principal can do with the stream, and the restrictions of that.
func (s stream) accessOf(p principal) (allowed []Action, details []string) {
	allow := func(action Action, isAllowed bool, restriction string) {
		if isAllowed {
			allowed = append(allowed, action)
		}
		if isAllowed && restriction != "" {
			details = append(details, string(action)+": "+restriction)
		}
	}

	store := Publish
	if strings.HasPrefix(s.name, "KV_") || strings.HasPrefix(s.name, "OBJ_") {
		store = Write
	}
	allow(store, !s.isSealed && p.publish.hasAny(s.subjects...), p.publish.restriction(s.subjects))

	receives := p.isAccount || p.subscribe.hasAny(">")
	reads := s.requests("STREAM.MSG.GET.%", "STREAM.SNAPSHOT.%", "CONSUMER.CREATE.%", "CONSUMER.CREATE.%.>",
		"CONSUMER.DURABLE.CREATE.%.*")
	if s.isDirect {
		reads = append(reads, s.requests("DIRECT.GET.%", "DIRECT.GET.%.>")...)
	}
	allow(Read, receives && p.publish.hasAny(reads...), "")

	fetches := p.publish.within(s.requests("CONSUMER.MSG.NEXT.%.*")...)
	consumers := lists.Map(fetches, func(subject string) string { return subject[strings.LastIndex(subject, ".")+1:] })
	pushed := p.subscribe.within(s.deliveries...)
	only := ""
	if !slices.Contains(consumers, "*") {
		only = msgfmt.Names(append(consumers, pushed...))
	}
	allow(Consume, (receives && len(fetches) > 0) || len(pushed) > 0, only)

	live := slices.Concat(s.subjects, s.republished)
	allow(Subscribe, p.subscribe.hasAny(live...), p.subscribe.restriction(live))

	// The server checks no permission when a stream names another one of its account as a source.
	definitions := []string{"STREAM.CREATE.%", "STREAM.UPDATE.%"}
	others := filter{allow: p.publish.allow, deny: slices.Concat(p.publish.deny, s.requests(definitions...))}
	allow(Copy, others.hasAny(stream{name: "*"}.requests(definitions...)...), "")

	changes := s.requests("STREAM.UPDATE.%", "STREAM.DELETE.%", "STREAM.MSG.DELETE.%")
	if !strings.HasPrefix(s.name, "OBJ_") { // clients purge to delete an object
		changes = append(changes, s.requests("STREAM.PURGE.%")...)
	} else if !slices.Contains(allowed, Write) {
		allow(Write, p.publish.hasAny(s.requests("STREAM.PURGE.%")...), "only deleting")
	}
	allow(Manage, p.publish.hasAny(changes...), "")
	return allowed, details
}
