package status

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupv1alpha1 "github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/api/common"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/access"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// An Object is the summary of one resource that is not a cluster.
type Object struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Ready     bool   `json:"ready"`
	// Message is the cause if the object is not ready.
	Message string `json:"message,omitempty"`
	// Facts describe the data of a stream, consumer or bucket.
	Facts []Fact `json:"facts,omitempty"`
	// Grants has the manifests of the GarageReferenceGrants that the object lacks.
	Grants     string             `json:"grants,omitempty"`
	Warning    string             `json:"warning,omitempty"`
	Failure    *Failure           `json:"failure,omitempty"`
	Origins    []string           `json:"origins,omitempty"`
	Waits      common.Waits       `json:"waits,omitempty"`
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// Access and Backlog are set by addLive, for the kinds that have them.
	Access  *access.Report `json:"access,omitempty"`
	Backlog *Backlog       `json:"backlog,omitempty"`

	source unstructured.Unstructured
}

// ObjectKind returns the kind that TYPE/NAME selects, and whether that is one of Holdfast's other than a cluster.
func ObjectKind(ref string) (schema.GroupVersionKind, bool) {
	name, _ := SplitRef(ref)
	kind, found := lists.Lookup(kube.Kinds(), func(kind schema.GroupVersionKind) bool {
		return strings.EqualFold(kind.Kind, name)
	})
	return kind, found && len(systemsOf(name)) == 0
}

// ReadObjects summarizes the objects of a kind that have the name in ref. There is at most one in each namespace.
func ReadObjects(ctx context.Context, s *kube.Session, kind schema.GroupVersionKind, ref string) (Report, error) {
	_, name := SplitRef(ref)
	report := Report{Clusters: []Cluster{}}
	objects, err := kube.List(ctx, s, kind, client.InNamespace(s.Namespace), client.MatchingFields{"metadata.name": name})
	if err != nil {
		return report, err
	}
	if len(objects) == 0 && kind.Kind == natsauth.KindNatsUser {
		report.Objects = readStaticUsers(ctx, s, name)
	}
	if len(objects)+len(report.Objects) == 0 {
		return report, fmt.Errorf("%s %q not found in %s", kind.Kind, name, Scope(s.Namespace))
	}

	trusted := trustedAccounts(ctx, s)
	for _, object := range objects {
		if kind.Kind != backupv1alpha1.KindSchedule {
			described := describeObject(object, trusted)
			if slices.ContainsFunc(described.Waits, lacksGrant) {
				described.Grants = missingGrants(ctx, s, &object)
			}
			report.Objects = append(report.Objects, described)
			continue
		}

		var schedule backupv1alpha1.HoldfastBackupSchedule
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &schedule); err != nil {
			return report, err
		}
		report.Schedules = append(report.Schedules, describeSchedule(&schedule))
	}
	if len(objects) > 0 {
		report.addLive(ctx, s)
	}
	return report, nil
}

func describeObject(object unstructured.Unstructured, trusted accountSet) Object {
	status := kube.StatusOf(object)
	why := problem(object, trusted)
	if passive.MatchString(object.GetKind()) && len(status.Conditions) == 0 {
		why = ""
	}

	return Object{
		Kind:       object.GetKind(),
		Namespace:  object.GetNamespace(),
		Name:       object.GetName(),
		Ready:      why == "",
		Message:    why,
		Facts:      factsOf(object),
		Warning:    warningOf(object),
		Failure:    failureOf(object),
		Origins:    origins([]unstructured.Unstructured{object}),
		Waits:      status.Waits,
		Conditions: status.Conditions,
		source:     object,
	}
}

// lacksGrant reports whether a wait is for a reference that the spec makes by name. Only then does its remedy have the
// command that prints the grant. The grants for those references do not help with any other, such as spec.bucketId.
func lacksGrant(w common.Wait) bool {
	hasCommand := slices.ContainsFunc(w.Remedies, func(remedy common.Remedy) bool { return len(remedy.Command) > 0 })
	return hasCommand && cmp.Or(w.Reason, w.Gate) == garagev1beta1.ReasonReferenceNotPermitted
}

// missingGrants returns the manifests that a GarageKey or GarageBucket needs, and "" for other kinds. If the user may
// not read the existing grants, they cover all of its references.
func missingGrants(ctx context.Context, reader client.Reader, object *unstructured.Unstructured) string {
	typed, _ := kube.Scheme.New(object.GroupVersionKind())
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, typed); err != nil {
		return ""
	}

	references := managed.DeclaredReferences(typed)
	if denied, err := managed.Denied(ctx, reader, references); err == nil {
		references = denied
	}
	return managed.GrantManifests(references)
}

func (o *Object) print(p *view.Printer) {
	p.Heading(o.Kind + " " + o.Namespace + "/" + o.Name)
	switch {
	case o.Ready:
		p.Field(view.Green, "Ready", cmp.Or(condition(o.Conditions, "Ready").Message, "It needs no status."))
	case len(o.Waits) > 0: // they have the message
		p.Field(view.Yellow, "Not ready", cmp.Or(wait.Reason(o.Waits), o.Message))
	default:
		p.Field(view.Yellow, "Not ready", o.Message)
	}

	waits := slices.Clone(o.Waits)
	for i, w := range waits {
		if o.Grants != "" && lacksGrant(w) {
			waits[i].Remedies = nil // it only tells how to get the manifest below
		}
	}

	printOperations(p, operationsOf(waits))
	o.Failure.printAfter(p, "")
	p.Field(view.Yellow, "Warning", o.Warning)
	for _, fact := range o.Facts {
		p.Field(view.Plain, fact.Name, fact.Value)
	}
	o.Backlog.printRows(p)
	for _, origin := range o.Origins {
		p.Field(view.Plain, "Replicates", origin)
	}
	if o.Grants != "" {
		p.Field(view.Bold, "Next", "Have the owner of each namespace apply this:")
		p.Manifest(o.Grants)
		return
	}
	if len(o.Conditions) == 0 {
		return
	}

	rows := [][]string{{"CONDITION", "STATUS", "REASON", "AGE"}}
	for _, c := range o.Conditions {
		rows = append(rows, []string{c.Type, string(c.Status), c.Reason, view.Age(c.LastTransitionTime.Time)})
	}
	p.Line("")
	p.Table(rows)
}
