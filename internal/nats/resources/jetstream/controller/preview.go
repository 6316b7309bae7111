package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/access"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/lifecycle"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/refusal"
)

// A Commit describes the other manifests that are applied together with a resource.
type Commit interface {
	// HasStream reports whether they declare a stream behind the NatsConnection, and nothing blocks it.
	HasStream(connection client.ObjectKey, name string) bool
	// CreatesAccount reports whether they create the servers or the account that the NatsConnection leads to.
	CreatesAccount(ctx context.Context, connection client.ObjectKey) bool
}

// Preview returns what reconciling a stream, consumer or bucket would do. It only reads, so it cannot report whether
// the server accepts the configuration.
func Preview(
	ctx context.Context, c client.Client, pool *connect.Pool, id owner.ID, site owner.Site, commit Commit,
	object client.Object,
) preview.Steps {
	object = object.DeepCopyObject().(client.Object)
	s := &session{
		reconciler: &reconciler{
			access: access.Connector{Client: unindexed{c}, Live: c, Pool: pool, Transport: jsapi.Over, Dial: true},
			kind:   managed.Kind{Name: object.GetObjectKind().GroupVersionKind().Kind},
		},
		Resource: managed.View(object),
		key:      client.ObjectKeyFromObject(object),
		commit:   commit,
	}

	s.identity = id.Of(s.Kind(), object)
	s.site = site
	s.Recall()
	steps, err := s.preview(ctx)
	if err == nil {
		return steps
	}
	if s.awaitsCommit(ctx, err) {
		return s.previewInCommit(ctx)
	}
	if refused, isRefusal := errors.AsType[*refusal.Error](err); isRefusal {
		return preview.Only(preview.Blocked, refused.Cause)
	}

	switch resource.ReasonOf(err) {
	case "", v1beta1.ReasonStreamNotFound, v1beta1.ReasonStreamNotReady, v1beta1.ReasonConnectionNotFound,
		v1beta1.ReasonConnectionFailed:
		return preview.Only(preview.Unknown, err.Error())
	}
	return preview.Only(preview.Blocked, err.Error())
}

// awaitsCommit reports whether the error only shows that the commit has yet to create the place of a new object.
func (s *session) awaitsCommit(ctx context.Context, err error) bool {
	mayCreate := s.AdoptionPolicy != v1beta1.AdoptionAdopt && s.Status.Server.Created == ""
	reason := resource.ReasonOf(err)
	switch {
	case !mayCreate:
		return false
	case jsapi.IsStreamNotFound(err):
		return s.isStreamInCommit || s.commit.HasStream(s.connection, s.api.Stream)
	case s.conn == nil && (reason == "" || reason == v1beta1.ReasonConnectionFailed):
		return s.commit.CreatesAccount(ctx, s.connection)
	}
	return false
}

// previewInCommit describes an object whose servers, account or stream do not exist yet.
func (s *session) previewInCommit(ctx context.Context) (steps preview.Steps) {
	declared, _ := s.Declared() // an invalid spec is reported first
	creation, err := s.describeCreation(ctx, declared)
	if err != nil {
		return preview.Only(preview.Unknown, err.Error())
	}

	steps.Note(preview.Create, creation)
	steps.Note(preview.Caution, s.markerWarning())
	return steps
}

func (s *session) preview(ctx context.Context) (steps preview.Steps, err error) {
	_, invalid := s.Declared()
	connectErr := s.connect(ctx)
	if err := cmp.Or(invalid, connectErr); err != nil {
		return nil, err
	}

	state, err := s.read(ctx)
	if err != nil {
		return nil, err
	}

	next, err := s.nextStep(ctx, state)
	if err != nil {
		return nil, err
	}

	delay, err := s.awaitReplicas(ctx, state, next, time.Now())
	if err != nil {
		return nil, err
	}
	steps.Note(preview.Wait, delay.Wait.Cause)
	steps.Note(preview.Caution, delay.Warning)

	switch next.Action {
	case lifecycle.Create:
		creation, err := s.describeCreation(ctx, next.Desired)
		if err != nil {
			return nil, err
		}
		steps.Note(preview.Create, creation)
	case lifecycle.Recreate:
		steps.Note(preview.Replace, s.Title()+" is recreated and loses its position")
	case lifecycle.Import:
		steps.Note(preview.Adopt, s.Title()+" keeps its configuration")
	default:
		if next.Adopts {
			steps.Note(preview.Adopt, s.Title())
		} else if next.Reclaims {
			steps.Note(preview.Adopt, s.Title()+" is reclaimed from an earlier resource of this name")
		}
		steps.Note(preview.Keep, next.Kept)
		if changed := config.Diff(state.Current.Config.OwnedBy(next.Desired.Owner()), next.Desired); len(changed) > 0 {
			remarks := promotionWarning(changed) + removalRemark(state.Current, next.Desired)
			steps.Note(preview.Update, s.Title()+": "+s.Spec.FieldNames(changed)+remarks)
		}
	}

	if state.Current == nil || !state.Current.Config.IsMarked() {
		steps.Note(preview.Caution, s.markerWarning())
	}

	steps.Discard(next.Cause, next.Loss)
	return steps, nil
}

// markerWarning says what the ownership marker changes for clients.
func (s *session) markerWarning() string {
	code := "10058"
	if s.IsConsumer() {
		code = "10148"
	}
	return fmt.Sprintf("An application that creates this %s itself will get error %s, because of the ownership marker. "+
		"To hand it back: kubectl holdfast release %s/%s -n %s",
		s.Noun, code, strings.ToLower(s.Kind()), s.key.Name, s.key.Namespace)
}

// promotionWarning returns the warning for an update that removes a mirror, or "".
func promotionWarning(changed []string) string {
	if slices.Contains(changed, "mirror") {
		return "; it stops replicating, and cannot become a mirror again"
	}
	return ""
}

// removalRemark returns the remark for an update that waits for verifyRemoval, or "".
func removalRemark(current *jsapi.Info, desired config.Config) string {
	if removesReplicas(current, desired) {
		return "; its replicas are checked first where possible"
	}
	return ""
}

// unindexed answers lookups by index key without the manager's cache.
type unindexed struct{ client.Client }

// List implements client.Reader.
func (c unindexed) List(ctx context.Context, list client.ObjectList, options ...client.ListOption) error {
	selector := (&client.ListOptions{}).ApplyOptions(options).FieldSelector
	if selector == nil {
		return c.Client.List(ctx, list, options...)
	}

	key, _ := selector.RequiresExactMatch(index)
	err := c.Client.List(ctx, list)
	if apierrors.IsForbidden(err) && strings.HasPrefix(key, ownedPrefix) {
		return nil // an unmarked object rarely has an owner, and previewing its adoption needs no cluster-wide role
	}
	if err != nil {
		return err
	}

	items, err := meta.ExtractList(list)
	items = slices.DeleteFunc(items, func(item runtime.Object) bool {
		return !slices.Contains(indexKeys(item.(client.Object)), key)
	})

	setErr := meta.SetList(list, items)
	return cmp.Or(err, setErr)
}
