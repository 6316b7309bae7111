package website

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	toolsevents "k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/exposure"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

var errRejected = errors.New("the admission webhook does not answer")

// rejecting is an API server that has no grants and no other buckets, and rejects every update.
type rejecting struct{ client.Client }

func (rejecting) List(context.Context, client.ObjectList, ...client.ListOption) error { return nil }

func (rejecting) Apply(context.Context, runtime.ApplyConfiguration, ...client.ApplyOption) error {
	return errRejected
}

func (rejecting) Patch(context.Context, client.Object, client.Patch, ...client.PatchOption) error {
	return errRejected
}

// routedSite returns the site of a bucket in namespace shop, and its route, which serves the hosts a and b.
func routedSite(t *testing.T, kind string) (*site, *unstructured.Unstructured) {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := v1beta1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	bucket := &v1beta1.GarageBucket{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "site", UID: "1"}}
	bucket.Spec.WebsiteExposure = &v1beta1.WebsiteExposure{}
	text := `{"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute",
		"spec": {"hostnames": ["a", "b"], "rules": [{}]}}`
	if kind == exposure.KindIngress {
		bucket.Spec.WebsiteExposure.Ingress = &v1beta2.IngressRoute{}
		text = `{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "spec": {"rules": [{"host": "a"}, {"host": "b"}]}}`
	}
	route := &unstructured.Unstructured{}
	if err := route.UnmarshalJSON([]byte(text)); err != nil {
		t.Fatal(err)
	}
	route.SetNamespace("shop")
	route.SetName("site-website")
	api := rejecting{fake.NewClientBuilder().WithScheme(scheme).Build()}
	applier := &apply.Applier{Client: api, Reader: api, Owner: "test", DigestAnnotation: "example.com/digest"}
	gvk, _ := api.GroupVersionKindFor(bucket) // the scheme has it
	applier.Identity(bucket).Take(route, *metav1.NewControllerRef(bucket, gvk))
	if err := api.Create(t.Context(), route); err != nil {
		t.Fatal(err)
	}

	return &site{
		Session: &managed.Session{Session: &resource.Session{Env: resource.Env{Client: api}}},
		bucket:  bucket, target: connect.Target{Cluster: &v1beta2.GarageCluster{}},
		writer: exposure.Writer{
			Applier: applier, Events: events.Recorder{Events: &toolsevents.FakeRecorder{}}, Owner: bucket, Name: route.GetName(),
		},
	}, route
}

func TestFailedUpdateDeletesOnlyARouteWithARefusedHostname(t *testing.T) {
	for name, c := range map[string]struct {
		kind, clusterNamespace, recorded, wanted, kept string
	}{
		"replaced": {
			kind:             exposure.KindHTTPRoute,
			clusterNamespace: "shop",
			recorded:         "a b",
			wanted:           "a c",
			kept:             "a b",
		},
		"unchanged": {
			kind:             exposure.KindHTTPRoute,
			clusterNamespace: "storage",
			recorded:         "a b",
			wanted:           "a b",
			kept:             "a b",
		},
		"withdrawn":             {kind: exposure.KindHTTPRoute, clusterNamespace: "storage", recorded: "a b", wanted: "a"},
		"withdrawn, unrecorded": {kind: exposure.KindHTTPRoute, clusterNamespace: "storage", recorded: "a", wanted: "a"},
		"no longer the alias":   {kind: exposure.KindIngress, clusterNamespace: "shop", recorded: "a", wanted: "a"},
	} {
		s, live := routedSite(t, c.kind)
		s.target.Cluster.Namespace = c.clusterNamespace
		s.bucket.Status.WebsiteExposure = &v1beta1.WebsiteExposureStatus{Type: c.kind, Hostnames: strings.Fields(c.recorded)}
		route := exposure.Route{Route: s.bucket.Spec.WebsiteExposure.Route, Hostnames: strings.Fields(c.wanted)}
		_, message, err := s.write(t.Context(), route)
		if err != nil {
			t.Fatalf("%s: s.write() error = %v, want nil", name, err)
		}
		if !strings.Contains(message, errRejected.Error()) {
			t.Fatalf("%s: message = %q, want it to contain %q", name, message, errRejected.Error())
		}

		exists := s.Client.Get(t.Context(), client.ObjectKeyFromObject(live), live) == nil
		if exists != (c.kept != "") || !slices.Equal(s.routedHosts(), strings.Fields(c.kept)) {
			t.Errorf("%s: route exists: %t, recorded: %q, want %q", name, exists, s.routedHosts(), c.kept)
		}
	}
}
