package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/common"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	natsauth "github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// maxCauses limits the causes that are printed.
const maxCauses = 10

// consequences are the reasons of Ready that only say that another object does not work.
var consequences = []string{
	natsjetstream.ReasonStreamNotReady, natsjetstream.ReasonConnectionFailed, natsv1beta1.ReasonDisconnected,
	natsv1beta1.ReasonSecretNotFound, natsauth.ReasonPending, garagev1beta1.ReasonBucketNotReady,
}

// links connect the problem of one object with those of others. An ID has the form KIND NAMESPACE/NAME.
type links struct {
	// needs has the IDs of the objects whose problems would explain this one, and provides that of the Secret it writes.
	needs    []string
	provides string
	// lacks names the missing grants, such as "NatsReferenceGrant in namespace platform", or is "".
	lacks string
}

func linksOf(object unstructured.Unstructured) (l links) {
	namespace := object.GetNamespace()
	secret, _, _ := unstructured.NestedString(object.Object, "spec", "credentials", "secretKeyRef", "name")
	if object.GetKind() == natsauth.KindNatsUser {
		l.provides = "Secret " + namespace + "/" + cmp.Or(secret, object.GetName()+"-creds")
	} else if secret != "" {
		l.needs = append(l.needs, "Secret "+namespace+"/"+secret)
	}

	var foreign []string
	refer := func(kind string, fields map[string]any, field string) {
		if ref, _, _ := unstructured.NestedStringMap(fields, field); ref["name"] != "" {
			home := cmp.Or(ref["namespace"], namespace)
			l.needs = append(l.needs, cmp.Or(ref["kind"], kind)+" "+home+"/"+ref["name"])
			if home != namespace {
				foreign = append(foreign, home)
			}
		}
	}
	spec, _ := object.Object["spec"].(map[string]any)
	for _, parent := range parents {
		refer(parent.kind.Kind, spec, parent.field)
	}
	permissions, _ := spec["bucketPermissions"].([]any)
	for _, permission := range permissions {
		fields, _ := permission.(map[string]any)
		refer(garagev1beta1.KindGarageBucket, fields, "bucketRef")
	}

	reason := conditionIn(object, "Ready").Reason
	if !slices.Contains(consequences, reason) {
		l.needs = nil
	}
	if owners := lists.Unique(foreign); reason == garagev1beta1.ReasonReferenceNotPermitted && len(owners) == 1 {
		l.lacks = grantKindOf(object.GetKind()) + " in namespace " + owners[0]
	}
	return l
}

func grantKindOf(kind string) string {
	if strings.HasPrefix(kind, "Garage") {
		return "GarageReferenceGrant"
	}
	return "NatsReferenceGrant"
}

// A kindProblem is a Problem with the kind of its object.
type kindProblem struct {
	kind string
	*Problem
}

// A cause is one problem, with all the objects that it affects.
type cause struct {
	// direct have the problem themselves, and indirect depend on one of those.
	direct, indirect []kindProblem
}

// causesOf groups the problems of all kinds. Those that need the user come first.
func causesOf(resources []Resources) []*cause {
	var all []kindProblem
	unready := map[string]kindProblem{}
	for _, kind := range resources {
		for i := range kind.Problems {
			problem := kindProblem{kind: kind.Kind, Problem: &kind.Problems[i]}
			if problem.Message != "" {
				all = append(all, problem)
			}
			if !problem.Ready {
				unready[kind.Kind+" "+problem.Name] = problem
				unready[problem.links.provides] = problem
			}
		}
	}

	var causes []*cause
	byKey := map[string]*cause{}
	for _, problem := range all {
		root := problem.root(unready)
		key := cmp.Or(root.links.lacks,
			fmt.Sprint(root.Ready, root.Message, wait.NeedsUser(root.Waits), remediesOf(root.Waits)))
		if byKey[key] == nil {
			byKey[key] = &cause{}
			causes = append(causes, byKey[key])
		}

		c := byKey[key]
		if root == problem {
			c.direct = append(c.direct, problem)
		} else {
			c.indirect = append(c.indirect, problem)
		}
	}

	slices.SortStableFunc(causes, func(a, b *cause) int { return a.urgency() - b.urgency() })
	return causes
}

