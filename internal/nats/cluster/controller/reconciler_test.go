package controller

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	k8sevents "k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// slowMonitor reports a leaderless meta group. demo-1 replies only after delay.
type slowMonitor struct{ delay time.Duration }

func (slowMonitor) Varz(_ context.Context, at string) (monitorapi.Varz, error) {
	var ordinal int
	_, err := fmt.Sscanf(at, "http://10.0.0.%d:8222", &ordinal)
	return monitorapi.Varz{ID: at, Name: render.ServerName("demo", ordinal), Version: "2.15.3"}, err
}

func (m slowMonitor) Jsz(ctx context.Context, at string, _, _ int) (monitorapi.Jsz, error) {
	if at == "http://10.0.0.1:8222" {
		select {
		case <-time.After(m.delay):
		case <-ctx.Done():
			return monitorapi.Jsz{}, ctx.Err()
		}
	}
	return monitorapi.Jsz{ServerID: at, Meta: &monitorapi.Meta{}}, nil
}

// newReconciler returns a three-server cluster with Pods, and a reconciler whose status writes honour their deadline.
func newReconciler(t *testing.T) (*Reconciler, *v1beta1.NatsCluster) {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1beta1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}

	cluster := &v1beta1.NatsCluster{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "ns", Name: "demo", UID: "uid", Finalizers: []string{v1beta1.FinalizerJetStreamData},
		},
		Spec: v1beta1.NatsClusterSpec{Version: "2.15.3", Replicas: 3, JetStream: &v1beta1.JetStream{}},
	}

	build := fake.NewClientBuilder().WithScheme(scheme).WithObjects(cluster).WithStatusSubresource(cluster)
	for i, server := range render.ServerNames(cluster) {
		build.WithObjects(&corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: server + "-0", Labels: render.Labels("demo")},
			Status:     corev1.PodStatus{PodIP: fmt.Sprintf("10.0.0.%d", i)},
		})
	}

	api := build.WithReturnManagedFields().WithInterceptorFuncs(interceptor.Funcs{
		SubResourceUpdate: func(
			ctx context.Context, c client.Client, _ string, object client.Object, _ ...client.SubResourceUpdateOption,
		) error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return c.Status().Update(ctx, object)
		},
	}).Build()

	return &Reconciler{
		Client: api, Live: api, Monitor: slowMonitor{}, Clock: clock.RealClock{},
		Events:   events.Recorder{Events: &k8sevents.FakeRecorder{}},
		Metrics:  metrics.New(prometheus.NewRegistry(), "nats_operator"),
		Exporter: render.ExporterDefaults{Repository: "exporter"},
	}, cluster
}

func TestSlowServerDoesNotStarveStatusWrite(t *testing.T) {
	for delay, want := range map[time.Duration]string{
		9900 * time.Millisecond: v1beta1.ReasonGroupsLeaderless, // just within the request timeout, on every poll
		time.Hour:               v1beta1.ReasonServersSilent,    // stands for many slow pages
	} {
		t.Run(delay.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, cluster := newReconciler(t)
				r.Monitor = slowMonitor{delay}
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if _, err := r.Reconcile(ctx, cluster); err != nil {
					t.Fatal(err)
				}

				got := meta.FindStatusCondition(cluster.Status.Conditions, v1beta1.ConditionSettled)
				if got == nil || got.Reason != want {
					t.Errorf("Settled is %+v, want %s", got, want)
				}
			})
		})
	}
}

func TestEveryMissingCertificateIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, cluster := newReconciler(t)
		cluster.Spec.TLS = &v1beta1.ListenerTLS{SecretRef: common.SecretReference{Name: "for-clients"}}
		cluster.Spec.Routes.TLS.SecretRef.Name = "for-routes"
		if _, err := r.Reconcile(t.Context(), cluster); err != nil {
			t.Fatal(err)
		}

		got := meta.FindStatusCondition(cluster.Status.Conditions, v1beta1.ConditionProgressing)
		// Expect both Secrets named.
		if got == nil {
			t.Fatal("got nil, want a value")
		}
		if !strings.Contains(got.Message, "for-clients") {
			t.Errorf(`got.Message = %q, want it to contain "for-clients"`, got.Message)
		}
		if !strings.Contains(got.Message, "for-routes") {
			t.Errorf(`got.Message = %q, want it to contain "for-routes"`, got.Message)
		}
	})
}

func TestDeletedClusterIsDisconnected(t *testing.T) {
	r, cluster := newReconciler(t)
	secret := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "system"}, Data: map[string][]byte{"creds": {1}},
	}
	if err := r.Client.Create(t.Context(), secret); err != nil {
		t.Fatal(err)
	}
	cluster.Spec.Auth = &v1beta1.Auth{SystemCredentials: &natsv1beta1.Credentials{
		SecretKeyRef: natsv1beta1.CredentialsSecretKey{Name: "system", Key: "creds"},
	}}
	var keys []string
	r.System = func(_ context.Context, key string, _ sysapi.Options, _ []byte) (observe.System, error) {
		keys = append(keys, key)
		return nil, nil
	}

	for _, name := range []string{"old", "older"} {
		cluster.Name = name
		if _, err := r.Observer(cluster).Groups(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
	}

	var prefix string
	r.Disconnect = func(keyPrefix string) { prefix = keyPrefix }
	deleted := reconcile.Request{NamespacedName: client.ObjectKey{Namespace: "ns", Name: "old"}}
	if _, err := r.ByName().Reconcile(t.Context(), deleted); err != nil {
		t.Fatal(err)
	}

	if !strings.HasPrefix(keys[0], prefix) || strings.HasPrefix(keys[1], prefix) {
		t.Errorf("disconnected prefix %q, want it to match only the first of %q", prefix, keys)
	}
}

func TestRecreatedClusterStartsWithEmptyMemory(t *testing.T) {
	r, cluster := newReconciler(t)
	old := newReconciliation(r, cluster).memory
	if newReconciliation(r, cluster).memory != old {
		t.Fatal("memory was lost between reconciles")
	}

	cluster.UID = "recreated"

	if newReconciliation(r, cluster).memory == old {
		t.Error("the previous cluster's memory was reused")
	}
}

func TestDeletedClusterIsForgotten(t *testing.T) {
	r, _ := newReconciler(t)
	gone := &v1beta1.NatsCluster{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "gone"}}
	r.memoryOf(gone)

	_, err := r.ByName().Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(gone)})
	if err != nil {
		t.Fatal(err)
	}

	for key := range r.memories.Range {
		t.Errorf("in-memory state outlives the cluster: %v", key)
	}
}
