// Package consent reads the annotations that permit a loss or override a check, and builds the commands that set them.
// docs/reference/annotations.md lists those annotations.
//
// Only a consent's token gives it. Any other value has no effect, and the wait that offers the consent reports that.
package consent

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// True is the token of an annotation that names no target.
const True = "true"

// A Consent is the user's permission for one action.
type Consent struct {
	// On is the object that has the annotation.
	On client.Object
	// Key is the annotation. Token is the value that gives consent. It names the target, and where possible this
	// occurrence, so that an annotation that stays in Git does not permit a later loss.
	Key, Token string
	// List means that the token and the annotation are comma-separated lists. The annotation may name further targets.
	List bool
	// Options are the suffixes, such as ",no-loss", of which one may follow the token.
	Options []string
	// Loss is what the action can discard.
	Loss loss.Loss
}

// Object returns a value for Consent.On in a decision that has only these parts of the object.
func Object(kind, namespace, name string, annotations map[string]string) client.Object {
	return &metav1.PartialObjectMetadata{
		TypeMeta:   metav1.TypeMeta{Kind: kind},
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, Annotations: annotations},
	}
}

// Value returns an annotation whose value selects the target, or "" if it is absent or "false".
func Value(object metav1.Object, key string) string {
	if value := strings.TrimSpace(object.GetAnnotations()[key]); !isFalse(value) {
		return value
	}
	return ""
}

func isFalse(value string) bool { return strings.EqualFold(value, "false") }

// token returns the value that gives consent. A target called "false" gets a prefix, because Value ignores that word.
func (c Consent) token() string {
	if isFalse(c.Token) {
		return "name/" + c.Token
	}
	return c.Token
}

// Given reports whether the annotation has the token. An empty token is never given.
func (c Consent) Given() bool {
	value := Value(c.On, c.Key)
	if value == "" || c.Token == "" {
		return false
	}
	option, hasToken := strings.CutPrefix(value, c.token())
	if hasToken && (option == "" || slices.Contains(c.Options, option)) {
		return true
	}
	if !c.List {
		return false
	}

	named := strings.Split(strings.ReplaceAll(value, " ", ""), ",")
	isNamed := func(target string) bool { return slices.Contains(named, target) }
	return lists.All(strings.Split(c.Token, ","), isNamed)
}

// Ignored returns a clause that reports the annotation's value, or "" if the annotation is absent or gives the consent.
func (c Consent) Ignored() string {
	value, present := c.On.GetAnnotations()[c.Key]
	if !present || c.Given() {
		return ""
	}
	return fmt.Sprintf("the value %.100q of %s has no effect here", value, c.Key)
}

// Remedy returns the remedy of giving the consent, together with any others on the same object. A wait with this remedy
// reports an annotation that has another value, so c.On should have its annotations.
func (c Consent) Remedy(text string, others ...Consent) wait.Remedy {
	remedy := wait.Do(text, wait.Kubectl("annotate", c.On, "--overwrite")...)
	for _, one := range append([]Consent{c}, others...) {
		remedy.Command = append(remedy.Command, one.Key+"="+one.token())
		remedy = remedy.Discarding(one.Loss...)
		one.On = c.On
		remedy.Ignored = cmp.Or(remedy.Ignored, one.Ignored())
	}
	return remedy
}

// RemedyFor returns the remedy of giving the consent on each of the objects, which must share a namespace.
func (c Consent) RemedyFor(text string, objects ...client.Object) wait.Remedy {
	command := []string{"kubectl", "annotate", "-n", objects[0].GetNamespace(), "--overwrite"}
	for _, object := range objects {
		command = append(command, wait.KindOf(object)+"/"+object.GetName())
	}
	command = append(command, c.Key+"="+c.token())
	return wait.Do(text, command...).Discarding(c.Loss...)
}

// Withdraw returns the remedy of removing the annotation.
func (c Consent) Withdraw(text string) wait.Remedy {
	return wait.Do(text, wait.Kubectl("annotate", c.On, c.Key+"-")...)
}

// Spend removes the annotation, if it is present, and emits a Discarding event for the loss.
func (c Consent) Spend(ctx context.Context, api client.Writer, recorder events.Recorder) error {
	_, present := c.On.GetAnnotations()[c.Key]
	err := Spend(ctx, api, c.On, c.Key)
	if present && err == nil {
		recorder.Discard(c.On, nil, "the annotation "+c.Key+" permits it", c.Loss)
	}
	return err
}

// Spend removes one-time annotations in one write, for an operation that reports its loss at another step. It returns a
// conflict if the object has changed since it was read, and updates only its annotations and its resourceVersion.
func Spend(ctx context.Context, api client.Writer, object client.Object, keys ...string) error {
	next := object.DeepCopyObject().(client.Object)
	annotations := next.GetAnnotations()
	maps.DeleteFunc(annotations, func(key, _ string) bool { return slices.Contains(keys, key) })
	if len(annotations) == len(object.GetAnnotations()) {
		return nil
	}

	next.SetAnnotations(annotations)
	if err := api.Patch(ctx, next, client.MergeFromWithOptions(object, client.MergeFromWithOptimisticLock{})); err != nil {
		return fmt.Errorf("removing annotation %s: %w", strings.Join(keys, " and "), err)
	}

	object.SetAnnotations(next.GetAnnotations())
	object.SetResourceVersion(next.GetResourceVersion())
	return nil
}
