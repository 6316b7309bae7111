package monitor

import (
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/verification"
)

func TestOnlyAStartOnANewPVCDiscardsTheVerification(t *testing.T) {
	joined := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	verified := metav1.NewTime(joined.Add(time.Hour))

	for name, tc := range map[string]struct {
		factor  int32
		created time.Time
		isCopy  bool
	}{
		"original PVC":            {factor: 3, created: joined.Add(-time.Minute)},
		"verified copy":           {factor: 3, created: joined},
		"copy":                    {factor: 3, created: verified.Add(time.Hour), isCopy: true},
		"copy of an only replica": {factor: 1, created: verified.Add(time.Hour), isCopy: true},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			f := newFixture(tc.factor)
			f.verification.Members = []common.MemberVerification{
				{Name: "a", CreatedAt: metav1.NewTime(joined), VerifiedAt: &verified, Result: common.Verified},
			}
			n := f.members[0]
			storage := &v1beta1.NodeStorage{Data: &v1beta1.NodeVolume{}}
			storage.Metadata.ExistingClaim = "metadata"
			storage.Data.ExistingClaim = "data"
			n.node.GarageNode.Spec.Storage = storage
			live := fake.NewClientBuilder().WithObjects(&corev1.PersistentVolumeClaim{
				ObjectMeta: metav1.ObjectMeta{Name: "data", CreationTimestamp: metav1.NewTime(tc.created)},
			}).Build()

			f.restart("a", 100 /* rows */)
			n.checkPVCs(t.Context(), live, f.verification)
			f.observe()
			f.verification = verification.Sync(f.verification, f.scheduleInput(f.snap, joined.Add(24*time.Hour)))

			g.Expect(n.needsVerification()).To(gomega.Equal(tc.isCopy))
			g.Expect(verification.Of(f.verification, "a").Result == "").To(gomega.Equal(tc.isCopy))
		})
	}
}
