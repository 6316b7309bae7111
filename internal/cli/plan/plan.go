// Package plan predicts what applying manifests would do. The API server validates and defaults each object in a dry
// run, and the controllers' own code then decides on the result.
package plan

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/jsonmergepatch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/addresses"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/risks"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/bucket"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/connect"
)

// A Result is the output of the plan command.
type Result struct {
	Objects []Object `json:"objects"`
}

// An Object is the prediction for one manifest.
type Object struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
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
	// stored is the object before the change, or nil if it is new.
	stored           client.Object
	isInNewNamespace bool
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
	// Warn reports a limitation of the prediction.
	Warn func(message string)

	// input has all manifests that are applied together.
	input []*unstructured.Unstructured
	// commit is empty in the preview of a single object.
	commit commit
	// nats has the connections that all previews of a plan share.
	nats *connect.Pool
	// listed caches the result of buckets.
	listed map[string][]garagev1beta1.GarageBucket
}

// Plan returns the predictions for manifests that are applied together. They can refer to each other, in any order.
func (p Planner) Plan(ctx context.Context, manifests []*unstructured.Unstructured) ([]Object, error) {
	p.Session = p.Session.Snapshot()
	p.input = manifests
	p.listed = map[string][]garagev1beta1.GarageBucket{}
	p.commit = newCommit(p.Session.Client)
	p.connect()
	defer p.nats.Close()

	objects := make([]Object, len(manifests))
	var first, consumers []func() error
	for i, manifest := range manifests {
		object := &objects[i]
		accepted, err := p.submit(ctx, object, manifest)
		if err != nil {
			return nil, fmt.Errorf("%s %s: %w", object.Kind, object.Name, err)
		}
		if accepted == nil {
			continue
		}

		p.commit.add(accepted)
		predict := func() error { return p.predict(ctx, object, accepted) }
		if object.Kind == natsjetstream.KindNatsConsumer { // it depends on the prediction for its stream
			consumers = append(consumers, predict)
		} else {
			first = append(first, predict)
		}
	}

	for _, predict := range slices.Concat(first, consumers) {
		if err := predict(); err != nil {
			return nil, err
		}
	}

	for i, manifest := range manifests {
		if manifest.GroupVersionKind() == networkingv1.SchemeGroupVersion.WithKind("NetworkPolicy") {
			p.previewPolicy(ctx, &objects[i])
		}
	}
	return objects, nil
}

// connect makes all later previews share their reads and connections. The caller must close p.nats.
func (p *Planner) connect() {
	p.Session = p.Session.Snapshot()
	p.nats = p.Session.NATSConnections(overlay{Client: p.Session, commit: p.commit})
}

// submit validates a manifest, and returns what the API server would store. It returns nil if the object's steps are
// already complete.
func (p Planner) submit(
	ctx context.Context, object *Object, manifest *unstructured.Unstructured,
) (client.Object, error) {
	*object = Object{Kind: manifest.GetKind(), Namespace: manifest.GetNamespace(), Name: manifest.GetName()}
	if !kube.OwnsGroup(manifest.GroupVersionKind().Group) {
		object.Steps = preview.Only(preview.Skipped, "Not a Holdfast resource.")
		p.commit.addIfReferable(manifest, p.Session.Namespace)
		return nil, nil
	}

	object.Namespace = cmp.Or(object.Namespace, p.Session.Namespace)
	manifest.SetNamespace(object.Namespace)
	live := &unstructured.Unstructured{}
	live.SetGroupVersionKind(manifest.GroupVersionKind())
	if err := p.Session.Get(ctx, client.ObjectKeyFromObject(manifest), live); client.IgnoreNotFound(err) != nil {
		return nil, err
	}

	replicas, _, _ := unstructured.NestedInt64(manifest.Object, "spec", "storage", "replicas")
	object.setsReplicas = replicas > 0
	err := p.dryRun(ctx, manifest, live)
	if apierrors.IsNotFound(err) && p.declaresNamespace(object.Namespace) {
		object.isInNewNamespace = true
		err = p.dryRunElsewhere(ctx, manifest, err)
	}

	switch {
	case isRejection(err):
		cause := boilerplate.ReplaceAllString(err.Error(), "")
		object.Steps = preview.Only(preview.Rejected, hideSecrets(cause, manifest))
		return nil, nil
	case apierrors.IsNotFound(err): // the namespace
		object.Steps = preview.Only(preview.Unknown, err.Error())
		object.Risks = risksOf(manifest)
		return nil, nil
	case err != nil:
		return nil, err
	}

	if live.GetUID() != "" {
		object.Changes = changes(live, manifest)
		object.stored, err = toTyped(live)
		if err != nil {
			return nil, err
		}
	}
	object.Risks = risksOf(manifest)
	return toTyped(manifest)
}

