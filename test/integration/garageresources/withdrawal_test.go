//go:build integration

package garageresources

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const publicSite = "website: {enabled: true}, "

// publish creates the bucket "photos" with a page, and a key "app" of its own that may use it.
func (f *fixture) publish(spec string) s3Client {
	f.Helper()
	f.ready(bucketKind, "photos", "%s", publicSite+spec)
	f.ready(keyKind, "app", readWrite)
	app := f.s3("app", "photos")
	f.Must(app.put("index.html", "welcome"))
	f.Expect(f.pageStatus()).To(gomega.Equal(http.StatusOK))
	return app
}

// publishByHand does what an owner key can do through S3.
func (f *fixture) publishByHand(alias string) {
	f.Helper()
	website := adminapi.BucketUpdate{Website: &adminapi.Website{Enabled: true, IndexDocument: "index.html"}}
	f.Expect(f.admin.UpdateBucket(f.Context(), f.observed(alias).ID, website)).Error().To(gomega.Succeed())
}

// pageStatus returns the status of an anonymous request to the website of the bucket "photos".
func (f *fixture) pageStatus() int {
	status, _ := f.send(http.MethodGet, "photos.web.example")
	return status
}

func TestDeletingABucketTurnsItsWebsiteOff(t *testing.T) {
	t.Parallel()
	f := startHandle(t, 0)
	f.publish("")

	f.deleteAndWait(bucketKind, "photos")

	f.Expect(f.pageStatus()).To(gomega.Equal(http.StatusNotFound))
	f.Expect(f.unrevoked()).To(gomega.BeEmpty())

	f.ready(bucketKind, "photos", publicSite)

	f.Expect(f.pageStatus()).To(gomega.Equal(http.StatusOK), "the bucket must have kept its page")
}

func TestWaitingDeletionEndsTheAccessThatTheBucketDeclared(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := startHandle(t, 0)
	f.ready(keyKind, "guest", "")
	app := f.publish(`deletionPolicy: Delete, keyPermissions: [{keyRef: {name: guest}, read: true}],
		websiteExposure: {ingress: {}, backendRef: {name: web}}`)
	guest := f.s3("guest", "photos")
	f.Eventually(guest.list).Should(gomega.Succeed())

	f.Delete(bucketKind, "photos")

	f.await(bucketKind, "photos", v1beta1.ReasonBucketNotEmpty)
	f.Expect(f.pageStatus()).To(gomega.Equal(http.StatusNotFound))
	f.Expect(f.Exists("Ingress", "photos-website")).To(gomega.BeFalse())
	f.Eventually(guest.list).Should(beForbidden())
	f.Expect(app.list()).To(gomega.Succeed(), "a key's own permission must stay, so that it can empty the bucket")

	f.cancelDeletion(bucketKind, "photos")

	f.await(bucketKind, "photos", v1beta1.ReasonSynced)
	f.Expect(f.pageStatus()).To(gomega.Equal(http.StatusOK))
	f.Eventually(guest.list).Should(gomega.Succeed())
}

func TestWebsiteIsTurnedOffWhenTheClusterReturns(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := startHandle(t, 0)
	f.publish("")
	f.ready(bucketKind, "back", publicSite)
	f.deleteAndWait(clusterKind, "garage")

	f.deleteAndWait(bucketKind, "photos")
	f.deleteAndWait(bucketKind, "back")

	f.Expect(f.unrevoked()).To(gomega.ConsistOf(f.observed("photos").ID, f.observed("back").ID))

	f.apply(bucketKind, "back", publicSite)
	f.applyHandle()

	f.Eventually(f.unrevoked).Should(gomega.BeEmpty())
	f.Expect(f.pageStatus()).To(gomega.Equal(http.StatusNotFound))
	f.await(bucketKind, "back", v1beta1.ReasonSynced)
	f.Expect(f.observed("back").Website.Enabled).To(gomega.BeTrue())
}

func TestNamespaceDeletionTurnsWebsitesOff(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	f := newFixture(t, 0)
	stop := f.startOperator(nil, nil)
	f.startServer()
	f.publish("deletionPolicy: Delete")
	f.deleteAndWait(keyKind, "app") // only the website keeps the handle now
	stop()

	f.DeleteNamespace()
	f.Must(f.Client.DeleteAllOf(t.Context(), &corev1.Secret{}, client.InNamespace(f.Namespace)))
	f.Delete(clusterKind, "garage")
	f.Delete(bucketKind, "photos")
	f.startOperator(nil, nil)

	f.AwaitGone(bucketKind, "photos")
	f.AwaitGone(clusterKind, "garage")
	f.Expect(f.pageStatus()).To(gomega.Equal(http.StatusNotFound))
	f.Expect(f.unrevoked()).To(gomega.BeEmpty())
}

