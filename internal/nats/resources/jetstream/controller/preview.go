package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
	clientevents "k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
	"k8s.io/utils/keymutex"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	clusterv1beta1 "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	kitresource "github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/access"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/forecast"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/lifecycle"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/refusal"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

// A Commit describes the other manifests that are applied together with a resource.
type Commit interface {
	// HasStream reports whether they declare a stream behind the NatsConnection, and nothing blocks it.
	HasStream(connection client.ObjectKey, name string) bool
	// CreatesAccount reports whether they create the servers or the account that the NatsConnection leads to.
	CreatesAccount(ctx context.Context, connection client.ObjectKey) bool
	// Forecast returns the planned state of that account, and the limits that they give it, if any.
	Forecast(ctx context.Context, connection client.ObjectKey) (*forecast.Account, *jsapi.Account)
	// Edits reports whether they change the spec of the NatsCluster.
	Edits(cluster *clusterv1beta1.NatsCluster) bool
}

// NewIndex returns the index through which the client of Preview must list.
func NewIndex() *preview.Index {
	return &preview.Index{Values: indexKeys, NeedsAll: func(key string) bool {
		// An unmarked object rarely has an owner, and previewing its adoption needs no cluster-wide role.
		return !strings.HasPrefix(key, ownedPrefix)
	}}
}

// Preview returns what reconciling a stream, consumer or bucket would do. It takes the controller's steps against the
// commit's forecast, where the previews of other resources then see the result.
func Preview(
	ctx context.Context, c client.Client, pool *connect.Pool, id owner.ID, site owner.Site, commit Commit,
	object client.Object,
) preview.Steps {
	s := newPreviewSession(c, pool, object)
	s.commit = commit
	s.identity = id.Of(s.Kind(), s.Object)
	s.site = site
	s.Recall()
	steps, err := s.preview(ctx)
	switch {
	case err == nil:
		return steps
	case s.mayCreate() && jsapi.IsStreamNotFound(err) && s.isStreamInCommit: // behind another NatsConnection
		return preview.Steps{{Action: preview.Create, Reason: s.Title()}, s.markerCaution()}
	}

	failure := s.describeFailure(ctx, err)
	if failure.Has(preview.Blocked) && kitresource.WaitOf(err).Gate != gateIdle { // that gate only waits for a pause
		return failure
	}
	return append(failure, steps...)
}

// newPreviewSession returns a session for a copy of the object, which emits no events.
func newPreviewSession(c client.Client, pool *connect.Pool, object client.Object) *session {
	object = object.DeepCopyObject().(client.Object)
	view := managed.View(object)
	return &session{
		reconciler: &reconciler{
			access:     access.Connector{Client: c, Live: c, Pool: pool, Transport: jswire.Over, Dial: true},
			kind:       managed.Kind{Name: view.Kind()},
			workQueues: keymutex.NewHashed(1),
		},
		Session: &kitresource.Session{Env: kitresource.Env{
			Client: c, Clock: clock.RealClock{}, Events: events.Recorder{Events: &clientevents.FakeRecorder{}},
		}},
		Resource: view,
		key:      client.ObjectKeyFromObject(object),
	}
}

// mayCreate reports whether the resource has never had an object, and would create one.
func (s *session) mayCreate() bool {
	return s.AdoptionPolicy != v1beta1.AdoptionAdopt && s.Status.Server.Created == ""
}

// describeFailure returns the step for the error of a preview.
func (s *session) describeFailure(ctx context.Context, err error) preview.Steps {
	reason := kitresource.ReasonOf(err)
	message := err.Error()
	explained, isExplained := errors.AsType[*refusal.Error](err)
	dependsOnServers := reason == v1beta1.ReasonUnsupportedByServer
	switch {
	case isExplained:
		dependsOnServers = explained.Reply != nil && !jsapi.IsSubjectOverlap(err)
		explained.Reply = nil // no server has sent it
		message = s.refused(explained).Error()
	case forecast.IsRefusal(err) || jsapi.IsRejected(err):
		dependsOnServers = !jsapi.IsRejected(err) || jsapi.IsTooFewMembers(err)
		message = "The server would reject the configuration: " + message + "."
	case slices.Contains([]string{
		"", v1beta1.ReasonStreamNotFound, v1beta1.ReasonStreamNotReady, v1beta1.ReasonConnectionNotFound,
		v1beta1.ReasonConnectionFailed,
	}, reason):
		return preview.Failure(err)
	}

	if dependsOnServers {
		if cluster, _, _ := s.readPreviewedCluster(ctx); cluster != nil && s.commit.Edits(cluster) {
			return preview.Only(preview.Unknown, "This works only if the edit of NatsCluster "+cluster.Name+
				" removes the following obstacle. "+message)
		}
	}
	return preview.Only(preview.Blocked, message)
}

