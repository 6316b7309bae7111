package kube

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"sync/atomic"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/safeconn"
)

// ErrReadOnly means that a read-only session has refused a request that can change something.
var ErrReadOnly = errors.New("a preview may only read, so this is a defect of the plugin, and nothing was changed")

// ReadOnly returns a session whose clients for Kubernetes, NATS and Garage refuse anything but reads and dry runs. It
// shares the connections of s, and needs no Close. The controllers' own code runs on it, where a forgotten check of
// their DryRun flag must be an error and not an action.
func (s *Session) ReadOnly() *Session {
	if s.guard != nil {
		return s
	}

	guarded := *s
	guarded.guard = &guard{}
	// The inner client covers any method that a later version of the library adds.
	guarded.Client = readOnlyClient{Client: client.NewDryRunClient(s.Client), guard: guarded.guard}
	return &guarded
}

// Refused returns the error of the first request that a read-only session has refused, or nil. The controllers tolerate
// many failed requests, so their result does not always show it.
func (s *Session) Refused() error {
	if s.guard == nil {
		return nil
	}
	return ptr.Deref(s.guard.first.Load(), nil)
}

// A guard refuses the requests of a read-only session, and remembers the first.
type guard struct{ first atomic.Pointer[error] }

func (g *guard) refuse(request string) error {
	err := fmt.Errorf("refused to %s: %w", request, ErrReadOnly)
	g.first.CompareAndSwap(nil, &err)
	return err
}

// checkDryRun refuses a write to the API server unless its options ask for a dry run.
func (g *guard) checkDryRun(dryRun []string, verb string, object any) error {
	if slices.Contains(dryRun, metav1.DryRunAll) {
		return nil
	}
	if named, hasName := object.(metav1.Object); hasName {
		return g.refuse(verb + " " + named.GetName())
	}
	return g.refuse(verb + " an object")
}

// natsReads matches the NATS requests that change nothing. The name of each monitoring endpoint ends with Z.
var natsReads = regexp.MustCompile(`^\$SYS\.REQ\.(SERVER\.[^.]+\.[A-Z]+Z|USER\.INFO|CLAIMS\.LIST)$` +
	`|^\$JS\.([^.]+\.)?API\.(INFO|(STREAM|CONSUMER)\.(INFO|LIST|NAMES)(\.[^.]+){0,2})$`)

var _ safeconn.Guard = readOnlyDialer{}

// A readOnlyDialer opens NATS connections that can only read.
type readOnlyDialer struct {
	*Dialer
	guard *guard
}

// CheckPublish implements safeconn.Guard.
func (d readOnlyDialer) CheckPublish(subject string) error {
	if natsReads.MatchString(subject) {
		return nil
	}
	return d.guard.refuse("publish to " + subject)
}

// A readOnlyTransport reaches Garage, the NATS monitoring port and the sidecars, and can only read.
type readOnlyTransport struct {
	next  http.RoundTripper
	guard *guard
}

// RoundTrip implements http.RoundTripper.
func (t readOnlyTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Method == http.MethodGet || request.Method == http.MethodHead || adminapi.IsRead(request) {
		return t.next.RoundTrip(request)
	}

	if request.Body != nil {
		_ = request.Body.Close()
	}
	return nil, t.guard.refuse("send " + request.Method + " " + request.URL.Path)
}

// A readOnlyClient sends only reads and dry runs to the API server.
type readOnlyClient struct {
	client.Client
	guard *guard
}

// Create implements client.Writer.
func (c readOnlyClient) Create(ctx context.Context, object client.Object, options ...client.CreateOption) error {
	if err := c.guard.checkDryRun(new(client.CreateOptions).ApplyOptions(options).DryRun, "create", object); err != nil {
		return err
	}
	return c.Client.Create(ctx, object, options...)
}

