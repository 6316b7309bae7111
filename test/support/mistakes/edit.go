package mistakes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// An edit is a commit with one slip in one object.
type edit struct {
	// original is the KIND/NAME of the object before the edit.
	original string
	object   manifest
	// path is the place of the slip, and value is what that has afterwards.
	path, slip string
	value      any

	hasHarmlessChange bool
	// suspended is the KIND/NAME of a cluster that the same commit suspends, or "".
	suspended string
	mode      applyMode
}

// String starts with the object, the path and the slip, such as "NatsUser/shop spec.accountRef.name mistype".
func (e edit) String() string {
	text := e.original + " " + e.path + " " + e.slip
	if e.value != nil {
		text += fmt.Sprintf(" to %q", fmt.Sprint(e.value))
	}
	if e.hasHarmlessChange {
		text += ", with a harmless change"
	}
	if e.suspended != "" {
		text += ", suspending " + e.suspended
	}
	return text + ", by kubectl " + strings.Join(e.mode, " ")
}

// changed returns the objects that the commit changes.
func (e edit) changed(all manifests) manifests {
	objects := manifests{e.object.clone()}
	if e.suspended == "" {
		return objects
	}

	if e.suspended != e.original {
		cluster := all.where(func(m manifest) bool { return m.id() == e.suspended })[0]
		objects = slices.Insert(objects, 0, cluster.clone())
	}
	_ = unstructured.SetNestedField(objects[0].Object, true, "spec", "maintenance", "suspended") // the spec is an object
	return objects
}

func (e edit) commit(ctx context.Context, in *Installation) (done consequences, err error) {
	changed := e.changed(in.manifests)
	plan, err := in.plan(ctx, changed)
	if err != nil {
		return done, err
	}

	if slices.Equal(e.mode, serverSide) {
		done.needsServerSide = slices.ContainsFunc(changed, func(m manifest) bool {
			found, _ := in.read(ctx, m) // the apply reports an API server that fails
			return found != nil && found.Annotations[corev1.LastAppliedConfigAnnotation] == ""
		})
	}

	applied := time.Now()
	refusal := in.apply(ctx, changed, e.mode)
	if refusal == nil {
		done.touched = []string{e.original}
	}
	if e.slip == rename {
		done.added = manifests{e.object}
	}

	err = in.awaitRest(ctx, func(ctx context.Context) error {
		if e.object.GetKind() == "Secret" && time.Since(applied) < in.Resync {
			return errors.New("the operators may not have read the Secret yet")
		}
		return in.checkReacted(ctx, changed)
	})
	done.remark = fmt.Sprintf("plan exits with %d, and kubectl returns %.200v%s", plan.code, refusal,
		in.describeWaits(ctx, changed))
	if err == nil {
		err = e.checkClients(ctx, in, plan, refusal != nil)
	}

	if e.slip == rename && refusal == nil { // the same commit prunes the old name
		err = errors.Join(err, e.pruneOriginal(ctx, in))
	}
	return done, err
}

// pruneOriginal completes a rename. Nothing refers to a grant by its name, so no client may notice that of a grant.
func (e edit) pruneOriginal(ctx context.Context, in *Installation) error {
	old := deletion{
		objects:     in.manifests.where(func(m manifest) bool { return m.id() == e.original }),
		keepsAccess: strings.HasSuffix(e.object.GetKind(), "ReferenceGrant"),
	}
	if _, err := old.commit(ctx, in); err != nil || !old.keepsAccess {
		return err
	}
	return in.checkAccess(ctx, probes)
}

// checkReacted returns an error until the controllers have seen the objects, and no cluster is still rolling them out.
func (in *Installation) checkReacted(ctx context.Context, changed manifests) error {
	for _, m := range slices.Concat(changed, in.manifests.where(manifest.isCluster)).where(manifest.hasStatus) {
		found, err := in.read(ctx, m)
		switch {
		case err != nil:
			return err
		case found != nil && !found.isObserved():
			return fmt.Errorf("%s has no condition of its generation", m.id())
		case found != nil && m.isCluster() && found.isRestarting():
			return fmt.Errorf("%s waits for %+v", m.id(), found.Status.Waits)
		}
	}
	return nil
}

// checkClients checks the access of every client while the edit is in place.
func (e edit) checkClients(ctx context.Context, in *Installation, plan verdict, isRefused bool) error {
	isBlocked, err := e.isBlocked(ctx, in)
	if err != nil {
		return err
	}

	// Both specs agree on the fixed probes. A blocked edit also gives nobody what the running spec denies.
	var fixed, stopped []probe
	for _, p := range probes {
		switch {
		case isRefused || !p.isDecidedBy(e) || (p.isDenied && isBlocked):
			fixed = append(fixed, p)
		case !p.isDenied && p.try(ctx, in) != nil:
			stopped = append(stopped, p)
		}
	}

	problems := []error{in.await(ctx, "the access that the edit does not change", func(ctx context.Context) error {
		return in.checkAccess(ctx, fixed)
	})}
	if len(stopped) > 0 && plan.isSilent() {
		problems = append(problems, fmt.Errorf("plan was silent, but these fail: %v\n%s", stopped, plan.text))
	}
	if len(stopped) > 0 && isBlocked {
		problems = append(problems, in.await(ctx, "the status to admit the outage", func(ctx context.Context) error {
			return in.checkStatus(ctx, stopped[0])
		}))
	}
	return errors.Join(problems...)
}

// isBlocked reports whether the edited resource says that it has not applied its spec.
func (e edit) isBlocked(ctx context.Context, in *Installation) (bool, error) {
	found, err := in.read(ctx, e.object)
	switch {
	case err != nil || found == nil || !e.object.hasStatus():
		return false, err
	case e.object.isCluster():
		return e.suspended != "" || found.needsUser(), nil
	}
	return found.checkReady() != nil, nil
}

// checkStatus returns an error if the plugin says that all is well, although a client of the running spec has stopped.
// Once an edit has been applied, the client that it removes is no longer one of the cluster's.
func (in *Installation) checkStatus(ctx context.Context, stopped probe) error {
	code, text := in.Plugin(ctx, "status", "--all-namespaces")
	if code == 0 {
		return fmt.Errorf("%s fails, but status exits with 0:\n%s", stopped, text)
	}
	return nil
}

// A verdict is the result of the plugin's plan command.
type verdict struct {
	code    int
	text    string
	Objects []struct {
		Steps []struct{ Action string }
	}
}

func (in *Installation) plan(ctx context.Context, changed manifests) (result verdict, err error) {
	file, err := os.CreateTemp("", "holdfast-mistake-*.yaml")
	if err != nil {
		return result, err
	}
	defer func() { _ = os.Remove(file.Name()) }()
	_, err = file.WriteString(changed.text())
	if err := errors.Join(err, file.Close()); err != nil {
		return result, err
	}

	result.code, result.text = in.Plugin(ctx, "plan", "-f", file.Name(), "-o", "json")
	if result.code == 0 {
		err = json.Unmarshal([]byte(result.text), &result)
	}
	return result, err
}

// isSilent reports whether a reader of the plan has no reason to expect that a client stops.
func (v verdict) isSilent() bool {
	routine := []string{"None", "Create", "Adopt", "Update", "Reload", "Restart", "Wait", "Keep", "Info", "Gain"}
	for _, object := range v.Objects {
		for _, step := range object.Steps {
			if !slices.Contains(routine, step.Action) {
				return false
			}
		}
	}
	return v.code == 0
}
