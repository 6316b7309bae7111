// Package jsaccess derives the subjects that a client needs for the streams and buckets that it declares by name.
//
// docs/reference/nats-permissions.md lists the subjects. Removing one from this package revokes every NatsUser that has
// it.
package jsaccess

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"
	"k8s.io/utils/ptr"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

const (
	apiPrefix = "$JS.API."
	kvPrefix  = "$KV."
)

// Extend returns the permissions with the subjects of access added to their allow lists, so that everything else is
// denied. It returns them unchanged if access is nil. If access is invalid, it returns an error and permissions that
// deny everything.
func Extend(permissions jwt.Permissions, access *natsv1beta1.JetStreamAccess) (jwt.Permissions, error) {
	if access == nil {
		return permissions, nil
	}
	if err := validate(*access); err != nil {
		nothing := jwt.Permission{Deny: []string{">"}}
		return jwt.Permissions{Pub: nothing, Sub: nothing}, fmt.Errorf("permissions.jetstream is invalid: %w", err)
	}

	derived := subjectsOf(*access)
	permissions.Pub = jwt.Permission{
		Allow: union(permissions.Pub.Allow, derived, inDomain(access.Domain, derived)),
		Deny:  union(permissions.Pub.Deny, inDomain(access.Domain, permissions.Pub.Deny)),
	}
	permissions.Sub.Allow = union(permissions.Sub.Allow, []string{access.InboxPrefix + ".>"})
	return permissions, nil
}

// union returns a new list without duplicates.
func union(lists ...[]string) jwt.StringList {
	var all jwt.StringList
	all.Add(slices.Concat(lists...)...)
	return all
}

// subjectsOf returns the subjects to publish to for a client that selects no domain.
func subjectsOf(access natsv1beta1.JetStreamAccess) []string {
	// Clients check that JetStream is enabled, and look up the stream that has a subject.
	subjects := []string{apiPrefix + "INFO", apiPrefix + "STREAM.NAMES"}
	for _, stream := range access.Streams {
		subjects = append(subjects, useStream(stream)...)
	}

	for _, bucket := range access.KeyValueBuckets {
		subjects = append(subjects, readAll("KV_"+bucket.Name)...)
		if bucket.Access == natsv1beta1.AccessReadWrite {
			subjects = append(subjects, kvPrefix+bucket.Name+".>")
		}
	}

	for _, store := range access.ObjectStores {
		stream := "OBJ_" + store.Name
		subjects = append(subjects, readAll(stream)...)
		if store.Access == natsv1beta1.AccessReadWrite {
			// Clients purge the chunks of an object when they replace or delete it.
			subjects = append(subjects, "$O."+store.Name+".>", apiPrefix+"STREAM.PURGE."+stream)
		}
	}
	return subjects
}

func useStream(access natsv1beta1.StreamAccess) []string {
	stream := string(access.Name)
	subjects := []string{apiPrefix + "STREAM.INFO." + stream}
	for _, subject := range access.Publish {
		subjects = append(subjects, string(subject))
	}

	if ptr.Deref(access.CreateConsumers, false) {
		return append(subjects, readAll(stream)...)
	}
	for _, consumer := range access.Consumers {
		subjects = append(subjects, consume(stream, string(consumer))...)
	}
	return subjects
}

// readAll returns the subjects for getting any message of a stream, and for creating consumers. Watchers and ordered
// consumers have random names, so the subjects cover every consumer of the stream.
func readAll(stream string) []string {
	return append([]string{
		apiPrefix + "STREAM.INFO." + stream,
		apiPrefix + "STREAM.MSG.GET." + stream,
		apiPrefix + "DIRECT.GET." + stream,
		apiPrefix + "DIRECT.GET." + stream + ".>",
		apiPrefix + "CONSUMER.CREATE." + stream,
		apiPrefix + "CONSUMER.CREATE." + stream + ".>",
		apiPrefix + "CONSUMER.DURABLE.CREATE." + stream + ".*",
		apiPrefix + "CONSUMER.DELETE." + stream + ".*",
	}, consume(stream, "*")...)
}

// consume returns the subjects for reading from an existing consumer.
//
// Acknowledgements and flow control each have two formats. The second has a domain and an account hash where the first
// has the stream and the consumer. Only the number of tokens tells them apart, so a shorter pattern that ends with >
// would match other streams. An acknowledgement with the body +NXT would then fetch their messages.
func consume(stream, consumer string) []string {
	name := stream + "." + consumer
	return []string{
		apiPrefix + "CONSUMER.INFO." + name,
		apiPrefix + "CONSUMER.MSG.NEXT." + name,
		"$JS.ACK." + name + ".*.*.*.*.*",
		"$JS.ACK.*.*." + name + ".*.*.*.*.>",
		"$JS.FC." + name + ".*",
		"$JS.FC.*.*." + name + ".*",
	}
}

// inDomain returns the form that API requests and key-value writes have if the client selects the domain. It omits
// other subjects, which do not change.
//
// A client needs both forms: a server of that domain removes the prefix before it checks the permissions, and any other
// server does not.
func inDomain(domain string, subjects []string) []string {
	if domain == "" {
		return nil
	}

	prefix := "$JS." + domain + ".API."
	var prefixed []string
	for _, subject := range subjects {
		if wildcard.Overlap(subject, apiPrefix+">") {
			prefixed = append(prefixed, prefix+trimTokens(subject, strings.Count(apiPrefix, ".")))
		}
		if wildcard.Overlap(subject, kvPrefix+">") {
			prefixed = append(prefixed, prefix+kvPrefix+trimTokens(subject, strings.Count(kvPrefix, ".")))
		}
	}
	return prefixed
}

// trimTokens removes the first n tokens of a subject. It keeps the last token, so that a final > stays.
func trimTokens(subject string, n int) string {
	parts := strings.SplitN(subject, ".", n+1)
	return parts[len(parts)-1]
}