// Update implements client.Writer.
func (c readOnlyClient) Update(ctx context.Context, object client.Object, options ...client.UpdateOption) error {
	if err := c.guard.checkDryRun(new(client.UpdateOptions).ApplyOptions(options).DryRun, "update", object); err != nil {
		return err
	}
	return c.Client.Update(ctx, object, options...)
}

// Patch implements client.Writer.
func (c readOnlyClient) Patch(
	ctx context.Context, object client.Object, patch client.Patch, options ...client.PatchOption,
) error {
	if err := c.guard.checkDryRun(new(client.PatchOptions).ApplyOptions(options).DryRun, "patch", object); err != nil {
		return err
	}
	return c.Client.Patch(ctx, object, patch, options...)
}

// Apply implements client.Writer.
func (c readOnlyClient) Apply(
	ctx context.Context, object runtime.ApplyConfiguration, options ...client.ApplyOption,
) error {
	if err := c.guard.checkDryRun(new(client.ApplyOptions).ApplyOptions(options).DryRun, "apply", object); err != nil {
		return err
	}
	return c.Client.Apply(ctx, object, options...)
}

// Delete implements client.Writer.
func (c readOnlyClient) Delete(ctx context.Context, object client.Object, options ...client.DeleteOption) error {
	if err := c.guard.checkDryRun(new(client.DeleteOptions).ApplyOptions(options).DryRun, "delete", object); err != nil {
		return err
	}
	return c.Client.Delete(ctx, object, options...)
}

// DeleteAllOf implements client.Writer. No preview needs it as a dry run.
func (c readOnlyClient) DeleteAllOf(context.Context, client.Object, ...client.DeleteAllOfOption) error {
	return c.guard.refuse("delete a collection")
}

// Status implements client.StatusClient.
func (c readOnlyClient) Status() client.SubResourceWriter { return c.SubResource("status") }

// SubResource implements client.SubResourceClientConstructor.
func (c readOnlyClient) SubResource(name string) client.SubResourceClient {
	verb := "write the " + name + " of"
	return readOnlySubResource{SubResourceClient: c.Client.SubResource(name), guard: c.guard, verb: verb}
}

// A readOnlySubResource is readOnlyClient for a subresource.
type readOnlySubResource struct {
	client.SubResourceClient
	guard *guard
	verb  string
}

// Create implements client.SubResourceWriter.
func (c readOnlySubResource) Create(
	ctx context.Context, object, body client.Object, options ...client.SubResourceCreateOption,
) error {
	dryRun := new(client.SubResourceCreateOptions).ApplyOptions(options).DryRun
	if err := c.guard.checkDryRun(dryRun, c.verb, object); err != nil {
		return err
	}
	return c.SubResourceClient.Create(ctx, object, body, options...)
}

// Update implements client.SubResourceWriter.
func (c readOnlySubResource) Update(
	ctx context.Context, object client.Object, options ...client.SubResourceUpdateOption,
) error {
	dryRun := new(client.SubResourceUpdateOptions).ApplyOptions(options).DryRun
	if err := c.guard.checkDryRun(dryRun, c.verb, object); err != nil {
		return err
	}
	return c.SubResourceClient.Update(ctx, object, options...)
}

// Patch implements client.SubResourceWriter.
func (c readOnlySubResource) Patch(
	ctx context.Context, object client.Object, patch client.Patch, options ...client.SubResourcePatchOption,
) error {
	dryRun := new(client.SubResourcePatchOptions).ApplyOptions(options).DryRun
	if err := c.guard.checkDryRun(dryRun, c.verb, object); err != nil {
		return err
	}
	return c.SubResourceClient.Patch(ctx, object, patch, options...)
}

// Apply implements client.SubResourceWriter. No preview needs it as a dry run.
func (c readOnlySubResource) Apply(
	context.Context, runtime.ApplyConfiguration, ...client.SubResourceApplyOption,
) error {
	return c.guard.refuse(c.verb + " an object")
}