func TestBlockedEditOfABucketTurnsItsWebsiteOff(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	var rejectsQuotas atomic.Bool
	f := newFixture(t, 0)
	f.startOperator(nil, roundTripper(func(request *http.Request) (*http.Response, error) {
		if rejectsQuotas.Load() && endpointOf(request) == "UpdateBucket" {
			body, _ := io.ReadAll(request.Body)
			request.Body = io.NopCloser(bytes.NewReader(body))
			if bytes.Contains(body, []byte("maxObjects")) {
				const refusal = `{"code":"InvalidRequest","message":"refused"}`
				return &http.Response{StatusCode: http.StatusBadRequest, Body: io.NopCloser(strings.NewReader(refusal))}, nil
			}
		}
		return http.DefaultTransport.RoundTrip(request)
	}))
	f.startServer()
	f.publish("")
	rejectsQuotas.Store(true)

	f.apply(bucketKind, "photos", "quotas: {maxObjects: 5}")

	f.await(bucketKind, "photos", v1beta1.ReasonReconcileFailed)
	f.Expect(f.pageStatus()).To(gomega.Equal(http.StatusNotFound))

	t.Log("A GarageBucket that reclaims its bucket turns off a website that a client has configured")
	rejectsQuotas.Store(false)
	f.ready(bucketKind, "photos", "")
	f.publishByHand("photos")
	f.deleteAndWait(bucketKind, "photos")
	f.Expect(f.pageStatus()).To(gomega.Equal(http.StatusOK))

	f.ready(bucketKind, "photos", "website: {enabled: false}")

	f.Expect(f.pageStatus()).To(gomega.Equal(http.StatusNotFound))
}

func TestBlockedEditOfABucketRemovesCORSOrigins(t *testing.T) {
	realgarage.NeedsTestBuild(t)
	tier.Exhaustive(t)
	t.Parallel()
	const rules = "cors: {rules: [{allowedOrigins: [%s], allowedMethods: [GET]}]}, "
	f := newFixture(t, 0)
	f.startOperator(nil, roundTripper(func(request *http.Request) (*http.Response, error) {
		if endpointOf(request) == "UpdateBucket" {
			body, _ := io.ReadAll(request.Body)
			request.Body = io.NopCloser(bytes.NewReader(body))
			if bytes.Contains(body, []byte("added.example")) {
				const refusal = `{"code":"InvalidRequest","message":"refused"}`
				return &http.Response{StatusCode: http.StatusBadRequest, Body: io.NopCloser(strings.NewReader(refusal))}, nil
			}
		}
		return http.DefaultTransport.RoundTrip(request)
	}))
	f.startServer()
	f.ready(bucketKind, "photos", rules, "'https://kept.example', 'https://removed.example'")

	f.apply(bucketKind, "photos", rules, "'https://kept.example', 'https://added.example'")

	f.await(bucketKind, "photos", v1beta1.ReasonReconcileFailed)
	f.Expect(f.observed("photos").CORS).
		To(gomega.ConsistOf(gomega.HaveField("AllowedOrigins", gomega.ConsistOf("https://kept.example"))))
}

func TestSuspendedClusterLosesItsRemovedPublicEndpoint(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const (
		public    = ", publicEndpoint: {type: LoadBalancer}"
		suspended = ", maintenance: {suspended: true}"
	)
	f := newFixture(t, 0)
	f.startOperator(nil, nil)
	f.startCluster(1)
	exists := func() bool { return f.Exists("Service", "garage-rpc") }
	f.apply(clusterKind, "garage", clusterSpec+public, 1, 1)
	f.Eventually(exists).Should(gomega.BeTrue())
	f.apply(clusterKind, "garage", clusterSpec+public+suspended, 1, 1)
	f.Consistently(exists, time.Second).Should(gomega.BeTrue())

	f.apply(clusterKind, "garage", clusterSpec+suspended, 1, 1)

	selector := func() map[string]string { return env.Get(f, "garage-rpc", &corev1.Service{}).Spec.Selector }
	f.Eventually(selector).Should(gomega.HaveKey("holdfast.dev/closed"))

	f.apply(clusterKind, "garage", clusterSpec+public+suspended, 1, 1)
	f.Eventually(selector).ShouldNot(gomega.HaveKey("holdfast.dev/closed"))

	f.apply(clusterKind, "garage", clusterSpec, 1, 1)
	f.Eventually(exists).Should(gomega.BeFalse())
}