// connectToForecast is connect for a preview. The servers or the account may not exist yet.
func (s *session) connectToForecast(ctx context.Context) error {
	err := s.connect(ctx)
	reason := kitresource.ReasonOf(err)
	hasNoServer := err != nil && s.conn == nil && (reason == "" || reason == v1beta1.ReasonConnectionFailed)
	if hasNoServer && s.mayCreate() && s.commit.CreatesAccount(ctx, s.connection) {
		err = nil
	}
	if err != nil {
		return err
	}

	account, limits := s.commit.Forecast(ctx, s.connection)
	s.api.Transport = account.Over(forecast.Source{Live: s.api.Transport, Limits: limits, Servers: s.readServers})
	return nil
}

// readPreviewedCluster returns the resource's NatsConnection, and its NatsCluster if that is certain to store the data.
func (s *session) readPreviewedCluster(
	ctx context.Context,
) (*clusterv1beta1.NatsCluster, *natsv1beta1.NatsConnection, error) {
	connection := &natsv1beta1.NatsConnection{}
	if err := s.access.Client.Get(ctx, s.connection, connection); err != nil {
		return nil, nil, err
	}

	cluster, isCertain, err := s.readNatsCluster(ctx, connection)
	if !isCertain || surroundingsOf(cluster, connection.Spec.JetStreamDomain, isCertain).Members == 0 {
		cluster = nil
	}
	return cluster, connection, err
}

// readServers returns what is known about the servers that would store a stream.
func (s *session) readServers(ctx context.Context) (servers forecast.Servers, err error) {
	cluster, connection, err := s.readPreviewedCluster(ctx)
	if err != nil {
		return servers, err
	}

	servers.IsStandalone = s.isStandalone(connection.Spec.JetStreamDomain)
	if cluster == nil || (cluster.Spec.Gateway != nil && s.PinnedCluster() == "") { // another cluster may have room
		return servers, nil
	}

	if cluster.Spec.Gateway != nil {
		servers.Cluster = s.PinnedCluster()
	}
	servers.Members = int64(cluster.Spec.Replicas)
	if status := cluster.Status.JetStream; status != nil {
		servers.MaxMemory = bytesOf(status.Limits.MaxMemoryStore)
		servers.MaxFile = bytesOf(status.Limits.MaxFileStore)
	}
	return servers, nil
}

func bytesOf(quantity *resource.Quantity) int64 {
	value := ptr.Deref(quantity, resource.Quantity{})
	return value.Value()
}

// preview returns the steps of the change. With an error, it returns what the change discards if it succeeds anyway.
func (s *session) preview(ctx context.Context) (steps preview.Steps, err error) {
	_, invalid := s.Declared()
	connectErr := s.connectToForecast(ctx)
	if err := cmp.Or(invalid, connectErr); err != nil {
		return nil, err
	}

	state, err := s.read(ctx)
	if err != nil {
		return nil, err
	}

	var lost preview.Steps
	next, err := s.nextStep(ctx, state)
	lost.Discard(next.Cause, next.Loss)
	if err != nil {
		return lost, err
	}

	delay, err := s.awaitReplicas(ctx, state, next, s.Clock.Now())
	if err != nil {
		return lost, err
	}

	described, err := s.describeStep(ctx, state.Current, next)
	if err != nil {
		return lost, err
	}
	described.Note(preview.Update, s.previewRaise(ctx, state.Current, next))
	if err := s.rehearse(ctx, state.Current, next); err != nil {
		return lost, err
	}

	letters, err := s.previewList(ctx)
	if err != nil {
		return lost, err
	}

	steps.Note(preview.Wait, delay.Wait.Cause)
	steps.Note(preview.Caution, delay.Warning)
	steps = slices.Concat(steps, described, letters)
	steps.Note(preview.Caution, s.describeIneffective(ctx, state.Current, next))
	if state.Current == nil || !state.Current.Config.IsMarked() {
		steps = append(steps, s.markerCaution())
	}
	return append(steps, lost...), nil
}