// predict sets the steps of an object that the API server has accepted.
func (p Planner) predict(ctx context.Context, object *Object, accepted client.Object) (err error) {
	// The preview of a cluster tries to create its objects, and looks for others in their way.
	isCluster := object.Kind == natscluster.KindNatsCluster || object.Kind == v1beta2.KindGarageCluster
	if !isCluster || !object.isInNewNamespace {
		object.Steps, err = p.Preview(ctx, accepted)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", object.Kind, object.Name, err)
	}

	p.checkGrants(ctx, object, accepted)
	object.Ignored = p.ignoredSettings(ctx, object, accepted)
	if len(object.Steps) == 0 {
		object.Steps = defaultSteps(*object)
	}
	object.Steps = append(object.Steps, p.previewAddresses(ctx, object, accepted)...)
	object.Steps.Note(preview.Info, p.describeIsolation(ctx, accepted))
	object.Steps.Note(preview.Caution, cautionOf(accepted))
	p.commit.taken.add(object, accepted)
	return nil
}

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
	}.Preview(ctx)
	if err != nil {
		p.Warn(fmt.Sprintf("the addresses of %s %s are not compared: %v", object.Kind, object.Name, err))
	}
	return withDistinctTargets(steps)
}

// cautionOf returns what no preview reveals: an untested version, or an address that works only for the plugin's own
// connections. It returns "" if there is nothing to say.
func cautionOf(object client.Object) string {
	switch object := object.(type) {
	case *natscluster.NatsCluster:
		return risks.NATS.Untested(object.Spec.Version)
	case *v1beta2.GarageCluster:
		return risks.Garage.Untested(risks.ImageTag(object.Spec.Image))
	case *garagev1beta1.GarageNode:
		return risks.Garage.Untested(risks.ImageTag(object.Spec.Image))
	case *natsv1beta1.NatsConnection:
		if slices.ContainsFunc(lists.Map(object.Spec.Servers, kube.HostOf), connect.LacksNamespace) {
			return connect.NoNamespace + ". " + connect.AddNamespace + "."
		}
	}
	return ""
}

func (p Planner) declaresNamespace(name string) bool {
	return slices.ContainsFunc(p.input, func(manifest *unstructured.Unstructured) bool {
		return manifest.GetKind() == "Namespace" && manifest.GetName() == name
	})
}

// dryRunElsewhere is dryRun for a manifest whose namespace does not exist yet. It returns missing unless another
// namespace accepts the manifest, or finds it invalid.
func (p Planner) dryRunElsewhere(ctx context.Context, manifest *unstructured.Unstructured, missing error) error {
	namespace := manifest.GetNamespace()
	defer manifest.SetNamespace(namespace)

	standIn := p.Session.Namespace
	if standIn == namespace {
		standIn = metav1.NamespaceDefault
	}
	manifest.SetNamespace(standIn)

	err := client.WithFieldValidation(p.Session.DryRun(), metav1.FieldValidationStrict).Create(ctx, manifest)
	if err == nil || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) {
		return err
	}
	return missing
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