func TestSuspendedEditWidensNoService(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const (
		ranges    = ", network: {service: {type: LoadBalancer, loadBalancerSourceRanges: [%s]}}"
		original  = `10.0.0.0/8, "fd00::/8"`
		suspended = ", maintenance: {suspended: true}"
	)
	f := newFixture(t, 0)
	f.startOperator(nil, nil)
	f.startCluster(1)
	admitted := func() []string { return env.Get(f, "garage", &corev1.Service{}).Spec.LoadBalancerSourceRanges }
	waits := func() common.Waits { return env.Get(f, "garage", &v1beta2.GarageCluster{}).Status.Waits }
	f.apply(clusterKind, "garage", clusterSpec+ranges, 1, 1, original)
	f.Eventually(admitted).Should(gomega.HaveLen(2))

	f.apply(clusterKind, "garage", clusterSpec+ranges+suspended, 1, 1, "0.0.0.0/0")

	f.Eventually(waits).Should(gomega.ContainElement(
		gomega.HaveField("Cause", "the waiting edit has removed fd00::/8 from Service garage")))
	f.Expect(admitted()).To(gomega.ConsistOf("10.0.0.0/8"))

	f.apply(clusterKind, "garage", clusterSpec+ranges+suspended, 1, 1, original)

	f.Eventually(admitted).Should(gomega.ConsistOf("10.0.0.0/8", "fd00::/8"))
	f.Eventually(waits).ShouldNot(gomega.ContainElement(gomega.HaveField("Operation", "Access")))
}

func TestBlockedEditCreatesNoPublicEndpointAndMovesNoClient(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const (
		edit = `, publicEndpoint: {type: LoadBalancer}, webApi: {rootDomain: .web.example},
			network: {service: {ports: [{listener: web, port: 80}, {listener: s3, port: 9000}]%s}}`
		// The API server refuses this Service, because it has IPv4 addresses only.
		refused = ", ipFamilies: [IPv6]"
		site    = publicSite + "globalAlias: www.example, websiteExposure: {ingress: {}, hostnames: [www.example]}"
	)
	f := newFixture(t, 0)
	f.startOperator(nil, nil)
	f.startCluster(1)
	f.ready(bucketKind, "site", site)
	f.ready(keyKind, "app", "")
	endpoint := func() string { return f.secret("app")["endpoint"] }
	websiteURL := func() string { return f.bucket("site").WebsiteURL }
	routedPort := func() int32 {
		return env.Get(f, "site-website", &networkingv1.Ingress{}).Spec.Rules[0].HTTP.Paths[0].Backend.Service.Port.Number
	}
	waits := func() common.Waits { return env.Get(f, "garage", &v1beta2.GarageCluster{}).Status.Waits }

	f.apply(clusterKind, "garage", clusterSpec+edit, 1, 1, refused)
	f.Eventually(waits).Should(gomega.ContainElement(gomega.HaveField("Cause", gomega.ContainSubstring("ipFamilies"))))
	f.ready(bucketKind, "site", "quotas: {maxObjects: 5}, "+site)
	f.ready(keyKind, "app", "name: renamed")

	f.Expect(routedPort()).To(gomega.BeEquivalentTo(3902))
	f.Expect(endpoint()).To(gomega.HaveSuffix(":3900"))
	f.Expect(websiteURL()).To(gomega.HaveSuffix(".svc"))
	f.Expect(f.Exists("Service", "garage-rpc")).To(gomega.BeFalse())

	f.apply(clusterKind, "garage", clusterSpec+edit, 1, 1, "")

	f.Eventually(routedPort).Should(gomega.BeEquivalentTo(80))
	f.Eventually(endpoint).Should(gomega.HaveSuffix(":9000"))
	f.Eventually(websiteURL).Should(gomega.HaveSuffix(".web.example"))
	f.Eventually(f.Exists).WithArguments("Service", "garage-rpc").Should(gomega.BeTrue())
}

func TestBlockedEditOfAKeyEndsItsValidity(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const blocked = readWrite + "secretTemplate: {name: taken}, "
	f := startHandle(t, 0)
	f.CreateSecret("taken", map[string]string{"other": "content"})
	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", readWrite)
	leaked := f.s3("app", "photos")
	tomorrow := time.Now().Add(24 * time.Hour).UTC().Truncate(time.Second)

	f.apply(keyKind, "app", blocked+"expiresAt: %q", tomorrow.Format(time.RFC3339))

	f.Eventually(func() time.Time { return f.garageKey(leaked.AccessKey).Expiration }).
		Should(gomega.BeTemporally("==", tomorrow))
	f.Must(leaked.list())

	f.apply(keyKind, "app", blocked+"rotation: {revision: leak, overlap: 0s}")

	f.Eventually(leaked.list).Should(beForbidden())
	f.Expect(f.key("app").AccessKeyID).To(gomega.Equal(leaked.AccessKey), "the rotation must be blocked")

	t.Log("Reverting the edit does not make the leaked credentials valid again")
	f.ready(keyKind, "app", readWrite)

	f.Expect(leaked.list()).To(beForbidden())
	f.Expect(f.s3("app", "photos").list()).To(gomega.Succeed())
}

