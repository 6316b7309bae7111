package website

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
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
	"github.com/holdfast-dev/holdfast/test/support/must"
)

var errRejected = errors.New("the admission webhook does not answer")

// rejecting is an API server that has no grants and no other buckets, and rejects every apply.
type rejecting struct {
	client.Client
	// patchErr is the answer to any other patch.
	patchErr error
}

func (rejecting) List(context.Context, client.ObjectList, ...client.ListOption) error { return nil }

func (rejecting) Apply(context.Context, runtime.ApplyConfiguration, ...client.ApplyOption) error {
	return errRejected
}

func (r rejecting) Patch(ctx context.Context, object client.Object, patch client.Patch, _ ...client.PatchOption) error {
	if patch.Type() == types.ApplyPatchType {
		return errRejected
	}
	if r.patchErr != nil {
		return r.patchErr
	}
	return r.Client.Patch(ctx, object, patch)
}

// routedSite returns the site of a bucket in namespace shop, and its route, which serves the hosts a and b.
func routedSite(t *testing.T, kind string, patchErr error) (*site, *unstructured.Unstructured) {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := v1beta1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	bucket := &v1beta1.GarageBucket{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "site", UID: "1"}}
	bucket.Spec.WebsiteExposure = &v1beta1.WebsiteExposure{}
	text := `{"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute",
		"spec": {"hostnames": ["a", "b"], "parentRefs": [{"name": "inner"}, {"name": "public"}], "rules": [{}]}}`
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
	api := rejecting{Client: fake.NewClientBuilder().WithScheme(scheme).Build(), patchErr: patchErr}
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

func TestRefusedUpdateStillWithdrawsHostnamesAndGateways(t *testing.T) {
	const (
		httpRoute = exposure.KindHTTPRoute
		ingress   = exposure.KindIngress
		deleted   = "null"
	)
	denied := apierrors.NewBadRequest("the admission webhook denies the request")
	both := []v1beta2.ParentReference{{Name: "inner"}, {Name: "public"}}
	for name, c := range map[string]struct {
		kind, class string
		hosts       []string
		parents     []v1beta2.ParentReference
		patchErr    error
		want        string
	}{
		"nothing withdrawn": {
			kind: httpRoute, hosts: []string{"a", "b", "c"}, parents: both, patchErr: denied,
			want: `{"hostnames":["a","b"],"parentRefs":[{"name":"inner"},{"name":"public"}],"rules":[{}]}`,
		},
		"hostname and Gateway": {
			kind: httpRoute, hosts: []string{"a", "c"}, parents: both[:1],
			want: `{"hostnames":["a"],"parentRefs":[{"name":"inner"}],"rules":[{}]}`,
		},
		"webhook is down": {
			kind: ingress, hosts: []string{"a"}, patchErr: apierrors.NewInternalError(errRejected),
			want: `{"rules":[{"host":"a"},{"host":"b"}]}`,
		},
		"concurrent write": {
			kind: ingress, hosts: []string{"a"}, patchErr: apierrors.NewConflict(schema.GroupResource{}, "", errRejected),
			want: `{"rules":[{"host":"a"},{"host":"b"}]}`,
		},
		"one listener of a Gateway": {
			kind: httpRoute, hosts: []string{"a"}, parents: []v1beta2.ParentReference{{Name: "public", SectionName: "tls"}},
			want: `{"hostnames":["a"],"parentRefs":[{"name":"public","sectionName":"tls"}],"rules":[{}]}`,
		},
		"all hostnames":        {kind: httpRoute, hosts: []string{"c"}, parents: both, want: deleted},
		"no change is allowed": {kind: httpRoute, hosts: []string{"a"}, parents: both, patchErr: denied, want: deleted},
		"host of an Ingress":   {kind: ingress, hosts: []string{"a"}, want: `{"rules":[{"host":"a"}]}`},
		"another IngressClass": {kind: ingress, class: "inner", hosts: []string{"a", "b"}, want: deleted},
	} {
		t.Run(name, func(t *testing.T) {
			s, live := routedSite(t, c.kind, c.patchErr)
			route := exposure.Route{Route: s.bucket.Spec.WebsiteExposure.Route, Hostnames: c.hosts}
			s.bucket.Status.WebsiteExposure = &v1beta1.WebsiteExposureStatus{Type: c.kind, Hostnames: c.hosts}
			route.Gateway.ParentRefs = c.parents
			if route.Ingress != nil {
				route.Ingress.IngressClassName = c.class
			}

			_, message, err := s.write(t.Context(), route)

			must.Succeed(t, err)
			if !strings.Contains(message, errRejected.Error()) {
				t.Errorf("message = %q, want it to contain %q", message, errRejected.Error())
			}
			after := &unstructured.Unstructured{}
			after.SetGroupVersionKind(live.GroupVersionKind())
			must.Succeed(t, client.IgnoreNotFound(s.Client.Get(t.Context(), client.ObjectKeyFromObject(live), after)))
			if got := string(must.Return(json.Marshal(after.Object["spec"]))(t)); got != c.want {
				t.Errorf("spec = %s, want %s", got, c.want)
			}
		})
	}
}