// rehearse performs a step against the forecast. An update that moves or scales a stream can take several requests.
func (s *session) rehearse(ctx context.Context, current *jsapi.Info, next lifecycle.Step) error {
	const maxRequests = 4
	for range maxRequests {
		_, err := s.perform(ctx, current, next)
		if kitresource.ReasonOf(err) != v1beta1.ReasonReconfiguring {
			return err
		}

		current, err = s.api.Get(ctx, s.Spec.ServerName())
		if err != nil {
			return err
		}
	}
	return nil
}

// describeStep returns the steps for a change that succeeds. current is nil if the object does not exist.
func (s *session) describeStep(
	ctx context.Context, current *jsapi.Info, next lifecycle.Step,
) (steps preview.Steps, err error) {
	switch next.Action {
	case lifecycle.Create:
		creation, err := s.describeCreation(ctx, next.Desired)
		return preview.Only(preview.Create, creation), err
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
		if changed := config.Diff(current.Config.OwnedBy(next.Desired.Owner()), next.Desired); len(changed) > 0 {
			remarks := promotionWarning(changed) + removalRemark(current, next.Desired)
			steps.Note(preview.Update, s.Title()+": "+s.Spec.FieldNames(changed)+remarks)
		}
		if dropped := droppedSubjects(current.Config, next.Desired); len(dropped) > 0 {
			steps.Add(preview.Lose, "can no longer store all messages for "+msgfmt.Names(dropped)+" in "+s.Title(), "publishers")
		}
	}
	return steps, nil
}

// previewRaise describes the replicas that a stream gets after the step, or returns "".
func (s *session) previewRaise(ctx context.Context, current *jsapi.Info, next lifecycle.Step) string {
	if current == nil || current.Config.Owner().AwaitsReplicas || !next.Desired.Owner().AwaitsReplicas {
		return ""
	}

	around, room, err := s.readCapacity(ctx)
	if around.IsTooSmall() {
		return ""
	}

	var description string
	if err == nil {
		edited := *current
		edited.Config = next.Desired
		description, err = s.describeRaise(ctx, &edited, around, room)
	}
	if err != nil {
		return fmt.Sprintf("%s may get more replicas: %v", s.Title(), err)
	}
	return description
}

// describeIneffective names the settings of a rehearsed step that have no effect, or returns "".
func (s *session) describeIneffective(ctx context.Context, current *jsapi.Info, next lifecycle.Step) string {
	var remarks []string
	if s.memo.overridden != "" {
		remarks = append(remarks, "The server overrides "+s.memo.overridden+".")
	}

	placement, _ := next.Declared["placement"].(map[string]any)
	if len(placement) > 0 && (current == nil || !config.Same(current.Config, next.Desired, "placement")) {
		if servers, _ := s.readServers(ctx); servers.IsStandalone {
			remarks = append(remarks, "spec.placement has no effect on a standalone server.")
		}
	}
	return strings.Join(remarks, " ")
}

// markerCaution says what the ownership marker changes for clients. It names no object, so that a plan prints it once.
func (s *session) markerCaution() preview.Step {
	subject := fmt.Sprint("stream or bucket itself will get error ", jswire.CodeStreamExists)
	if s.IsConsumer() {
		subject = fmt.Sprint("consumer itself will get error ", jswire.CodeConsumerExists)
	}
	return preview.Step{Action: preview.Caution, Reason: "An application that creates a managed " + subject +
		", because of the ownership marker. To hand one back, use the plugin's release command."}
}

// promotionWarning returns the warning for an update that removes a mirror, or "".
func promotionWarning(changed []string) string {
	if slices.Contains(changed, "mirror") {
		return "; it stops replicating, and cannot become a mirror again"
	}
	return ""
}

// droppedSubjects returns the subjects of a stream that the desired configuration no longer covers.
func droppedSubjects(current, desired config.Config) []string {
	kept := desired.Texts("subjects")
	if len(kept) == 0 {
		kept = []string{desired.Text("name")} // the server's default
	}
	return lists.Filter(current.Texts("subjects"), func(subject string) bool {
		return !slices.ContainsFunc(kept, func(pattern string) bool { return wildcard.Covers(pattern, subject) })
	})
}

// removalRemark returns the remark for an update that waits for verifyRemoval, or "".
func removalRemark(current *jsapi.Info, desired config.Config) string {
	if removesReplicas(current, desired) {
		return "; its replicas are checked first where possible"
	}
	return ""
}
