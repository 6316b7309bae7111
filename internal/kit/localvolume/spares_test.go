package localvolume

import (
	"context"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	storagevolume "k8s.io/component-helpers/storage/volume"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
)

// staticStorage is a PVC on a local volume that an administrator has created, and one spare.
type staticStorage struct {
	class        storagev1.StorageClass
	claim        corev1.PersistentVolumeClaim
	bound, spare corev1.PersistentVolume
	claims       int
	member       Member
	calls        interceptor.Funcs
}

func sized(size string) corev1.ResourceList {
	return corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(size)}
}

func newStaticStorage() *staticStorage {
	s := &staticStorage{claim: *pvc.DeepCopy(), bound: *newVolume(in(corev1.LabelHostname, "a")), claims: 1}
	s.class.Name = "local"
	s.class.Provisioner = storagevolume.NotSupportedProvisioner
	s.claim.Spec.StorageClassName = new("local")
	s.claim.Spec.Resources.Requests = sized("2Gi")

	s.spare.Name = "spare"
	s.spare.Spec = corev1.PersistentVolumeSpec{StorageClassName: "local", Capacity: sized("2Gi")}
	s.spare.Spec.NodeAffinity = newVolume(in(corev1.LabelHostname, "b")).Spec.NodeAffinity
	s.spare.Status.Phase = corev1.VolumeAvailable
	return s
}

func (s *staticStorage) reader() client.Client {
	return fake.NewClientBuilder().WithObjects(&s.class, &s.bound, &s.spare).WithInterceptorFuncs(s.calls).Build()
}

func (s *staticStorage) members() []Member {
	member := s.member
	member.PVCs = []corev1.PersistentVolumeClaim{s.claim, s.claim}[:s.claims]
	return []Member{member}
}

func forbidList(context.Context, client.WithWatch, client.ObjectList, ...client.ListOption) error {
	return errForbidden
}

func TestSparesAreMissingOnlyIfNothingWouldProvideAVolume(t *testing.T) {
	withoutSpare := func(change func(*staticStorage)) func(*staticStorage) {
		return func(s *staticStorage) {
			s.spare.Spec.ClaimRef = &corev1.ObjectReference{Name: "other"}
			change(s)
		}
	}
	annotate := func(object *metav1.ObjectMeta, key string) { metav1.SetMetaDataAnnotation(object, key, "x") }

	for name, tc := range map[string]struct {
		change func(*staticStorage)
		want   bool
	}{
		"a spare":     {change: func(*staticStorage) {}},
		"on any Node": {change: func(s *staticStorage) { s.spare.Spec.NodeAffinity = nil }},
		"reserved": {change: func(s *staticStorage) {
			s.spare.Spec.ClaimRef = &corev1.ObjectReference{Namespace: pvc.Namespace, Name: pvc.Name}
		}},
		"dynamic class":  {change: withoutSpare(func(s *staticStorage) { s.class.Provisioner = "topolvm.io" })},
		"network volume": {change: withoutSpare(func(s *staticStorage) { s.bound.Spec.NodeAffinity = nil })},
		"default class":  {change: withoutSpare(func(s *staticStorage) { s.claim.Spec.StorageClassName = nil })},
		"unknown":        {change: withoutSpare(func(s *staticStorage) { s.calls.List = forbidList })},
		"provisioned PVC": {change: withoutSpare(func(s *staticStorage) {
			annotate(&s.claim.ObjectMeta, storagevolume.AnnStorageProvisioner)
		})},
		"static provisioner": {change: withoutSpare(func(s *staticStorage) {
			annotate(&s.bound.ObjectMeta, storagevolume.AnnDynamicallyProvisioned)
		})},

		"no spare":      {change: withoutSpare(func(*staticStorage) {}), want: true},
		"no such class": {change: withoutSpare(func(s *staticStorage) { s.class.Name = "other" }), want: true},
		"on its own Node": {
			change: func(s *staticStorage) { s.spare.Spec.NodeAffinity = s.bound.Spec.NodeAffinity }, want: true,
		},
		"on its own Node, which has an empty disk": {change: func(s *staticStorage) {
			s.spare.Spec.NodeAffinity = s.bound.Spec.NodeAffinity
			s.member.EmptyDisk = true
		}},
		"empty disk": {change: withoutSpare(func(s *staticStorage) { s.member.EmptyDisk = true }), want: true},
		"unknown, and lost": {want: true, change: func(s *staticStorage) {
			s.calls.List = forbidList
			s.member.NodeGone = true
		}},
		"too small":     {change: func(s *staticStorage) { s.spare.Spec.Capacity = sized("1Gi") }, want: true},
		"another class": {change: func(s *staticStorage) { s.spare.Spec.StorageClassName = "other" }, want: true},
		"one for two":   {change: func(s *staticStorage) { s.claims = 2 }, want: true},
	} {
		s := newStaticStorage()
		tc.change(s)

		missing := new(Spares).MissingFor(t.Context(), s.reader(), s.members(), time.Now())

		if got := len(missing) > 0; got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// Another PVC takes the spare between two predictions.
func TestPredictionIsReusedOnlyWhileNothingIsLostOrChanged(t *testing.T) {
	unchanged := func(*staticStorage) {}
	start := time.Now()

	for name, tc := range map[string]struct {
		before, after func(*staticStorage)
		delay         time.Duration
		isRead        bool
	}{
		"healthy":     {before: unchanged, after: unchanged, delay: sparesMaxAge - time.Second},
		"too old":     {before: unchanged, after: unchanged, delay: sparesMaxAge, isRead: true},
		"changed PVC": {before: unchanged, after: func(s *staticStorage) { s.claim.ResourceVersion = "2" }, isRead: true},
		"Node gone":   {before: unchanged, after: func(s *staticStorage) { s.member.NodeGone = true }, isRead: true},
		"empty disk":  {before: unchanged, after: func(s *staticStorage) { s.member.EmptyDisk = true }, isRead: true},
		"still lost":  {before: func(s *staticStorage) { s.member.NodeGone = true }, after: unchanged, isRead: true},
		"returned": {
			before: func(s *staticStorage) { s.member.EmptyDisk = true },
			after:  func(s *staticStorage) { s.member.EmptyDisk = false },
			isRead: true,
		},
		"failed read": {before: func(s *staticStorage) { s.calls.List = forbidList }, after: unchanged, isRead: true},
	} {
		var spares Spares
		s := newStaticStorage()
		tc.before(s)
		spares.MissingFor(t.Context(), s.reader(), s.members(), start)

		lists := 0
		s.calls.List = func(ctx context.Context, c client.WithWatch, list client.ObjectList, _ ...client.ListOption) error {
			lists++
			return c.List(ctx, list)
		}
		s.spare.Spec.ClaimRef = &corev1.ObjectReference{Name: "other", UID: "other"}
		tc.after(s)

		missing := spares.MissingFor(t.Context(), s.reader(), s.members(), start.Add(tc.delay))

		if (lists > 0) != tc.isRead || (len(missing) > 0) != tc.isRead {
			t.Errorf("%s: got %d lists and %d members without a spare", name, lists, len(missing))
		}
	}
}
