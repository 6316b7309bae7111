// Package plan predicts what applying manifests would do. The API server validates and defaults each object in a dry
// run, and the controllers' own code then decides on the result.
package plan

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/addresses"
	"github.com/holdfast-dev/holdfast/internal/cli/input"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/risks"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/bucket"
	"github.com/holdfast-dev/holdfast/internal/kit/imageref"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
)

// concurrency is how many objects are submitted, or predicted, at a time.
const concurrency = 8

// A Result is the output of the plan command.
type Result struct {
	// Objects are in the order of the input.
	Objects []Object `json:"objects"`
	// ShowAll makes Print describe every object on its own, including those that do not change.
	ShowAll bool `json:"-"`
}

// An Object is the prediction for one manifest.
type Object struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
	// File is where the manifest starts, as FILE:LINE.
	File string `json:"file,omitempty"`
	// Changes describes each changed field of an existing object.
	Changes []string      `json:"changes,omitempty"`
	Steps   preview.Steps `json:"steps"`
	// Risks states what the object's settings can lose later, such as in a power cut.
	Risks []string `json:"risks,omitempty"`
	// Ignored describes the settings that have no effect.
	Ignored []string `json:"ignored,omitempty"`
	// Grants has the manifests of the GarageReferenceGrants that the object lacks.
	Grants string `json:"grants,omitempty"`

	// setsReplicas is true if the manifest itself asks for Garage nodes, which the API server's default would hide.
	setsReplicas bool
	// fields has the path of each of the Changes.
	fields []string
	// stored is the object before the change, or nil if it is new.
	stored           client.Object
	isInNewNamespace bool
	// isNew is true for a Holdfast resource that does not exist yet, and isForeign for an object of any other kind.
	isNew, isForeign bool
	// err is why the plugin could not plan the object. The steps then report it as Unknown.
	err error
}

func (o *Object) fail(err error) {
	if err != nil {
		o.err = err
		o.Steps = preview.Failure(err)
	}
}

// Err returns the first error that kept an object from being planned, and whether every object has such an error.
func (r *Result) Err() (isTotal bool, err error) {
	failed := lists.Filter(r.Objects, func(object Object) bool { return object.err != nil })
	if len(failed) == 0 {
		return false, nil
	}
	first := failed[0]
	return len(failed) == len(r.Objects), fmt.Errorf("%s: %s %s: %w", first.File, first.Kind, first.Name, first.err)
}

// Has reports whether any step has one of the actions.
func (r *Result) Has(actions ...preview.Action) bool {
	return slices.ContainsFunc(r.Objects, func(object Object) bool { return object.Steps.Has(actions...) })
}

// A Planner predicts changes.
type Planner struct {
	Session *kube.Session
	// ServerSide, ForceConflicts and FieldManager have the meaning of the kubectl flags.
	ServerSide, ForceConflicts bool
	FieldManager               string
	// Warn reports a limitation of the prediction. Plan calls it once for each message.
	Warn func(message string)
	// Progress, if set, is called whenever Plan has validated or predicted an object.
	Progress func(activity string, done, total int)

	// input has all manifests that are applied together.
	input []*unstructured.Unstructured
	// namespaces has the Namespaces among them.
	namespaces sets.Set[string]
	// commit is empty in the preview of a single object.
	commit commit
	// nats has the connections that all previews of a plan share.
	nats *connect.Pool
	// forecasts has the planned state of the servers behind the resources.
	forecasts *forecasts
}

