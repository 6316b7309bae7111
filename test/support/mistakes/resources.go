package mistakes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// A resource is what the API server has of a manifest.
type resource struct {
	metav1.ObjectMeta `json:"metadata"`

	Status struct {
		Conditions []metav1.Condition `json:"conditions"`
		Waits      []wait             `json:"waits"`
	} `json:"status"`
}

type wait struct {
	Operation string `json:"operation"`
	Gate      string `json:"gate"`
	Cause     string `json:"cause"`
	NeedsUser bool   `json:"needsUser"`
}

// read returns nil if the object does not exist.
func (in *Installation) read(ctx context.Context, m manifest) (*resource, error) {
	object := &unstructured.Unstructured{}
	object.SetGroupVersionKind(m.GroupVersionKind())
	if err := in.Client.Get(ctx, client.ObjectKeyFromObject(m), object); err != nil {
		return nil, client.IgnoreNotFound(err)
	}

	found := &resource{}
	return found, runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, found)
}

// isObserved reports whether the controller has reported on the current generation.
func (r *resource) isObserved() bool {
	return slices.ContainsFunc(r.Status.Conditions, func(c metav1.Condition) bool {
		return c.ObservedGeneration == r.Generation
	})
}

func (r *resource) needsUser() bool {
	return slices.ContainsFunc(r.Status.Waits, func(w wait) bool { return w.NeedsUser })
}

// isDeletionPending reports whether a deleted resource has a wait, or the annotation that stands for one.
func (r *resource) isDeletionPending() bool {
	isMarked := slices.Contains(slices.Collect(maps.Values(r.Annotations)), string(r.UID))
	return isMarked || (r.isObserved() && len(r.Status.Waits) > 0)
}

// isRestarting reports whether a cluster is restarting or reloading its servers, and expects to finish by itself.
func (r *resource) isRestarting() bool {
	return !r.needsUser() && slices.ContainsFunc(r.Status.Waits, func(w wait) bool {
		return w.Operation == "RollingRestart" || w.Operation == "Reload"
	})
}

// checkReady returns an error unless the resource is Ready, and waits for nothing.
func (r *resource) checkReady() error {
	ready := meta.FindStatusCondition(r.Status.Conditions, "Ready")
	switch {
	case ready == nil || ready.ObservedGeneration != r.Generation:
		return errors.New("has no Ready condition of its generation")
	case ready.Status != metav1.ConditionTrue:
		return fmt.Errorf("is not Ready: %s: %s", ready.Reason, ready.Message)
	case len(r.Status.Waits) > 0:
		return fmt.Errorf("waits for %+v", r.Status.Waits)
	}
	return nil
}

// checkReady returns an error that names every object that is missing, being deleted or not Ready.
func (in *Installation) checkReady(ctx context.Context) error {
	var problems []error
	for _, m := range in.manifests {
		found, err := in.read(ctx, m)
		switch {
		case err != nil:
		case found == nil:
			err = errors.New("does not exist")
		case found.DeletionTimestamp != nil:
			err = fmt.Errorf("is being deleted, with the finalizers %v and the waits %+v", found.Finalizers, found.Status.Waits)
		case m.hasStatus():
			err = found.checkReady()
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("\n  %s %w", m.id(), err))
		}
	}
	return errors.Join(problems...)
}

// Endpoints returns the addresses of the Pods behind a Service.
func Endpoints(ctx context.Context, c client.Reader, key client.ObjectKey) (addresses []string, err error) {
	var service corev1.Service
	if err := c.Get(ctx, key, &service); err != nil {
		return nil, err
	}
	var pods corev1.PodList
	selector := client.MatchingLabels(service.Spec.Selector)
	if err := c.List(ctx, &pods, client.InNamespace(key.Namespace), selector); err != nil {
		return nil, err
	}

	saysReady := func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue }
	for _, pod := range pods.Items {
		isReady := pod.DeletionTimestamp == nil && slices.ContainsFunc(pod.Status.Conditions, saysReady)
		if pod.Status.PodIP != "" && (isReady || service.Spec.PublishNotReadyAddresses) {
			addresses = append(addresses, pod.Status.PodIP)
		}
	}
	if len(addresses) == 0 {
		return nil, fmt.Errorf("no Pod is behind the Service %s", key)
	}
	return addresses, nil
}

// quietTime is how long no resource may change its state before a mistake counts as having had its effect.
const quietTime = time.Second

// awaitRest waits until check returns nil, and the operators have stopped reacting.
func (in *Installation) awaitRest(ctx context.Context, check func(context.Context) error) error {
	var last string
	var since time.Time
	return in.await(ctx, "the operators to react", func(ctx context.Context) error {
		if err := check(ctx); err != nil {
			last = ""
			return err
		}

		state, err := in.summarize(ctx)
		if err != nil {
			return err
		}
		if state != last {
			previous := last
			last = state
			since = time.Now()
			return fmt.Errorf("the resources keep changing: %s", cmp.Diff(previous, state))
		}
		if time.Since(since) < quietTime {
			return errors.New("the resources have just changed")
		}
		return nil
	})
}

// summarize returns a text that changes when an object or a Pod comes or goes, or when a resource becomes Ready.
func (in *Installation) summarize(ctx context.Context) (string, error) {
	var text strings.Builder
	for _, m := range in.manifests {
		found, err := in.read(ctx, m)
		if err != nil {
			return "", err
		}
		if found != nil {
			fmt.Fprintln(&text, m.id(), found.UID, meta.IsStatusConditionTrue(found.Status.Conditions, "Ready"))
		}
	}

	var pods corev1.PodList
	err := in.Client.List(ctx, &pods, client.InNamespace(Platform))
	for _, pod := range pods.Items {
		fmt.Fprintln(&text, pod.Name, pod.UID, pod.DeletionTimestamp != nil)
	}
	return text.String(), err
}
