//go:build integration

package garageresources

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	utilwait "k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/emptying"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/crashinject"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func endpointOf(request *http.Request) string { return path.Base(request.URL.Path) }

// The operator crashes before and after each write to Kubernetes or Garage, or loses its response.
func TestFaultAtEveryWrite(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for _, fault := range []crashinject.Ending{crashinject.Lost, crashinject.Before, crashinject.After} {
		t.Run(string(fault), func(t *testing.T) {
			t.Parallel()
			expectRecoveryFromFaults(newFixture(t, 0), fault)
		})
	}
}

type convergeFunc func(change, kind, name string, buckets, keys int)

// injectFaults injects the fault once in each change for each name that nameOf gives to a request to Garage.
func injectFaults(
	f *fixture, fault crashinject.Ending, nameOf func(*http.Request) string,
) (*crashinject.Injector, convergeFunc) {
	injector := crashinject.New(crashinject.Options{
		Ends: func(call crashinject.Call, _ string) []crashinject.Ending {
			if !call.Effect() || call.Object == crashinject.Events || strings.HasPrefix(call.Object, "garageclusters") {
				return nil
			}
			return []crashinject.Ending{fault}
		},
		Anytime: func(_, object string) bool { return !strings.HasSuffix(object, "/status") },
		// Status writes are distinguished by the journal fields that they contain.
		Part: func(_ string, body []byte) (part string, ours bool) {
			for _, field := range []string{"ownerUid", "managedGrants", "previousKey", "replacedAt", "createdAt"} {
				if strings.Contains(string(body), field) {
					part += field + " "
				}
			}
			return part, true
		},
	})

	// converge runs operators until the object is Ready or deleted, and then counts what exists in Garage.
	converge := func(change, kind, name string, buckets, keys int) {
		f.Helper()
		injector.Begin(change)
		before := injector.Fired(fault)

		var victim *crashinject.Victim
		injector.RunAll(func(v *crashinject.Victim) func() {
			victim = v
			if fault == crashinject.Lost {
				return startLosingResponses(f, injector, nameOf)
			}
			return f.startOperator(v.Through, v.WrapServerTransport(http.DefaultTransport, nameOf))
		}, func(<-chan struct{}) {
			f.Eventually(func() bool {
				if strings.HasPrefix(change, "delete") {
					return victim.IsDead() || !f.Exists(kind, name)
				}
				return victim.IsDead() || f.Condition(kind, name, v1beta1.ConditionReady).Status == metav1.ConditionTrue
			}).Should(gomega.BeTrue(), change)
		})

		f.Expect(injector.Fired(fault)).To(gomega.BeNumerically(">", before), change)
		f.Expect(f.admin.ListBucketIDs(f.Context())).To(gomega.HaveLen(buckets), change)
		f.Expect(f.admin.ListKeys(f.Context())).To(gomega.HaveLen(keys), change)
	}
	return injector, converge
}

func TestFaultAtEveryWriteOfDeleteContents(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	for _, fault := range []crashinject.Ending{crashinject.Lost, crashinject.Before, crashinject.After} {
		t.Run(string(fault), func(t *testing.T) {
			t.Parallel()
			expectDeletionSurvivesFaults(newFixture(t, 0), fault)
		})
	}
}

func expectDeletionSurvivesFaults(f *fixture, fault crashinject.Ending) {
	stop := f.startOperator(nil, roundTripper(spareRest))
	f.startServer()
	f.useS3Endpoint()
	scratch := f.newThrowaway("scratch")
	kept := f.newThrowaway("kept")
	f.deleteHalfway(kept)
	stop()

	// The deletion repeats some requests, which the state of the bucket tells apart.
	injector, converge := injectFaults(f, fault, func(request *http.Request) string {
		if request.Method != http.MethodPost {
			return "anything" // objects are deleted concurrently, so either can be first
		}
		observed, _ := f.admin.GetBucketByAlias(f.Context(), "scratch") // both fail once it is deleted
		objects, _ := scratch.List(f.Context(), f.server)
		return fmt.Sprint(endpointOf(request), " in phase ", emptying.JournalOf(observed).Phase, " with ", objects)
	})

	f.Patch(f.Object(bucketKind, "kept"), `{"spec":{"deletionPolicy":"Retain"}}`)
	converge("delete a GarageBucket that retains the rest", bucketKind, "kept", 2, 3)
	f.apply(bucketKind, "kept", "")
	token := emptying.JournalOf(f.observed("kept")).KeyID
	f.annotate(bucketKind, "kept", v1beta1.AnnotationDismissLostObjects, token)
	converge("reclaim it and accept the loss", bucketKind, "kept", 2, 2)
	f.Expect(f.observed("kept").Quotas.MaxObjects).To(gomega.HaveValue(gomega.BeEquivalentTo(throwawayQuota)))

	if fault == crashinject.Lost { // a dozen failures in a row would back off for minutes
		go utilwait.UntilWithContext(f.Context(), func(ctx context.Context) {
			patch := fmt.Appendf(nil, `{"metadata":{"annotations":{"check":%q}}}`, managed.RandomHex(8))
			_ = f.Client.Patch(ctx, f.Object(bucketKind, "scratch"), client.RawPatch(types.MergePatchType, patch))
		}, 3*time.Second)
	}

	f.Delete(bucketKind, "scratch")
	converge("delete a bucket with its objects", bucketKind, "scratch", 1, 2)
	f.Expect(kept.Get(f.Context(), f.server, "rest")).To(gomega.BeEquivalentTo("content"))
	f.Expect(injector.Left()).NotTo(gomega.ContainElement(
		gomega.HaveField("Verb", gomega.BeElementOf(http.MethodPost, http.MethodDelete))))
	f.Logf("%d faults injected", injector.Fired(fault))
}