// Plan returns the predictions for documents that are applied together. They can refer to each other, in any order. A
// document that cannot be planned does not affect the others.
func (p Planner) Plan(ctx context.Context, documents []input.Document) []Object {
	p.Session = p.Session.Snapshot()
	p.namespaces = sets.New[string]()
	p.commit = newCommit(p.Session.Client)
	p.Warn = oncePerMessage(p.Warn)
	p.connect()
	defer p.disconnect()

	objects := make([]Object, len(documents))
	var dryRuns [][]int
	for i, document := range documents {
		objects[i] = p.screen(document)
		p.input = append(p.input, document.Object)
		if objects[i].isForeign && objects[i].Kind == "Namespace" {
			p.namespaces.Insert(objects[i].Name)
		}
		if len(objects[i].Steps) == 0 {
			dryRuns = append(dryRuns, []int{i})
		}
	}

	accepted := make([]client.Object, len(documents))
	p.run("Validating", dryRuns, func(i int) {
		typed, err := p.submit(ctx, &objects[i], p.input[i])
		objects[i].fail(err)
		if err == nil {
			accepted[i] = typed
		}
	})
	for _, object := range accepted {
		if object != nil {
			p.commit.add(object)
		}
	}

	p.run("Planning", lanes(accepted), func(i int) {
		own := accepted[i].DeepCopyObject().(client.Object) // other lanes read the commit's copy
		objects[i].fail(p.predict(ctx, &objects[i], own))
	})
	p.reconsider(ctx, objects, accepted)
	for i, manifest := range p.input {
		if objects[i].isForeign && manifest.GroupVersionKind() == networkingv1.SchemeGroupVersion.WithKind("NetworkPolicy") {
			p.previewPolicy(ctx, &objects[i])
		}
	}
	return objects
}

// lanes groups the indexes of the accepted objects into sequences that can be predicted concurrently. The clusters of
// each namespace have their own. The other resources share one, because they compete for names and limits.
func lanes(accepted []client.Object) [][]int {
	var resources, consumers []int
	clusters := map[string][]int{}
	for i, object := range accepted {
		switch object.(type) {
		case nil: // its steps are complete
		case *natscluster.NatsCluster, *v1beta2.GarageCluster, *garagev1beta1.GarageNode:
			operator := object.GetObjectKind().GroupVersionKind().Group + "/" + object.GetNamespace()
			clusters[operator] = append(clusters[operator], i)
		case *natsjetstream.NatsConsumer: // it depends on the prediction for its stream
			consumers = append(consumers, i)
		default:
			resources = append(resources, i)
		}
	}
	return slices.AppendSeq([][]int{append(resources, consumers...)}, maps.Values(clusters))
}

// run calls do for each index of each lane. It keeps the order within a lane.
func (p Planner) run(activity string, lanes [][]int, do func(i int)) {
	total := len(slices.Concat(lanes...))
	done := 0
	var mu sync.Mutex
	advance := func(by int) {
		mu.Lock()
		defer mu.Unlock()
		done += by
		if p.Progress != nil && total > 0 {
			p.Progress(activity, done, total)
		}
	}

	advance(0)
	var group errgroup.Group
	group.SetLimit(concurrency)
	for _, lane := range lanes {
		group.Go(func() error {
			for _, i := range lane {
				do(i)
				advance(1)
			}
			return nil
		})
	}
	_ = group.Wait() // no function fails
}

// oncePerMessage returns a function that is safe for concurrent use, and drops repetitions.
func oncePerMessage(warn func(string)) func(string) {
	var mu sync.Mutex
	seen := sets.New[string]()
	return func(message string) {
		mu.Lock()
		defer mu.Unlock()
		if !seen.Has(message) {
			seen.Insert(message)
			warn(message)
		}
	}
}

// connect makes all later previews share their reads and connections. The caller must call disconnect.
func (p *Planner) connect() {
	p.Session = p.Session.Snapshot()
	p.nats = p.Session.NATSConnections(overlay{Client: p.Session, commit: p.commit})
	p.forecasts = newForecasts()
}

func (p Planner) disconnect() {
	p.nats.Close()
	p.forecasts.scratch.Close()
}

