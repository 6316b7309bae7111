package status

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/rook/ceph"
	rookcontroller "github.com/holdfast-dev/holdfast/internal/rook/controller"
	"github.com/holdfast-dev/holdfast/internal/rook/replace"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

var cephHealth = map[string]Health{"HEALTH_OK": Healthy, "HEALTH_WARN": Degraded, "HEALTH_ERR": Degraded}

// replacementPhases are the main reasons of a replacement, in order.
var replacementPhases = []string{
	replace.ReasonDraining, replace.ReasonStopping, replace.ReasonDestroyed, replace.ReasonReadyForSwap,
	replace.ReasonProvisioning, replace.ReasonStarting,
}

func describeCeph(ctx context.Context, reader client.Reader, object *unstructured.Unstructured, c *Cluster) error {
	osds, deployments := client.MatchingLabels{"app": "rook-ceph-osd"}, &appsv1.DeploymentList{}
	all, err := listPods(ctx, reader, c.Namespace, osds)
	if err := cmp.Or(err, reader.List(ctx, deployments, client.InNamespace(c.Namespace), osds)); err != nil {
		return err
	}
	c.Summary, _, _ = unstructured.NestedString(object.Object, "status", "ceph", "health")
	c.Health = cmp.Or(cephHealth[c.Summary], Unknown)
	checks, _, _ := unstructured.NestedMap(object.Object, "status", "ceph", "details")
	for _, check := range slices.Sorted(maps.Keys(checks)) {
		message, _, _ := unstructured.NestedString(checks, check, "message")
		c.Warnings = append(c.Warnings, msgfmt.Because(check, message))
	}
	for _, d := range deployments.Items {
		id, isOSD := rookapi.IDOf(&d)
		if !isOSD {
			continue
		}
		member := Member{Name: ceph.Name(id), Object: &d, Ready: true, Version: d.Labels["ceph-version"]}
		member.setPod(podWithLabel(all, rookapi.LabelOSD, d.Labels[rookapi.LabelOSD]))
		member.Node = cmp.Or(member.Node, d.Spec.Template.Spec.NodeSelector[corev1.LabelHostname])
		isBackfilling := strings.HasPrefix(d.Annotations[rookapi.AnnotationStatus], replace.ReasonBackfilling)
		if rookapi.HasRequest(&d) || isBackfilling {
			state, err := replacementStatus(ctx, reader, &d)
			if err != nil {
				return err
			}
			member.Activity = state.Reason
			c.addReplacement(member.Name, d.Name, state)
		}
		c.Members = append(c.Members, member)
	}
	return nil
}

func (c *Cluster) addReplacement(osd, deployment string, state replace.Status) {
	operation := Operation{
		Name: "Replacing " + osd, Step: state.Reason, Message: strings.TrimPrefix(state.Message, osd+": "),
		Blocked: state.IsWarning() || state.Reason == replace.ReasonReadyForSwap,
	}
	if i := slices.Index(replacementPhases, state.Reason); i >= 0 {
		operation.Done, operation.Total = i, len(replacementPhases)
	}
	c.Operations = append(c.Operations, operation)
	switch {
	case state.Reason == replace.ReasonRejected:
		c.suggest("Withdraw the request, and repeat it once the cause is fixed:",
			"kubectl holdfast replace %s -n %s --cancel", osd, c.Namespace)
	case state.Reason == replace.ReasonNoRoom && strings.Contains(state.Message, rookapi.AnnotationAllowDegraded):
		c.suggest("Make room. Or, to run with one replica fewer until the new disk is filled:",
			"kubectl holdfast replace %s -n %s --degraded", osd, c.Namespace)
	case state.Reason == replace.ReasonReadyForSwap:
		c.suggestWatch("Swap the disk of " + osd + " as described above.")
	case operation.Blocked:
		c.suggest("The replacement of "+osd+" needs you: see its message above. For the events, run:",
			"kubectl describe deployment %s -n %s", deployment, c.Namespace)
	}
}

// replacementStatus reads the status annotation. Until the controller accepts a request, it reports only by event.
func replacementStatus(ctx context.Context, reader client.Reader, d *appsv1.Deployment) (replace.Status, error) {
	if reason, rejected := rookapi.Rejection(d); rejected && !rookapi.Describe(d).InProgress {
		return replace.Rejected(reason), nil
	}
	if reason, message, found := strings.Cut(d.Annotations[rookapi.AnnotationStatus], ": "); found {
		return replace.Status{Reason: reason, Message: message}, nil
	}
	var since time.Time // excludes the events of earlier requests
	for _, entry := range d.ManagedFields {
		fields, _ := json.Marshal(entry.FieldsV1)
		if entry.Time != nil && strings.Contains(string(fields), `"f:`+rookapi.AnnotationReplace+`"`) {
			since = entry.Time.Time
		}
	}
	var events corev1.EventList
	err := reader.List(ctx, &events, client.InNamespace(d.Namespace),
		client.MatchingFields{"involvedObject.uid": string(d.UID)})
	state := replace.Status{Reason: "Requested", Message: "Waiting for the controller to validate the request."}
	for _, event := range events.Items {
		if reason, ours := strings.CutPrefix(event.Reason, rookcontroller.EventPrefix); ours && event.EventTime.After(since) {
			since, state = event.EventTime.Time, replace.Status{Reason: reason, Message: event.Message}
		}
	}
	return state, err
}