func expectRecoveryFromFaults(f *fixture, fault crashinject.Ending) {
	stop := f.startOperator(nil, nil)
	f.startServer()
	stop()
	injector, converge := injectFaults(f, fault, endpointOf)

	f.apply(bucketKind, "photos", "quotas: {maxObjects: 9}, deletionPolicy: Delete")
	converge("create bucket", bucketKind, "photos", 1, 0)
	f.Expect(f.observed("photos").GlobalAliases).To(gomega.ConsistOf("photos"))
	f.apply(keyKind, "app", readWrite)
	converge("create key", keyKind, "app", 1, 1)
	first := f.s3("app", "photos")
	f.Must(first.list())

	f.apply(keyKind, "app", readOnly)
	converge("revoke", keyKind, "app", 1, 1)
	f.Expect(first.write()).To(beForbidden())
	f.apply(keyKind, "app", readOnly+"rotation: {revision: a, overlap: 0s}")
	converge("rotate", keyKind, "app", 1, 1)
	f.Expect(first.list()).To(beForbidden())
	f.Must(f.s3("app", "photos").list())

	f.apply(bucketKind, "plain", "deletionPolicy: Delete")
	converge("create a bucket without settings", bucketKind, "plain", 2, 1)
	f.Delete(bucketKind, "plain")
	converge("delete a bucket without settings", bucketKind, "plain", 1, 1)
	f.Delete(keyKind, "app")
	converge("delete key", keyKind, "app", 1, 0)
	f.Delete(bucketKind, "photos")
	converge("delete bucket", bucketKind, "photos", 0, 0)
	id := "GK" + managed.RandomHex(12)
	secret := managed.RandomHex(32)
	f.apply(keyKind, "imported", inlineKey, id, secret)
	converge("import", keyKind, "imported", 0, 1)
	f.Delete(keyKind, "imported")
	converge("delete imported key", keyKind, "imported", 0, 1)
	f.Delete("Secret", "imported") // as the garbage collector does
	f.apply(keyKind, "imported", inlineKey, id, secret)

	converge("import again", keyKind, "imported", 0, 1)
	f.Expect(f.admin.GetKey(f.Context(), id)).To(gomega.HaveField("Expiration", gomega.BeZero()))

	const creator = "permissions: {createBucket: true}, "
	f.apply(keyKind, "creator", creator)
	converge("create a key that creates buckets", keyKind, "creator", 0, 2)
	f.Must(f.s3("creator", "mine").put("", ""))
	f.apply(keyKind, "creator", creator+"rotation: {revision: a, overlap: 0s}")
	converge("rotate with a bucket", keyKind, "creator", 1, 2)

	f.Must(f.s3("creator", "mine").write())
	f.Expect(injector.Left()).NotTo(gomega.ContainElement(gomega.HaveField("Verb", http.MethodPost)))
	f.Logf("%d faults injected", injector.Fired(fault))
}

