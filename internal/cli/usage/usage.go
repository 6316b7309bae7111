// Package usage adds up what each namespace and NATS account stores, and finds the data that no resource declares.
package usage

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli/catalog"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
)

// A Report is the output of the usage command. Sizes are in bytes, and clusters have the form NAMESPACE/NAME.
type Report struct {
	Garage     []GarageUse    `json:"garage"`
	JetStream  []JetStreamUse `json:"jetstream"`
	Accounts   []Account      `json:"accounts"`
	NATSGrants []NATSGrant    `json:"natsGrants"`
	Undeclared []Undeclared   `json:"undeclared"`
	// Failures describes the servers that did not answer. The totals then lack their data, or have earlier values.
	Failures []string `json:"failures,omitempty"`
	// Unqueried names the servers that RBAC does not let the user query.
	Unqueried []string `json:"unqueried,omitempty"`
	// Unrelated names the clusters that did not answer, but in which the namespace has no resource.
	Unrelated []string `json:"unrelated,omitempty"`
	// Notes describes the data that a resource declares but does not manage yet.
	Notes []string `json:"notes,omitempty"`
	// Denied lists the kinds that the user may not list in all namespaces.
	Denied []string `json:"denied,omitempty"`
}

// An Amount is a use and its limit, which is nil if there is none.
type Amount struct {
	Used  int64  `json:"used"`
	Limit *int64 `json:"limit,omitempty"`
}

// Undeclared is a bucket, key or stream that no resource declares.
type Undeclared struct {
	// Type is bucket, key or stream.
	Type    string `json:"type"`
	Cluster string `json:"cluster"`
	Account string `json:"account,omitempty"`
	Name    string `json:"name"`
	// ID is the ID in Garage.
	ID string `json:"id,omitempty"`
	// Namespace is the namespace that it came from, if that is known.
	Namespace string `json:"namespace,omitempty"`
	// Items counts objects or messages. Bytes is the size of one replica.
	Items int64 `json:"items"`
	Bytes int64 `json:"bytes"`
	// Origin says why it has no resource.
	Origin string `json:"origin"`
}

// Origins that both systems have.
const (
	originUnmanaged = "never had a resource"
	originElsewhere = "another installation manages it"
)

// An installation identifies the markers that a controller of this Kubernetes cluster has written.
type installation struct {
	id      owner.ID
	cluster owner.Cluster
}

func (i installation) isElsewhere(marked owner.Cluster) bool {
	return marked != "" && i.cluster != "" && marked != i.cluster
}

// A reader builds a Report.
type reader struct {
	*catalog.Catalog
	report *Report
}

// Read returns the use of the session's namespace and of the clusters in it, or of all namespaces.
func Read(ctx context.Context, s *kube.Session) (*Report, error) {
	report := &Report{
		Garage: []GarageUse{}, JetStream: []JetStreamUse{}, Accounts: []Account{}, NATSGrants: []NATSGrant{},
		Undeclared: []Undeclared{},
	}
	r := reader{Catalog: catalog.New(s), report: report}
	defer r.Close()

	r.readGarage(ctx)
	r.readNATS(ctx)
	r.readNATSGrants(ctx)
	report.Denied = r.Denied()
	slices.Sort(report.Notes)
	slices.SortFunc(report.Undeclared, func(a, b Undeclared) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Cluster, b.Cluster),
			cmp.Compare(a.Type, b.Type), cmp.Compare(a.Account, b.Account), cmp.Compare(a.Name, b.Name))
	})
	return report, r.Err()
}

// IsEmpty reports whether no table has a row.
func (r *Report) IsEmpty() bool {
	return len(r.Garage)+len(r.JetStream)+len(r.Accounts)+len(r.NATSGrants)+len(r.Undeclared) == 0
}

// selects reports whether the user has asked for any of the namespaces.
func (r reader) selects(namespaces ...string) bool {
	return r.Session.Namespace == "" || slices.Contains(namespaces, r.Session.Namespace)
}

// IsIncomplete reports whether something could not be read.
func (r *Report) IsIncomplete() bool {
	return len(r.Failures)+len(r.Unqueried)+len(r.Unrelated)+len(r.Denied) > 0
}

// fail records that something could not be queried. isUsed is false if the selected namespace has no resource there.
// It may still have left data behind.
func (r reader) fail(what string, err error, isUsed bool) {
	switch {
	case !isUsed:
		r.report.Unrelated = append(r.report.Unrelated, what)
	case kube.IsDenied(err):
		r.report.Unqueried = append(r.report.Unqueried, what)
	default:
		r.report.Failures = append(r.report.Failures, catalog.Explain(what, err))
	}
}

// installationOf returns the installation of the named controller that watches the namespace.
func (r reader) installationOf(ctx context.Context, controller, namespace string) installation {
	own := installation{id: owner.ID(r.Session.OwnerID(ctx, controller, namespace).String())}
	own.cluster, _ = owner.ReadCluster(ctx, r.Session) // optional
	return own
}

// notePending records data that a resource has yet to reclaim or adopt. Listing it as undeclared would invite its
// deletion.
func (r reader) notePending(found Undeclared, kind string, resource client.Object) {
	r.report.Notes = append(r.report.Notes, fmt.Sprintf("%s %s declares %s %s on %s, but does not manage it yet.",
		kind, client.ObjectKeyFromObject(resource), found.Type, found.Name, found.Cluster))
}

// lower returns the lower of two limits.
func lower(a, b *int64) *int64 {
	if a == nil || (b != nil && *b < *a) {
		return b
	}
	return a
}