func TestBlockedEditOfAClusterClosesItsServiceAndRoute(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const (
		open = `, network: {service: {type: LoadBalancer}},
			s3Exposure: {hostnames: [inner.example, public.example], ingress: {ingressClassName: edge}}`
		refusedRoute = `, s3Exposure: {hostnames: [inner.example], ingress: {labels: {"not a label": x}}}`
		closed       = ", webApi: {enabled: false}, maintenance: {suspended: true}" + refusedRoute
	)
	f := newFixture(t, 0)
	f.startOperator(nil, nil)
	f.startCluster(1)
	service := func() corev1.ServiceSpec { return env.Get(f, "garage", &corev1.Service{}).Spec }
	f.apply(clusterKind, "garage", clusterSpec+open, 1, 1)
	f.Await(clusterKind, "garage", v1beta2.ConditionS3Exposed, v1beta2.ReasonExposed)
	f.Eventually(service).Should(gomega.HaveField("Type", corev1.ServiceTypeLoadBalancer))

	f.apply(clusterKind, "garage", clusterSpec+closed, 1, 1)

	f.Await(clusterKind, "garage", v1beta2.ConditionS3Exposed, v1beta2.ReasonExposureFailed)
	f.Expect(env.Get(f, "garage-s3", &networkingv1.Ingress{}).Spec.Rules).
		To(gomega.ConsistOf(gomega.HaveField("Host", "inner.example")))
	f.Eventually(service).Should(gomega.HaveField("Type", corev1.ServiceTypeClusterIP))
	f.Expect(service().Ports).To(gomega.ConsistOf(gomega.HaveField("Name", "s3")))

	t.Log("The user's own edit stays while the cluster is suspended")
	byHand := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"type":"NodePort"}}`))
	f.Must(f.Client.Patch(t.Context(), f.Object("Service", "garage"), byHand, client.FieldOwner("user")))

	f.Consistently(service, 3*time.Second).Should(gomega.HaveField("Type", corev1.ServiceTypeNodePort))

	t.Log("The earlier spec opens everything again")
	f.apply(clusterKind, "garage", clusterSpec+open, 1, 1)

	f.Await(clusterKind, "garage", v1beta2.ConditionS3Exposed, v1beta2.ReasonExposed)
	f.Expect(env.Get(f, "garage-s3", &networkingv1.Ingress{}).Spec.Rules).To(gomega.HaveLen(2))
	f.Eventually(service).Should(gomega.And(
		gomega.HaveField("Type", corev1.ServiceTypeLoadBalancer), gomega.HaveField("Ports", gomega.HaveLen(2))))
}

func TestSuspendedEditWidensNoRoute(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const (
		route     = ", s3Exposure: {hostnames: [%s], ingress: {}}"
		suspended = ", maintenance: {suspended: true}"
		otherPort = ", network: {service: {ports: [{listener: s3, port: 80}]}}"
	)
	f := newFixture(t, 0)
	f.startOperator(nil, nil)
	f.startCluster(1)
	served := func() (all []string) {
		for _, rule := range env.Get(f, "garage-s3", &networkingv1.Ingress{}).Spec.Rules {
			all = append(all, fmt.Sprint(rule.Host, ":", rule.HTTP.Paths[0].Backend.Service.Port.Number))
		}
		return all
	}
	f.apply(clusterKind, "garage", clusterSpec+route, 1, 1, "kept.example, old.example")
	f.Await(clusterKind, "garage", v1beta2.ConditionS3Exposed, v1beta2.ReasonExposed)

	f.apply(clusterKind, "garage", clusterSpec+route+otherPort+suspended, 1, 1, "kept.example, new.example")
	f.Await(clusterKind, "garage", v1beta2.ConditionS3Exposed, v1beta2.ReasonExposureFailed)
	f.Expect(served()).To(gomega.ConsistOf("kept.example:3900"))

	f.apply(clusterKind, "garage", clusterSpec+suspended, 1, 1)
	f.Eventually(served).Should(gomega.ConsistOf(gomega.HaveSuffix(".invalid:3900")))

	t.Log("A revert restores the route, although the cluster stays suspended")
	f.apply(clusterKind, "garage", clusterSpec+route+suspended, 1, 1, "kept.example, old.example")
	f.Await(clusterKind, "garage", v1beta2.ConditionS3Exposed, v1beta2.ReasonExposed)
	f.Expect(served()).To(gomega.ConsistOf("kept.example:3900", "old.example:3900"))

	f.apply(clusterKind, "garage", clusterSpec+route+otherPort, 1, 1, "new.example")
	f.Eventually(served).Should(gomega.ConsistOf("new.example:80"))

	f.apply(clusterKind, "garage", clusterSpec, 1, 1)
	f.AwaitGone("Ingress", "garage-s3")
}
