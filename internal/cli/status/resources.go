package status

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
)

// Resources counts the objects of one kind, such as streams or buckets.
type Resources struct {
	Kind  string `json:"kind"`
	Total int    `json:"total"`
	// NotReady names each object that is not ready, with the cause.
	NotReady []string `json:"notReady,omitempty"`
	// Origins has the lag and the last contact of each mirror and source.
	Origins []string `json:"origins,omitempty"`
}

// notCounted are the kinds that appear as clusters, members or backups, or that need not have a Ready condition.
var notCounted = regexp.MustCompile(`^Holdfast|(Cluster|Node|Grant|Trust)$`)

// AddResources counts the other Holdfast objects.
func (r *Report) AddResources(ctx context.Context, s *kube.Session) error {
	for _, kind := range kube.Kinds() {
		if notCounted.MatchString(kind.Kind) {
			continue
		}
		switch objects, err := kube.List(ctx, s, kind, client.InNamespace(s.Namespace)); {
		case apierrors.IsForbidden(err):
			r.Denied = append(r.Denied, kind.Kind)
		case err != nil && !meta.IsNoMatchError(err):
			return err
		case len(objects) > 0:
			found := Resources{Kind: kind.Kind, Total: len(objects), NotReady: notReady(objects), Origins: origins(objects)}
			if kind.Group == natsjetstream.GroupVersion.Group { // the auth kinds report on the keys themselves
				nameAccounts(ctx, s, s.Namespace, pointers(found.NotReady))
			}
			r.Resources = append(r.Resources, found)
		}
	}
	return nil
}

func notReady(objects []unstructured.Unstructured) (found []string) {
	for _, object := range objects {
		var parsed struct {
			Status struct {
				Conditions []metav1.Condition `json:"conditions"`
			} `json:"status"`
		}
		_ = runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &parsed) // validated by the CRD
		if ready := condition(parsed.Status.Conditions, "Ready"); ready.Status != metav1.ConditionTrue {
			found = append(found, fmt.Sprintf("%s: %s",
				client.ObjectKeyFromObject(&object), cmp.Or(ready.Message, "no status yet")))
		}
	}
	return found
}

func origins(objects []unstructured.Unstructured) (found []string) {
	for _, object := range objects {
		var server natsjetstream.ServerStatus
		fields, _, _ := unstructured.NestedMap(object.Object, "status", "server")
		_ = runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &server) // validated by the CRD
		for _, origin := range server.Origins {
			state := fmt.Sprintf("lag %d", origin.Lag)
			if origin.LastContact != nil {
				state += ", last contact " + origin.LastContact.UTC().Format(time.RFC3339)
			} else if !ptr.Deref(origin.Connected, false) {
				state = "no contact"
			}
			found = append(found, fmt.Sprintf("%s from %s: %s", client.ObjectKeyFromObject(&object), origin.Name, state))
		}
	}
	return found
}
