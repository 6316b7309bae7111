package plan

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

// takeDenials removes the Unknown steps that a missing permission has caused, and returns those permissions.
func takeDenials(object *Object) (permissions []string) {
	object.Steps = slices.DeleteFunc(object.Steps, func(step preview.Step) bool {
		permission := kube.MissingPermission(step.Err)
		if permission != "" {
			permissions = append(permissions, permission)
		}
		return permission != ""
	})
	return lists.Unique(permissions)
}

// predictFromResources completes a prediction that lacks the given permissions, from the spec and the status of the
// user's own resources. The result stays Unknown unless every change is harmless.
func (p Planner) predictFromResources(ctx context.Context, object *Object, accepted client.Object, denied []string) {
	if object.stored != nil && lists.All(object.fields, isHarmless) && !p.editsNodesOf(ctx, accepted) {
		if waits := waitsOf(object.stored); wait.NeedsUser(waits) {
			object.Steps.Note(preview.Wait, wait.Message(waits))
		}
		return
	}

	if stream, isStream := accepted.(*natsjetstream.NatsStream); isStream {
		object.Steps.Note(preview.Blocked, p.describeConflict(ctx, stream))
	}

	if !object.Steps.Has(preview.Blocked, preview.Create, preview.Adopt, preview.Update) {
		steps := defaultSteps(*object)
		if object.stored == nil && adopts(accepted) {
			steps[0].Action = preview.Adopt
		}
		object.Steps = append(steps, object.Steps...)
	}
	object.Steps.Note(preview.Unknown, fmt.Sprintf("The servers can still refuse the change, or discard data. "+
		"Checking that needs permission to %s. The --help text lists all permissions.", msgfmt.Names(denied)))
}

// ownDomains are in the keys of the annotations that the operators act on.
var ownDomains = []string{"holdfast.dev/", "mikluko.io/", "rajsingh.info/"}

// isHarmless reports whether a field only describes an object, so that the servers accept any change of it.
func isHarmless(field string) bool {
	if key, isAnnotation := strings.CutPrefix(field, "metadata.annotations."); isAnnotation {
		return !slices.ContainsFunc(ownDomains, func(domain string) bool { return strings.Contains(key, domain) })
	}
	return field == "spec.description" || strings.HasPrefix(field, "spec.metadata.") ||
		strings.HasPrefix(field, "metadata.labels.")
}

// editsNodesOf reports whether the object is a GarageCluster, and the input adds or edits one of its GarageNodes. The
// prediction for the cluster includes those.
func (p Planner) editsNodesOf(ctx context.Context, object client.Object) bool {
	if _, isCluster := object.(*v1beta2.GarageCluster); !isCluster {
		return false
	}

	planned := withPlanned[garagev1beta1.GarageNode](p.commit, object.GetNamespace(), nil)
	return slices.ContainsFunc(planned, func(node garagev1beta1.GarageNode) bool {
		var live garagev1beta1.GarageNode
		err := p.Session.Get(ctx, client.ObjectKeyFromObject(&node), &live)
		isSame := err == nil && live.Generation == node.Generation && maps.Equal(live.Annotations, node.Annotations)
		return node.Spec.ClusterRef.Name == object.GetName() && !isSame
	})
}

func waitsOf(object client.Object) common.Waits {
	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(object) // an API type always converts
	return kube.StatusOf(unstructured.Unstructured{Object: fields}).Waits
}

// adopts reports whether a new resource only takes over something that exists.
func adopts(object client.Object) bool {
	switch object := object.(type) {
	case *garagev1beta1.GarageBucket:
		return object.Spec.BucketID != ""
	case *natsjetstream.NatsStream, *natsjetstream.NatsConsumer, *natsjetstream.NatsKeyValue,
		*natsjetstream.NatsObjectStore:
		return managed.View(object).AdoptionPolicy == natsjetstream.AdoptionAdopt
	}
	return false
}

// describeConflict names a running NatsStream of the same namespace and connection that has the stream's name or one of
// its subjects. It returns "" if it finds none.
func (p Planner) describeConflict(ctx context.Context, stream *natsjetstream.NatsStream) string {
	var all natsjetstream.NatsStreamList
	_ = p.Session.List(ctx, &all, client.InNamespace(stream.Namespace)) // the result is Unknown anyway
	connection := func(s *natsjetstream.NatsStream) string {
		return s.Spec.ConnectionRef.NamespaceFrom(s.Namespace) + "/" + s.Spec.ConnectionRef.Name
	}

	for _, other := range withPlanned(p.commit, stream.Namespace, all.Items) {
		if other.Name == stream.Name || connection(&other) != connection(stream) || !managed.View(&other).WasApplied() {
			continue
		}
		if name := managed.View(stream).Spec.Name; name == managed.View(&other).Spec.Name {
			return fmt.Sprintf("NatsStream %s already manages stream %s. Rename one of them.", other.Name, name)
		}

		for _, own := range stream.Spec.Subjects {
			for _, taken := range other.Spec.Subjects {
				if wildcard.Overlap(own, taken) {
					return fmt.Sprintf("Subject %s overlaps %s of NatsStream %s. Change one of them.", own, taken, other.Name)
				}
			}
		}
	}
	return ""
}
