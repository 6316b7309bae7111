package kube

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
)

// A countingAPI has 20 streams and a Secret in namespace a, and one stream in b.
type countingAPI struct {
	gets, lists atomic.Int64
	listErr     error
}

func (a *countingAPI) snapshot() *Session {
	builder := fake.NewClientBuilder().WithScheme(Scheme).WithObjects(
		&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "login"}},
		&v1beta1.NatsStream{ObjectMeta: metav1.ObjectMeta{Namespace: "b", Name: "s0"}})
	for i := range 20 {
		builder.WithObjects(&v1beta1.NatsStream{ObjectMeta: metav1.ObjectMeta{
			Namespace: "a", Name: fmt.Sprint("s", i), Labels: map[string]string{"n": fmt.Sprint(i)},
		}})
	}

	builder.WithInterceptorFuncs(interceptor.Funcs{
		Get: func(
			ctx context.Context, c client.WithWatch, key client.ObjectKey, into client.Object, _ ...client.GetOption,
		) error {
			a.gets.Add(1)
			return c.Get(ctx, key, into)
		},
		List: func(ctx context.Context, c client.WithWatch, into client.ObjectList, options ...client.ListOption) error {
			a.lists.Add(1)
			if a.listErr != nil {
				return a.listErr
			}
			return c.List(ctx, into, options...)
		},
	})
	return (&Session{Client: builder.Build()}).Snapshot()
}

func TestSnapshotReadsEachKindOnce(t *testing.T) {
	g := gomega.NewWithT(t)
	api := &countingAPI{}
	s := api.snapshot()
	var group sync.WaitGroup
	for i := range 60 {
		group.Go(func() {
			var stream v1beta1.NatsStream
			name := fmt.Sprint("s", i%30)
			err := s.Get(t.Context(), client.ObjectKey{Namespace: "a", Name: name}, &stream)
			if exists := i%30 < 20; exists != (stream.Name == name) || exists == apierrors.IsNotFound(err) {
				t.Errorf("%s: got %q, %v", name, stream.Name, err)
			}
			if err := s.Get(t.Context(), client.ObjectKey{Namespace: "a", Name: "login"}, &corev1.Secret{}); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()

	var streams v1beta1.NatsStreamList
	g.Expect(s.List(t.Context(), &streams, client.InNamespace("a"))).To(gomega.Succeed())
	g.Expect(streams.Items).To(gomega.HaveLen(20))
	g.Expect(api.lists.Load()).To(gomega.BeEquivalentTo(1))
	g.Expect(api.gets.Load()).To(gomega.BeNumerically("<=", getsBeforeList+1))
}

func TestSnapshotKeepsScopesSelectorsAndCopiesApart(t *testing.T) {
	g := gomega.NewWithT(t)
	api := &countingAPI{}
	s := api.snapshot()
	list := func(options ...client.ListOption) []v1beta1.NatsStream {
		var streams v1beta1.NatsStreamList
		g.Expect(s.List(t.Context(), &streams, options...)).To(gomega.Succeed())
		return streams.Items
	}

	list()[0].Labels["n"] = "changed"
	g.Expect(list()).To(gomega.HaveLen(21))
	g.Expect(list()[0].Labels).To(gomega.HaveKeyWithValue("n", "0"))
	g.Expect(list(client.InNamespace("b"))).To(gomega.HaveLen(1))
	g.Expect(List(t.Context(), s, v1beta1.GroupVersion.WithKind(v1beta1.KindNatsStream))).To(gomega.HaveLen(21))
	g.Expect(api.lists.Load()).To(gomega.BeEquivalentTo(1))

	g.Expect(list(client.MatchingLabels{"n": "3"})).To(gomega.ConsistOf(gomega.HaveField("Name", "s3")))
	g.Expect(list(client.MatchingLabels{"n": "4"})).To(gomega.ConsistOf(gomega.HaveField("Name", "s4")))
}

func TestSnapshotLetsACallerRearrangeAListOfSharedItems(t *testing.T) {
	g := gomega.NewWithT(t)
	s := (&countingAPI{}).snapshot()
	var first, second v1beta1.NatsStreamList
	g.Expect(s.List(t.Context(), &first, client.UnsafeDisableDeepCopy)).To(gomega.Succeed())
	clear(first.Items)

	g.Expect(s.List(t.Context(), &second, client.UnsafeDisableDeepCopy)).To(gomega.Succeed())

	g.Expect(second.Items).To(gomega.HaveLen(21))
	g.Expect(second.Items).NotTo(gomega.ContainElement(gomega.HaveField("Name", "")))
}

func TestSnapshotGetsWhatItMayNotList(t *testing.T) {
	g := gomega.NewWithT(t)
	api := &countingAPI{listErr: apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("no"))}
	s := api.snapshot()
	for i := range 20 {
		key := client.ObjectKey{Namespace: "a", Name: fmt.Sprint("s", i)}
		g.Expect(s.Get(t.Context(), key, &v1beta1.NatsStream{})).To(gomega.Succeed())
	}
	g.Expect(api.lists.Load()).To(gomega.BeEquivalentTo(1))
}

func TestSnapshotForgetsAFailureThatCanPass(t *testing.T) {
	g := gomega.NewWithT(t)
	api := &countingAPI{listErr: context.DeadlineExceeded}
	s := api.snapshot()
	g.Expect(s.List(t.Context(), &v1beta1.NatsStreamList{})).To(gomega.MatchError(context.DeadlineExceeded))
	api.listErr = nil
	g.Expect(s.List(t.Context(), &v1beta1.NatsStreamList{})).To(gomega.Succeed())
}