// predict sets the steps of an object that the API server has accepted.
func (p Planner) predict(ctx context.Context, object *Object, accepted client.Object) error {
	if err := p.runPreview(ctx, object, accepted); err != nil {
		return err
	}

	object.Steps = append(object.Steps, p.estimateLoss(ctx, object, accepted)...)
	p.checkGrants(ctx, object, accepted)
	accessChanges := p.previewAccess(ctx, object, accepted)
	if accessChanges.Has(preview.Lose) {
		object.Steps = append(object.Steps, p.previewRevocations(ctx, object.stored)...)
	}
	if denied := takeDenials(object); len(denied) > 0 {
		p.predictFromResources(ctx, object, accepted, denied)
		p.Warn = func(string) {} // the steps already say that checks are missing
	}

	object.Ignored = p.ignoredSettings(ctx, object, accepted)
	isCaution := func(step preview.Step) bool { return step.Action == preview.Caution }
	if len(object.Steps) == 0 || (!object.isCluster() && lists.All(object.Steps, isCaution)) {
		object.Steps = append(defaultSteps(*object), object.Steps...)
	}
	object.Steps = slices.Concat(object.Steps, accessChanges,
		p.previewGrowth(ctx, accepted),
		p.previewAddresses(ctx, object, accepted),
		p.previewConnection(ctx, object, accepted),
		p.previewSystemConnection(ctx, accepted),
		p.findUnjudged(object, accepted))
	object.Steps.Note(preview.Info, p.describeIsolation(ctx, accepted))
	object.Steps.Note(preview.Caution, describeScaler(object.stored, accepted))
	object.Steps.Note(preview.Caution, cautionOf(accepted))
	p.commit.taken.add(object, accepted)
	return nil
}

// runPreview sets the steps that the object's controller predicts. A missing permission is a step, and not an error.
func (p Planner) runPreview(ctx context.Context, object *Object, accepted client.Object) error {
	if object.isCluster() && object.isInNewNamespace {
		return nil // the preview of a cluster tries to create its objects, and looks for others in their way
	}

	var rendered []client.Object
	steps, err := p.Preview(preview.CollectRendered(ctx, &rendered), accepted)
	switch {
	case kube.IsDenied(err):
		object.Steps = preview.Failure(err)
		return nil
	case err != nil:
		return err
	}

	object.Steps = steps
	isEdited := object.stored == nil || object.editsSpec() || p.editsNodesOf(ctx, accepted)
	if isEdited && !steps.Has(preview.Blocked) {
		p.validateRendered(ctx, object, rendered)
	}
	return nil
}

func (o *Object) isCluster() bool {
	return o.Kind == natscluster.KindNatsCluster || o.Kind == v1beta2.KindGarageCluster
}

// editsSpec reports whether the manifest changes the spec of an existing object.
func (o *Object) editsSpec() bool { return slices.ContainsFunc(o.fields, isInSpec) }

func isInSpec(field string) bool { return strings.HasPrefix(field, "spec.") }

// previewAddresses returns what the edit of an existing object removes for its clients.
func (p Planner) previewAddresses(ctx context.Context, object *Object, accepted client.Object) preview.Steps {
	if object.stored == nil {
		return nil
	}

	steps, err := addresses.Edit{
		Live:    p.Session,
		Before:  object.stored,
		After:   accepted,
		Steps:   object.Steps,
		Secrets: p.commit.secrets(object.Namespace),
		Input:   p.input,
	}.Preview(ctx)
	if err != nil && (len(object.Changes) > 0 || !apierrors.IsForbidden(err)) {
		p.Warn(fmt.Sprintf("the addresses of %s %s are not compared: %v", object.Kind, object.Name, err))
	}
	return withDistinctTargets(steps)
}

// cautionOf returns what no preview reveals: an untested version. It returns "" if there is nothing to say.
func cautionOf(object client.Object) string {
	switch object := object.(type) {
	case *natscluster.NatsCluster:
		return risks.NATS.Untested(object.Spec.Version)
	case *v1beta2.GarageCluster:
		return risks.Garage.Untested(imageref.Parse(object.Spec.Image).Tag)
	case *garagev1beta1.GarageNode:
		return risks.Garage.Untested(imageref.Parse(object.Spec.Image).Tag)
	}
	return ""
}

func risksOf(manifest *unstructured.Unstructured) []string {
	typed, err := toTyped(manifest)
	if err != nil { // the API server will reject it
		return nil
	}
	if object, isBucket := typed.(*garagev1beta1.GarageBucket); isBucket {
		return bucket.Risks(object)
	}
	return append(risks.OfServers(typed), risks.OfStream(manifest)...)
}

func defaultSteps(object Object) preview.Steps {
	switch {
	case object.stored == nil:
		return preview.Steps{{Action: preview.Create, Targets: []string{object.Name}}}
	case len(object.Changes) > 0:
		return preview.Only(preview.Update, "The object is updated.")
	}
	return preview.Only(preview.None, "Nothing changes.")
}
