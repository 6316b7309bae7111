package plan

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/member/sites"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// garageObject returns an object of the Garage operator. id is NAMESPACE/NAME.
func garageObject(t *testing.T, kind, id, fields string) client.Object {
	t.Helper()
	object := tenantObject(t, kind, fields)
	namespace, name, _ := strings.Cut(id, "/")
	object.SetNamespace(namespace)
	object.SetName(name)
	return object
}

func plannerOver(t *testing.T, stored ...client.Object) Planner {
	t.Helper()
	api := fake.NewClientBuilder().WithScheme(kube.Scheme).WithObjects(stored...).Build()
	p := Planner{Session: &kube.Session{Client: api}, commit: newCommit(api), Warn: func(text string) { t.Error(text) }}
	p.connect()
	t.Cleanup(p.disconnect)
	return p
}

// addBuiltIn adds a manifest of the core API group to the input.
func addBuiltIn(t *testing.T, p Planner, kind, metadata string) {
	t.Helper()
	manifest := &unstructured.Unstructured{}
	text := "{apiVersion: v1, kind: " + kind + ", metadata: " + metadata + "}"
	must.Succeed(t, yaml.Unmarshal([]byte(text), &manifest.Object))
	p.commit.addIfReferable(manifest, "tenant")
}

// offline is a transport that only notes that it was used.
type offline struct{ isUsed atomic.Bool }

func (o *offline) RoundTrip(*http.Request) (*http.Response, error) {
	o.isUsed.Store(true)
	return nil, errors.New("offline")
}

func TestTokenIsSentOnlyToAnAdminAPIThatIsStoredWithIt(t *testing.T) {
	login := func(host, secret string) string {
		return fmt.Sprintf(`{adminApiEndpoint: "http://%s.test:3903", adminTokenSecretRef: {name: %s}}`, host, secret)
	}
	remote := func(connection string) string {
		return "remoteClusters: [{name: b, zone: b, connection: " + connection + "}]"
	}
	inherited := func(secret string) string {
		return remote(`{adminApiEndpoint: "http://b.test"}`) + ", admin: {adminTokenSecretRef: {name: " + secret + "}}"
	}
	cluster := func(name, spec string) client.Object {
		return garageObject(t, v1beta2.KindGarageCluster, "tenant/"+name, "spec: {"+spec+"}")
	}
	secret := func(name string) client.Object {
		object := &corev1.Secret{Data: map[string][]byte{"admin-token": []byte(name)}}
		object.Namespace = "tenant"
		object.Name = name
		return object
	}

	const edge = "gateway: {}, connectTo: "
	encrypted := strings.Replace(login("b", "token"), "http:", "https:", 1)
	for name, c := range map[string]struct {
		before, after string
		isSent        bool
	}{
		"unchanged site":         {before: remote(login("b", "token")), after: remote(login("b", "token")), isSent: true},
		"new site":               {after: remote(login("b", "token"))},
		"other address":          {before: remote(login("b", "token")), after: remote(login("c", "token"))},
		"without TLS":            {before: remote(encrypted), after: remote(login("b", "token"))},
		"other Secret":           {before: remote(login("b", "token")), after: remote(login("b", "other"))},
		"other default Secret":   {before: inherited("token"), after: inherited("other")},
		"edge of a new address":  {after: edge + login("b", "token")},
		"edge of a new handle":   {after: edge + "{clusterRef: {name: new}}"},
		"edge of a known handle": {after: edge + "{clusterRef: {name: known}}", isSent: true},
	} {
		p := plannerOver(t, secret("token"), secret("other"), cluster("a", c.before),
			cluster("known", "connectTo: "+login("known", "token")))
		p.commit.add(cluster("new", "connectTo: "+login("new", "token")))
		edited := cluster("a", c.after).(*v1beta2.GarageCluster)
		reader := overlay{Client: p.Session, commit: p.commit, self: edited}
		network := &offline{}
		guard := p.guardEndpoints(t.Context(), edited, network)
		env := step.Env{Client: reader, Live: reader}
		env.Admin.Transport = guard

		sites.Observe(t.Context(), env, edited)

		if isSent := network.isUsed.Load(); isSent != c.isSent || guard.steps().Has(preview.Unknown) == c.isSent {
			t.Errorf("%s: sent = %t, want %t, with steps %v", name, isSent, c.isSent, guard.steps())
		}
	}
}