// The operator crashes after each change of an alias.
func TestBucketsKeepANameDuringAnExchange(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	f := newFixture(t, 0)
	stop := f.startOperator(nil, nil)
	f.startServer()
	next := map[string]string{"red": "green", "green": "blue", "blue": "red"}
	for name := range next {
		f.ready(bucketKind, name, "")
	}
	stop()
	for name := range next {
		f.apply(bucketKind, name, "globalAlias: %s", next[name])
	}

	isDone := func() bool {
		return lists.All([]string{"red", "green", "blue"}, func(name string) bool {
			return f.Condition(bucketKind, name, v1beta1.ConditionReady).Status == metav1.ConditionTrue
		})
	}
	crashes := 0

	for ; !isDone(); crashes++ {
		f.Expect(crashes).To(gomega.BeNumerically("<", 40))
		var dead atomic.Bool
		mortal := func(through http.RoundTripper) http.RoundTripper {
			return roundTripper(func(request *http.Request) (*http.Response, error) {
				if dead.Load() {
					return nil, http.ErrServerClosed
				}
				response, err := through.RoundTrip(request)
				if err == nil && response.StatusCode == http.StatusOK && strings.HasSuffix(endpointOf(request), "Alias") {
					dead.Store(true)
				}
				return response, err
			})
		}

		stop = f.startOperator(mortal, mortal(http.DefaultTransport))
		f.Eventually(func() bool { return dead.Load() || isDone() }).Should(gomega.BeTrue())

		stop()
		f.Expect(f.admin.ListBuckets(t.Context())).
			NotTo(gomega.ContainElement(gomega.HaveField("GlobalAliases", gomega.BeEmpty())))
	}

	f.Expect(crashes).To(gomega.BeNumerically(">", 3))
	for name, alias := range next {
		f.Expect(f.observed(alias).ID).To(gomega.Equal(f.bucket(name).BucketID))
		f.Expect(f.observed(alias).GlobalAliases).To(gomega.ConsistOf(alias))
	}
}

// startLosingResponses uses a new Victim for each request. One Victim would spare the writes after a lost response.
func startLosingResponses(f *fixture, injector *crashinject.Injector, nameOf func(*http.Request) string) (stop func()) {
	return f.startOperator(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(request *http.Request) (*http.Response, error) {
			return injector.Victim().Through(next).RoundTrip(request)
		})
	}, roundTripper(func(request *http.Request) (*http.Response, error) {
		return injector.Victim().WrapServerTransport(http.DefaultTransport, nameOf).RoundTrip(request)
	}))
}

// A proxy replaces Garage's responses with status 404, after the request has taken effect.
func TestErrorIsNeverReadAsNotFound(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	var (
		broken, created atomic.Bool
		seen            sync.Map
	)
	f := newFixture(t, 0)

	f.startOperator(nil, roundTripper(func(request *http.Request) (*http.Response, error) {
		response, err := http.DefaultTransport.RoundTrip(request)
		_, repeated := seen.LoadOrStore(endpointOf(request), true)
		firstWrite := !repeated && request.Method == http.MethodPost

		// The lists stay readable until the unfinished objects exist.
		isSpared := endpointOf(request) == "GetClusterHealth" ||
			strings.HasPrefix(endpointOf(request), "List") && !created.Load()
		if err == nil && (firstWrite || broken.Load()) && !isSpared {
			response.StatusCode = http.StatusNotFound
		}
		return response, err
	}))

	f.startServer()
	f.ready(bucketKind, "photos", "")
	f.ready(keyKind, "app", readWrite)
	app := f.s3("app", "photos")
	id := f.bucket("photos").BucketID

	broken.Store(true)
	for kind, name := range map[string]string{bucketKind: "photos", keyKind: "app"} {
		f.requestDriftCheck(kind, name)
		f.await(kind, name, v1beta1.ReasonReconcileFailed)
	}
	f.Must(app.write())
	f.Expect(f.bucket("photos").BucketID).To(gomega.Equal(id))

	// Deleting objects whose creation never finished leaves only the imported key behind, expired.
	f.apply(bucketKind, "unfinished", "deletionPolicy: Delete")
	imported := "GK" + managed.RandomHex(12)
	f.apply(keyKind, "unfinished", inlineKey, imported, managed.RandomHex(32))
	f.Eventually(f.admin.ListBucketIDs).WithArguments(t.Context()).Should(gomega.HaveLen(2))
	f.Eventually(f.admin.ListKeys).WithArguments(t.Context()).Should(gomega.HaveLen(2))

	created.Store(true)
	for _, kind := range []string{bucketKind, keyKind} {
		f.await(kind, "unfinished", v1beta1.ReasonReconcileFailed)
		f.Delete(kind, "unfinished")
		f.await(kind, "unfinished", v1beta1.ReasonReconcileFailed)
	}

	broken.Store(false)
	f.AwaitGone(bucketKind, "unfinished")
	f.AwaitGone(keyKind, "unfinished")
	f.Expect(f.admin.ListBucketIDs(t.Context())).To(gomega.ConsistOf(id))
	f.Expect(f.admin.ListKeys(t.Context())).To(gomega.HaveLen(2))
	f.Expect(f.admin.GetKey(t.Context(), imported)).To(gomega.HaveField("Expiration.Year()", 1970))
}