// root returns the problem from which this one follows, or the problem itself. The references form no cycle.
func (p kindProblem) root(unready map[string]kindProblem) kindProblem {
	for _, id := range p.links.needs {
		if parent, isUnready := unready[id]; isUnready {
			return parent.root(unready)
		}
	}
	return p
}

func (c *cause) needsUser() bool {
	return slices.ContainsFunc(slices.Concat(c.direct, c.indirect), func(p kindProblem) bool {
		return wait.NeedsUser(p.Waits)
	})
}

// urgency is lowest for the worst cause.
func (c *cause) urgency() int {
	return slices.Index([]bool{c.needsUser(), !c.direct[0].Ready, true}, true)
}

func (c *cause) print(p *view.Printer) {
	first := c.direct[0]
	message := first.Message
	remedies := remediesOf(first.Waits)
	if slices.ContainsFunc(c.direct, func(other kindProblem) bool { return other.Message != message }) {
		message = "No " + first.links.lacks + " permits their references."
		remedies = grantRemedies(first)
	}

	text := nameObjects(c.direct) + ": " + message
	switch {
	case c.needsUser():
		p.Field(view.Red, "Action needed", text)
	case first.Ready:
		p.Field(view.Yellow, "Warning", text)
	default:
		p.Field(view.Yellow, "Not ready", text)
	}
	p.Field(view.Plain, "Also affects", nameObjects(c.indirect))
	for _, w := range first.Waits {
		p.Field(view.Cyan, "Position", describeWork(w))
	}
	printRemedies(p, remedies)
}

// grantRemedies returns the advice for several objects that lack a grant. It keeps the command for the first.
func grantRemedies(first kindProblem) []common.Remedy {
	remedy := common.Remedy{Description: "Have the owner of that namespace create or restore the grant"}
	if own := remediesOf(first.Waits); len(own) > 0 && len(own[0].Command) > 0 {
		remedy.Description += ". To print the manifest that one object needs, run"
		remedy.Command = own[0].Command
	}
	return []common.Remedy{remedy}
}

// nameObjects lists objects by kind, such as "GarageBucket a/x, a/y; GarageKey a/z".
func nameObjects(problems []kindProblem) string {
	kinds := lists.Unique(lists.Map(problems, func(p kindProblem) string { return p.kind }))
	return strings.Join(lists.Map(kinds, func(kind string) string {
		ofKind := lists.Filter(problems, func(p kindProblem) bool { return p.kind == kind })
		return kind + " " + msgfmt.Names(lists.Map(ofKind, func(p kindProblem) string { return p.Name }))
	}), "; ")
}

// printProblems writes each cause once, and then the failing consumers.
func (r *Report) printProblems(p *view.Printer) {
	causes := causesOf(r.Resources)
	for _, c := range causes[:min(len(causes), maxCauses)] {
		c.print(p)
	}

	var failing []Problem
	for _, kind := range r.Resources {
		failing = append(failing, lists.Filter(kind.Problems, func(p Problem) bool { return p.Failure != nil })...)
	}
	failing = slices.Concat(lists.Filter(failing, func(p Problem) bool { return p.Failure.IsCurrent }),
		lists.Filter(failing, func(p Problem) bool { return !p.Failure.IsCurrent }))
	for _, problem := range failing[:min(len(failing), maxProblems)] {
		problem.Failure.printAfter(p, natsjetstream.KindNatsConsumer+" "+problem.Name+": ")
	}

	if more := max(len(causes)-maxCauses, 0) + max(len(failing)-maxProblems, 0); more > 0 {
		p.Field(view.Plain, "", fmt.Sprintf("and %d more; -o yaml lists all", more))
	}
}
