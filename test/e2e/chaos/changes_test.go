//go:build linux && e2e

package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/template"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A spec is the part of the manifests that a revert undoes.
type spec struct {
	Replicas int
	// Revision is part of the Pod template.
	Revision int
}

func (r *run) change(step Step) {
	next := r.spec
	switch step.Kind { //nolint:exhaustive // the other kinds are faults
	case Rollout:
		next.Revision++
	case Scale:
		next.Replicas = map[int]int{3: 4, 4: 3}[next.Replicas]
	case Revert:
		next = r.previousSpec
	case Replace:
		r.replaceMember(step)
		return
	case Rotate:
		r.rotateCredentials()
		return
	case Prune:
		r.prune(step)
		return
	}

	r.previousSpec = r.spec
	r.spec = next
	r.history.Begin(Change, string(step.Kind), fmt.Sprintf("%d replicas, revision %d", next.Replicas, next.Revision))()
	r.sync()
}

func (r *run) replaceMember(step Step) {
	if pod := r.target(step); pod != nil {
		member := pod.Labels[r.memberLabel]
		r.history.Begin(Change, string(Replace), member)()
		counts := r.isIntact(r.resources())
		err := r.kubectl(r.replace(member)...)
		r.noteRefusal(err)
		if err == nil && counts && isPermanent.MatchString(member) {
			for _, uid := range r.pvcsOf(pod) {
				r.replaced[uid] = member
			}
		}
	}
}

// isPermanent matches the members that no scale-down removes, and thereby ends their replacement.
var isPermanent = regexp.MustCompile(`-[012]$`)

func (r *run) pvcsOf(pod *corev1.Pod) (uids []types.UID) {
	for _, volume := range pod.Spec.Volumes {
		if source := volume.PersistentVolumeClaim; source != nil {
			var pvc corev1.PersistentVolumeClaim
			key := client.ObjectKey{Namespace: r.Namespace, Name: source.ClaimName}
			r.Must(client.IgnoreNotFound(r.Client.Get(r.Context(), key, &pvc)))
			if pvc.UID != "" {
				uids = append(uids, pvc.UID)
			}
		}
	}
	return uids
}

func (r *run) rotateCredentials() {
	r.rotations = append(r.rotations, len(r.rotations)+1)
	r.history.Begin(Change, string(Rotate), fmt.Sprint("number ", len(r.rotations)))()
	if r.rotate != nil {
		r.rotate(r)
	}
	r.sync()
}

// prune deletes the cluster and some of its resources. They return with the first sync after the step.
func (r *run) prune(step Step) {
	clear(r.replaced) // the requests are annotations, which the manifests do not have
	r.harm.Secrets = []string{"guest"}
	r.begin(&disturbance{Step: step}, Change, strings.Join(r.pruned, ", "))
	r.noteRefusal(r.kubectl(append([]string{"delete", "--wait=false", "--ignore-not-found"}, r.pruned...)...))
}

func (r *run) isPruned() bool {
	return slices.ContainsFunc(r.active, func(d *disturbance) bool { return d.Kind == Prune })
}

// isIntact reports whether the cluster exists, is not being deleted, and has not just been recreated.
func (r *run) isIntact(resources []resource) bool {
	return slices.ContainsFunc(resources, func(one resource) bool {
		return one.isCluster && one.DeletionTimestamp == nil && time.Since(one.CreationTimestamp.Time) > noticedAfter
	})
}

// sync applies the manifests. The API server may refuse them during another change, but must accept them in the end.
func (r *run) sync() {
	if r.isPruned() {
		return
	}
	err := r.applyManifests()
	if fmt.Sprint(err) != fmt.Sprint(r.syncErr) {
		r.noteRefusal(err)
	}
	r.syncedAt = time.Now()
	r.syncErr = err
}

func (r *run) noteRefusal(err error) {
	if err != nil {
		r.history.Printf("refused: %v", err)
	}
}

// applyManifests uses kubectl's client-side apply if the seed is odd, which can cancel a deletion that waits. Otherwise
// it uses server-side apply, which cannot.
func (r *run) applyManifests() error {
	manifests, err := template.ParseFiles("testdata/" + *systemName + ".yaml.tmpl")
	r.Must(err)
	var text bytes.Buffer
	r.Must(manifests.Execute(&text, map[string]any{
		"Spec": r.spec, "Rotations": r.rotations, "Namespace": r.Namespace, "Flush": *flush, "Policy": *policy,
		"Image": map[bool]string{true: images.ShortDelayGarage()}[*shortDelay],
	}))
	if tier.Seed()%2 == 1 {
		r.Must(os.WriteFile(filepath.Join(r.dir, "manifests.yaml"), text.Bytes(), 0o644))
		return r.kubectl("apply", "--filename", filepath.Join(r.dir, "manifests.yaml"))
	}
	objects, err := framework.Decode(text.Bytes())
	r.Must(err)
	for _, object := range objects {
		object.SetNamespace(r.Namespace)
		err = errors.Join(err, r.Client.Apply(r.Context(), client.ApplyConfigurationFromUnstructured(object),
			client.FieldOwner(framework.FieldOwner), client.ForceOwnership))
	}
	return err
}