func TestWebsiteExposureIsCheckedAsTheOperatorWould(t *testing.T) {
	const (
		kind = "GarageBucket"
		site = "website: {enabled: true}, "
	)
	routed := func(host string) string { return "websiteExposure: {hostnames: [" + host + "]}" }
	bucket := func(name, spec string) client.Object {
		return garageObject(t, kind, "tenant/"+name, "spec: {clusterRef: {name: garage, namespace: platform}, "+spec+"}, "+
			"status: {websiteExposure: {hostnames: ["+name+".shop.test]}}")
	}
	holder := func(spec string) client.Object {
		object := bucket("old", spec)
		object.SetUID("old")
		return object
	}
	grant := garageObject(t, "GarageReferenceGrant", "platform/tenant", "spec: {websiteHostnames: ['*.shop.test'], "+
		"from: [{kind: GarageBucket, namespace: tenant}], to: [{kind: GarageCluster}]}")

	keeps := site + routed("old.shop.test")
	for name, c := range map[string]struct{ spec, holder, want string }{
		"granted":     {spec: site + routed("www.shop.test")},
		"not granted": {spec: site + routed("bank.test"), want: "bank.test is not permitted"},
		"no website":  {spec: routed("www.shop.test"), want: "not a website"},
		"Ingress":     {spec: site + "websiteExposure: {ingress: {}}", want: "another namespace"},
		"taken":       {spec: keeps, holder: keeps, want: "belongs to another bucket"},
		"handed over": {spec: keeps, holder: site + routed("archive.shop.test")},
	} {
		p := plannerOver(t, grant, holder(keeps))
		p.commit.add(garageObject(t, v1beta2.KindGarageCluster, "platform/garage", "spec: {}"))
		p.commit.add(holder(c.holder))

		steps, err := p.Preview(t.Context(), bucket("new", c.spec))

		isExpected := (len(steps) == 0 && c.want == "") || (steps.Has(preview.Blocked) && c.want != "")
		if err != nil || !isExpected || !strings.Contains(fmt.Sprint(steps), c.want) {
			t.Errorf("%s: got %v, %v, want %q", name, steps, err, c.want)
		}
	}

	taken := claims{}
	second := &Object{Name: "second"}
	taken.add(&Object{Name: "first"}, bucket("first", keeps))
	taken.add(second, bucket("second", keeps))
	if !second.Steps.Has(preview.Blocked) {
		t.Errorf("two manifests with one hostname: got %v", second.Steps)
	}
}

func TestGrantSelectsANamespaceByTheLabelsInTheInput(t *testing.T) {
	bucket := garageObject(t, "GarageBucket", "tenant/a", "spec: {clusterRef: {name: garage, namespace: platform}}")
	grant := garageObject(t, "GarageReferenceGrant", "platform/tenants", "spec: {to: [{kind: GarageCluster}], "+
		"from: [{kind: GarageBucket, namespaceSelector: {matchLabels: {s3: enabled}}}]}")
	unlabelled := &corev1.Namespace{}
	unlabelled.Name = "tenant"

	for name, stored := range map[string][]client.Object{"new": {grant}, "existing": {grant, unlabelled}} {
		for label, isBlocked := range map[string]bool{"enabled": false, "disabled": true} {
			p := plannerOver(t, stored...)
			addBuiltIn(t, p, "Namespace", "{name: tenant, labels: {s3: "+label+"}}")
			object := &Object{}

			p.checkGrants(t.Context(), object, bucket)

			if object.Steps.Has(preview.Blocked) != isBlocked || object.Steps.Has(preview.Unknown) {
				t.Errorf("%s namespace with s3=%s: got %v", name, label, object.Steps)
			}
		}
	}
}

func TestClusterSeesANewPVCOfTheInputAsBound(t *testing.T) {
	p := plannerOver(t)
	addBuiltIn(t, p, "PersistentVolumeClaim", "{name: disk}")
	reader := overlay{Client: p.Session, commit: p.commit, self: &v1beta2.GarageCluster{}}

	var pvc corev1.PersistentVolumeClaim
	err := reader.Get(t.Context(), client.ObjectKey{Namespace: "tenant", Name: "disk"}, &pvc)

	if err != nil || pvc.Status.Phase != corev1.ClaimBound {
		t.Errorf("got phase %q, %v", pvc.Status.Phase, err)
	}
}
