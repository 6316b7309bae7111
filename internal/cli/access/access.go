// Package access finds out who can use a bucket or stream, and what a key or user can use. It takes the answer from
// Garage, from the signed JWTs and from the configuration that the NATS servers were given.
package access

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

// serverTimeout keeps the status useful while the servers are down.
const serverTimeout = 10 * time.Second

// A Report lists who has access to a bucket or stream, or what a key or user has access to.
type Report struct {
	// Account is the NATS account, by name if that is known.
	Account string  `json:"account,omitempty"`
	Entries []Entry `json:"entries"`
	// Unknown is true if there are no entries because the users or streams could not be read.
	Unknown bool `json:"unknown,omitempty"`
	// Notes says what the entries cannot show.
	Notes []string `json:"notes,omitempty"`

	// isReverse is true if the entries are buckets or streams.
	isReverse bool
}

// An Entry is a key, user or account with access, or a bucket or stream to which there is access.
type Entry struct {
	// Kind is the kind of the resource. Without a resource it is in lower case, such as key or static user.
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
	// ID is the ID in Garage, or the name of a stream on the server.
	ID string `json:"id,omitempty"`
	// Allowed is empty for a key that has expired.
	Allowed []Action `json:"allowed"`
	Details []string `json:"details,omitempty"`
}

// An Action is something that a client can do with a bucket or stream.
type Action string

// Values of Action. docs/reference/kubectl-holdfast.md explains each.
const (
	Read      Action = "read"
	Write     Action = "write"
	Own       Action = "owner"
	Publish   Action = "publish"
	Consume   Action = "consume"
	Subscribe Action = "subscribe"
	Copy      Action = "copy"
	Manage    Action = "manage"
)

// Of returns the report for an object. It returns nil for other kinds, and if the object is not on the servers yet.
func Of(ctx context.Context, c *catalog.Catalog, object client.Object) *Report {
	var report *Report
	switch o := object.(type) {
	case *garagev1beta1.GarageBucket:
		report = ofBucket(ctx, c, o)
	case *garagev1beta1.GarageKey:
		report = ofKey(ctx, c, o)
	case *natsjetstream.NatsStream, *natsjetstream.NatsKeyValue, *natsjetstream.NatsObjectStore:
		report = ofStream(ctx, c, managed.View(o))
	case *natsauth.NatsUser:
		report = ofUser(ctx, c, o)
	}
	if report != nil {
		report.finish(c)
	}
	return report
}

func (r *Report) finish(c *catalog.Catalog) {
	denied := c.Denied()
	r.Unknown = len(r.Entries) == 0 && (r.Unknown || len(denied) > 0 || c.Err() != nil)
	if len(denied) > 0 {
		r.note("The list can be incomplete, because RBAC does not let you list these kinds in all namespaces: " +
			strings.Join(denied, ", ") + ".")
	}
	if err := c.Err(); err != nil {
		r.note(catalog.Explain("the Kubernetes API server", err))
	}

	r.Entries = append([]Entry{}, r.Entries...)
	slices.SortStableFunc(r.Entries, func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
}

func (r *Report) note(text string) {
	if !slices.Contains(r.Notes, text) {
		r.Notes = append(r.Notes, text)
	}
}

func withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return latency.WithTimeout(ctx, serverTimeout)
}

// Print writes the report for people. It writes nothing if r is nil.
func (r *Report) Print(p *view.Printer) {
	if r == nil {
		return
	}

	heading := "Who has access"
	if r.isReverse {
		heading = "Has access to"
	}
	p.Heading(heading)
	p.Field(view.Plain, "Account", r.Account)

	rows := [][]string{{"KIND", "NAMESPACE", "NAME", "ID", "ALLOWED", "DETAILS"}}
	for _, e := range r.Entries {
		var allowed []string
		for _, action := range e.Allowed {
			allowed = append(allowed, string(action))
		}
		rows = append(rows, []string{
			e.Kind, e.Namespace, e.Name, e.ID, cmp.Or(strings.Join(allowed, ", "), "nothing"), strings.Join(e.Details, "; "),
		})
	}
	if len(r.Entries) > 0 {
		p.Table(rows)
	} else if !r.Unknown {
		p.Field(view.Plain, "Found", "None.")
	}

	for _, note := range r.Notes {
		p.Field(view.Plain, "Note", note)
	}
}
