package jsaccess

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
)

// These repeat the patterns of the CRDs. A name becomes a token of a subject, where a wildcard, a dot or a role's
// template could make it match other streams.
var (
	inboxPrefix   = regexp.MustCompile(`^_INBOX[A-Za-z0-9_-]*(\.[A-Za-z0-9_-]+)*$`)
	plainName     = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)
	jetStreamName = regexp.MustCompile(`^[^\s.*>/\\{}]+$`)
	streamSubject = regexp.MustCompile(`^[^\s.*>$][^\s.*>]*(\.(\*|[^\s.*>]+))*(\.>)?$`)
)

// validate returns an error for the first value that could allow more than it names.
func validate(access natsv1beta1.JetStreamAccess) error {
	problems := []error{match("inboxPrefix", inboxPrefix, access.InboxPrefix)}
	if access.Domain != "" {
		problems = append(problems, match("domain", plainName, access.Domain))
	}

	for _, stream := range access.Streams {
		problems = append(problems,
			match("stream", jetStreamName, stream.Name),
			match("subject", streamSubject, stream.Publish...),
			match("consumer", jetStreamName, stream.Consumers...))
	}
	for _, bucket := range slices.Concat(access.KeyValueBuckets, access.ObjectStores) {
		problems = append(problems, match("bucket", plainName, bucket.Name))
	}
	return cmp.Or(problems...)
}

func match[S ~string](what string, pattern *regexp.Regexp, values ...S) error {
	for _, value := range values {
		if !pattern.MatchString(string(value)) {
			return fmt.Errorf("%s %q does not match %s", what, value, pattern)
		}
	}
	return nil
}