func TestCallsAndSteadyState(t *testing.T) {
	realgarage.NeedsTestBuild(t)
	t.Parallel()

	var (
		calls, lists atomic.Int32
		requests     env.Requests
	)
	f := newFixture(t, 0)

	f.startOperator(requests.Through, roundTripper(func(request *http.Request) (*http.Response, error) {
		if endpoint := endpointOf(request); strings.HasPrefix(endpoint, "List") {
			lists.Add(1)
		} else if endpoint != "GetClusterHealth" && endpoint != "/" {
			calls.Add(1)
		}
		return http.DefaultTransport.RoundTrip(request)
	}))

	f.startServer()
	// The first objects also list what exists, and create the marker key.
	for _, name := range []string{"first", "photos"} {
		calls.Store(0)
		f.ready(bucketKind, name, "")
		perBucket := calls.Swap(0)
		f.ready(keyKind, name, "bucketPermissions: [{bucketRef: {name: %s}, read: true}]", name)
		f.Eventually(func() []v1beta1.BucketKey { return f.bucket(name).Keys }).Should(gomega.HaveLen(1))

		perKey := calls.Swap(0)
		if name == "photos" {
			f.Expect([]int32{perBucket, perKey}).To(gomega.Equal([]int32{1, 2}))
		}
	}

	requests.Take()
	secretReads := 0 // each reconcile of the key or the handle makes one
	f.Eventually(func() int {
		for request, n := range requests.Take() {
			if request.Writes() && request.Resource != "events" { // earlier events may still be queued
				t.Errorf("%d unexpected requests: %v", n, request)
			}
			if request.Resource == "secrets" {
				secretReads += n
			}
		}
		return secretReads
	}).Should(gomega.BeNumerically(">=", 8))

	f.Expect(calls.Load()).To(gomega.BeZero())
	f.Expect(lists.Load()).To(gomega.BeNumerically("<=", 3), "one list of each kind, and one for orphans")
}

func TestBucketsAndKeysReconcileDuringDisruptions(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	f := newFixture(t, 0)
	f.startOperator(nil, nil)

	k := f.startCluster(4)
	provision := func(name string) {
		f.Helper()
		f.ready(bucketKind, name, "")
		f.ready(keyKind, name, "bucketPermissions: [{bucketRef: {name: %s}, write: true}]", name)
		f.useServer(&realgarage.Server{Admin: f.server.Admin, S3: "http://" + k.Addr("garage-storage-2-0") + ":3900"})
		f.Eventually(f.s3(name, name).write).Should(gomega.Succeed())
	}

	// The preferred member hangs while its Pod still looks ready.
	thaw := k.Halt("garage-storage-0-0")
	provision("node-loss")
	thaw()

	f.apply(clusterKind, "garage", clusterSpec+", image: missing.example/garage:v2.99.0", 4, 3)
	f.Await(clusterKind, "garage", v1beta2.ConditionStorageRolloutReady, v1beta2.ReasonRollingOut)
	provision("rollout")
	f.apply(clusterKind, "garage", clusterSpec, 4, 3)
	f.await(clusterKind, "garage", v1beta2.ReasonClusterReady)

	f.annotate(v1beta1.KindGarageNode, "garage-storage-1", v1beta2.AnnotationDrain, "true")
	f.await(v1beta1.KindGarageNode, "garage-storage-1", v1beta1.ReasonNotInLayout)
	provision("drain")
}

func TestReclaimConsentOutlastsAFailedStatusWrite(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	for _, kind := range []string{keyKind, bucketKind} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, 0)
			stop := f.startOperator(nil, nil)
			f.startServer()
			f.ready(kind, "app", "deletionPolicy: Retain")
			f.deleteAndWait(kind, "app")
			stop()

			f.apply(kind, "app", "")
			f.annotate(kind, "app", owner.AnnotationReclaim, "00000000")

			var refused atomic.Int32
			stop = f.startOperator(func(next http.RoundTripper) http.RoundTripper {
				return roundTripper(func(request *http.Request) (*http.Response, error) {
					if strings.HasSuffix(request.URL.Path, "/app/status") {
						refused.Add(1)
						return nil, errors.New("refused")
					}
					return next.RoundTrip(request)
				})
			}, nil)

			annotations := func() map[string]string { return env.Get(f, "app", f.Object(kind, "app")).GetAnnotations() }
			f.Eventually(refused.Load).Should(gomega.BeNumerically(">", 2))
			f.Expect(annotations()).To(gomega.HaveKey(owner.AnnotationReclaim))

			stop()
			f.startOperator(nil, nil)
			f.Eventually(annotations).ShouldNot(gomega.HaveKey(owner.AnnotationReclaim))
		})
	}
}