// dryRun replaces the manifest with the object that the API server would store.
func (p Planner) dryRun(ctx context.Context, manifest, live *unstructured.Unstructured) error {
	c := client.WithFieldValidation(p.Session.DryRun(), metav1.FieldValidationStrict)
	body, err := manifest.MarshalJSON()
	switch {
	case err != nil:
		return err
	case p.ServerSide:
		return c.Patch(ctx, manifest, client.RawPatch(types.ApplyPatchType, body),
			&client.PatchOptions{FieldManager: p.FieldManager, Force: &p.ForceConflicts})
	case live.GetUID() == "":
		return c.Create(ctx, manifest)
	}

	current, err := live.MarshalJSON()
	if err != nil {
		return err
	}

	applied := live.GetAnnotations()[corev1.LastAppliedConfigAnnotation]
	// kubectl records an empty map of annotations, whose absence here would delete those of other tools.
	if manifest.GetAnnotations() == nil {
		manifest.SetAnnotations(map[string]string{})
		body, _ = manifest.MarshalJSON()
	}

	patch, err := jsonmergepatch.CreateThreeWayJSONMergePatch([]byte(applied), body, current)
	if err != nil {
		return err
	}
	return c.Patch(ctx, manifest, client.RawPatch(types.MergePatchType, patch))
}

// isRejection reports whether validation or admission refused the object, as opposed to RBAC refusing the user.
func isRejection(err error) bool {
	isDeniedByAdmission := apierrors.IsForbidden(err) && !strings.Contains(err.Error(), "is forbidden: User ")
	return apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || apierrors.IsConflict(err) || isDeniedByAdmission
}

// boilerplate matches what precedes the cause of a rejection. For a decoding error, that is the whole object.
var boilerplate = regexp.MustCompile(`^.*strict decoding error: |^\S+ "[^"]*" is invalid: |<nil>: |` +
	`Invalid value: "object": `)

var colors = map[preview.Action]view.Color{
	preview.Restart:   view.Yellow,
	preview.Stop:      view.Yellow,
	preview.Drain:     view.Yellow,
	preview.Remove:    view.Yellow,
	preview.Replace:   view.Yellow,
	preview.Rebalance: view.Yellow,
	preview.Wait:      view.Yellow,
	preview.Unknown:   view.Yellow,
	preview.Skipped:   view.Cyan,
	preview.Caution:   view.Yellow,
	preview.Keep:      view.Yellow,
	preview.Migrate:   view.Red,
	preview.Blocked:   view.Red,
	preview.Rejected:  view.Red,
	preview.Discard:   view.Red,
}

// Print writes the result for people.
func (r *Result) Print(p *view.Printer) {
	for _, object := range r.Objects {
		p.Heading(object.Kind + " " + path.Join(object.Namespace, object.Name))
		for _, change := range object.Changes {
			p.Field(view.Plain, "Change", change)
		}
		PrintSteps(p, object.Steps)
		for _, risk := range object.Risks {
			p.Field(view.Yellow, "Risk", risk+".")
		}
		for _, ignored := range object.Ignored {
			p.Field(view.Yellow, "Ignored", ignored+".")
		}
		if object.Grants != "" {
			p.Field(view.Bold, "Next", "Have the owner of each namespace apply this, or add it to the change:")
			p.Manifest(object.Grants)
		}
	}

	if !r.Has(preview.Discard) {
		return
	}
	// The summary comes last, where a long plan cannot hide it.
	p.Heading("DATA LOSS: this change discards the following without further confirmation")
	for _, object := range r.Objects {
		for _, phrase := range object.Steps.Loss().Phrases() {
			p.Field(view.Red, "Lost", phrase+" ("+object.Kind+" "+path.Join(object.Namespace, object.Name)+")")
		}
	}
}

// maxTargetBytes is enough to name every member of a large cluster.
const maxTargetBytes = 600

// PrintSteps writes one field per step.
func PrintSteps(p *view.Printer, steps preview.Steps) {
	for _, step := range steps {
		text := step.Reason
		if len(step.Loss) > 0 {
			text = step.Loss.String() + ", because " + step.Reason
		} else if len(step.Targets) > 0 {
			text = msgfmt.Because(msgfmt.Within(step.Targets, maxTargetBytes), step.Reason)
		}
		p.Field(cmp.Or(colors[step.Action], view.Green), string(step.Action), text)
	}
}
