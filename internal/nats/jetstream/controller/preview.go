package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/lifecycle"
)

// Preview returns what reconciling a stream, consumer or bucket would do. It only reads, so it cannot report whether
// the server accepts the configuration.
func Preview(ctx context.Context, c client.Client, pool *connect.Pool, object client.Object) preview.Steps {
	s := &session{
		reconciler: &reconciler{
			Controller: &Controller{client: unindexed{c}, pool: pool},
			kind:       kind{name: object.GetObjectKind().GroupVersionKind().Kind},
		},
		resource: view(object), key: client.ObjectKeyFromObject(object),
	}
	steps, err := s.preview(ctx)
	if err == nil {
		return steps
	}
	if p, ok := errors.AsType[*problem](err); ok &&
		p.reason != v1beta1.ReasonStreamNotFound && p.reason != v1beta1.ReasonStreamNotReady {
		return preview.Only(preview.Blocked, p.message)
	}
	return preview.Only(preview.Unknown, err.Error())
}

func (s *session) preview(ctx context.Context) (preview.Steps, error) {
	if _, err := s.declared(); cmp.Or(err, s.spec.CheckName()) != nil {
		return nil, problemf(v1beta1.ReasonRejected, "%v", cmp.Or(err, s.spec.CheckName()))
	}
	if err := s.connectOnce(ctx); err != nil {
		return nil, err
	}
	next, err := s.plan(ctx)
	if err != nil {
		return nil, err
	}
	var steps preview.Steps
	switch next.action {
	case lifecycle.Create:
		steps.Note(preview.Create, s.title())
	case lifecycle.Recreate:
		steps.Note(preview.Replace, s.title()+" is recreated and loses its position")
	case lifecycle.Import:
		steps.Note(preview.Adopt, s.title()+" keeps its configuration")
	default:
		owner, adopting := s.marker()
		if adopting {
			steps.Note(preview.Adopt, s.title())
		}
		if changed := config.Diff(next.current.Config.OwnedBy(owner), next.desired); len(changed) > 0 {
			steps.Note(preview.Update, s.title()+": "+s.spec.FieldNames(changed))
		}
	}
	steps.Discard(next.cause, next.lost)
	return steps, nil
}

// connectOnce sets s.api, and waits for the connection.
func (s *session) connectOnce(ctx context.Context) error {
	stream, ref, err := s.resolveStream(ctx)
	if err != nil {
		return err
	}
	connection := &natsv1beta1.NatsConnection{}
	if err := s.follow(ctx, s.referrer(), ref, connection); err != nil {
		return err
	}
	conn, err := s.pool.Get(ctx, connection)
	s.api = jsapi.Client{Transport: jsapi.Over(conn), Stream: stream}
	return err
}

// unindexed answers lookups by UID without the manager's cache.
type unindexed struct{ client.Client }

// List implements client.Reader.
func (c unindexed) List(ctx context.Context, list client.ObjectList, options ...client.ListOption) error {
	selector := (&client.ListOptions{}).ApplyOptions(options).FieldSelector
	if selector == nil {
		return c.Client.List(ctx, list, options...)
	}
	if err := c.Client.List(ctx, list); err != nil {
		return err
	}
	uid, _ := selector.RequiresExactMatch(index)
	items, err := meta.ExtractList(list)
	return cmp.Or(err, meta.SetList(list, slices.DeleteFunc(items, func(item runtime.Object) bool {
		return string(item.(client.Object).GetUID()) != uid
	})))
}
