//go:build integration

package natsauth

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// sampleManifests returns the objects of auth-managed.yaml, in their order, with the specs that bootstrap gave them.
func (l *lab) sampleManifests() (manifests []*unstructured.Unstructured) {
	for _, object := range env.Samples(l.TB)["auth-managed.yaml"] {
		manifest := l.Object(object.GetKind(), object.GetName())
		manifest.Object["spec"] = env.Get(l, object.GetName(), manifest.DeepCopy()).Object["spec"]
		manifests = append(manifests, manifest)
	}
	return manifests
}

// The servers keep running, as those of a NatsCluster with a stream do.
func TestPruneEndsAccessAndCanBeUndone(t *testing.T) {
	for name, scenario := range map[string]struct{ isReversed, namesConnection bool }{
		"in the order of the file": {namesConnection: true},
		"in reverse order":         {isReversed: true},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Exhaustive(t)
			t.Parallel()
			l := newLab(t, 1, 1)
			l.namesConnection = scenario.namesConnection
			l.start()
			l.bootstrap()
			admin := l.credentials("orders-admin")
			system := l.credentials("cluster-controller")
			own := l.credentials("auth-controller")
			conn := l.connect(0, admin)
			l.addStream(conn, jetstream.FileStorage)
			manifests := l.sampleManifests()
			if scenario.isReversed {
				slices.Reverse(manifests)
			}

			l.KubectlWith(manifests, "delete", "--timeout="+timeout.String())

			l.awaitLockedOut(conn, admin)
			l.Must(errors.Join(l.checkRejected(system), l.checkRejected(own)))
			l.Expect(l.unrevokedKeys()).To(gomega.BeEmpty())

			env.DeployTools["kubectl"](&l.Fixture, manifests...)
			l.awaitDistributed("orders")
			l.awaitStream(l.connect(0, l.credentials("orders-admin")))
			l.Must(l.checkRejected(admin))
		})
	}
}

// The prune pauses after the resources that a revocation needs, for longer than any grace period.
func TestSlowPruneEndsAccess(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 1, 1)
	shop := l.credentials("shop")
	own := l.credentials("auth-controller")
	conn := l.connect(0, shop)
	manifests := l.sampleManifests()

	l.Delete(operatorKind, "demo")
	l.Delete(systemKind, "sys")
	l.Delete("NatsConnection", "auth-controller")
	l.Delete(userKind, "auth-controller")
	const pause = 7 * time.Second
	l.Consistently(l.Exists, pause).WithArguments(operatorKind, "demo").Should(gomega.BeTrue())
	l.Expect(l.Waits(operatorKind, "demo")).To(gomega.ContainElement(gomega.HaveField("Gate", "AccountsAndUsersRevoked")))
	l.removeAndWait(userKind, "shop")

	l.awaitLockedOut(conn, shop)
	l.KubectlWith(manifests, "delete", "--ignore-not-found", "--timeout="+timeout.String())
	l.Must(l.checkRejected(own))
	l.Expect(l.unrevokedKeys()).To(gomega.BeEmpty())
}

func TestPrerequisiteOfLivingUsersReturnsAfterAnApplyOrGoesWithAConsent(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 1, 1)
	shop := l.credentials("shop")
	own := l.credentials("auth-controller")

	for _, manifest := range l.sampleManifests() {
		if manifest.GetKind() != operatorKind && manifest.GetName() != "auth-controller" {
			continue
		}
		read := func() *unstructured.Unstructured { return env.Get(l, manifest.GetName(), manifest.DeepCopy()) }
		deleted := read()
		l.Delete(manifest.GetKind(), manifest.GetName())
		l.Eventually(func() map[string]string { return read().GetAnnotations() }).
			Should(gomega.HaveKey(v1beta1.AnnotationDeletionPending))

		env.DeployTools["kubectl"](&l.Fixture, manifest)

		l.AwaitSuccessor(manifest.GetKind(), deleted)
		l.Await(operatorKind, "demo", v1beta1.ConditionConnected, v1beta1.ReasonConnected)
	}
	l.Must(l.checkRejected(own))
	l.Eventually(l.Waits).WithArguments(operatorKind, "demo").Should(gomega.BeEmpty())

	l.abandon(operatorKind, "demo")
	l.connect(0, shop)
}

func TestAccountWithStreamsNeedsConsentWhileTheControllersLoginIsDeleted(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 1, 1)
	l.addStream(l.connect(0, l.credentials("orders-admin")), jetstream.FileStorage)
	l.Delete(userKind, "auth-controller")
	l.Eventually(l.Waits).WithArguments(operatorKind, "demo").
		Should(gomega.ContainElement(gomega.HaveField("Gate", "AccountsAndUsersRevoked")))

	l.Delete(accountKind, "orders")

	l.awaitReady(accountKind, "orders", v1beta1.ReasonJetStreamDataRemains)
}

func TestApplyingAgainCancelsAnAccountsDeletionWithEveryTool(t *testing.T) {
	for name, apply := range env.DeployTools {
		t.Run(name, func(t *testing.T) {
			if name != "kubectl server-side" {
				tier.Exhaustive(t)
			}
			t.Parallel()
			l := runningLab(t, 1, 1)
			manifest := l.Build(accountKind, "data", withJetStream, l.operatorRef())
			apply(&l.Fixture, manifest)
			l.awaitDistributed("data")
			owner := l.addUser("owner", "data")
			l.addStream(l.connect(0, owner), jetstream.FileStorage)
			deleted := env.Get(l, "data", manifest.DeepCopy())
			l.Delete(accountKind, "data")
			l.awaitReady(accountKind, "data", v1beta1.ReasonJetStreamDataRemains)

			apply(&l.Fixture, manifest)

			l.AwaitSuccessor(accountKind, deleted)
			l.awaitDistributed("data")
			l.awaitStream(l.connect(0, owner))
			l.Must(unstructured.SetNestedField(manifest.Object, "1h", "spec", "jwtTTL"))
			apply(&l.Fixture, manifest) // no field conflicts
		})
	}
}

// A revocation is never called off. The resources return when it is complete.
func TestResourcesThatWaitForARevocationReturnAfterAnApply(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := runningLab(t, 1, 1)
	revoked := l.credentials("shop")
	manifests := slices.DeleteFunc(l.sampleManifests(), func(manifest *unstructured.Unstructured) bool {
		return !slices.Contains([]string{"NatsOperator/demo", "NatsSystemAccount/sys", "NatsConnection/auth-controller",
			"NatsUser/auth-controller", "NatsUser/shop"}, manifest.GetKind()+"/"+manifest.GetName())
	})
	l.Must(l.servers[0].Stop())

	l.KubectlWith(manifests, "delete", "--wait=false")
	var deleted []*unstructured.Unstructured
	for _, manifest := range manifests {
		read := func() *unstructured.Unstructured { return env.Get(l, manifest.GetName(), manifest.DeepCopy()) }
		l.Eventually(func() map[string]string { return read().GetAnnotations() }).
			Should(gomega.HaveKey(v1beta1.AnnotationDeletionPending))
		deleted = append(deleted, read())
	}
	env.DeployTools["kubectl server-side"](&l.Fixture, manifests...)
	l.Must(l.servers[0].Start())

	for _, object := range deleted {
		l.AwaitSuccessor(object.GetKind(), object)
	}
	l.connect(0, l.credentials("shop"))
	l.Must(l.checkRejected(revoked))
	l.awaitReady(systemKind, "sys", v1beta1.ReasonDistributed)
	l.Eventually(l.unrevokedKeys).Should(gomega.BeEmpty())
}
