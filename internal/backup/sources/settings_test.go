package sources

import (
	"encoding/json"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/onsi/gomega"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/keyplan"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/marker"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestASettingThatGarageDidNotStoreIsNamed(t *testing.T) {
	g := gomega.NewWithT(t)
	stored := adminapi.Bucket{
		Quotas:    adminapi.Quotas{MaxSize: new(int64(1))},
		Lifecycle: []adminapi.LifecycleRule{{ID: "a"}}, CORS: []adminapi.CORSRule{{ID: "b"}},
	}
	update := adminapi.BucketUpdate{
		Quotas:    &adminapi.Quotas{MaxSize: new(int64(1))},
		Lifecycle: &stored.Lifecycle, CORS: &stored.CORS,
	}
	word := gomega.ContainSubstring

	g.Expect(unapplied(update, stored)).To(gomega.BeEmpty())
	g.Expect(unapplied(adminapi.BucketUpdate{}, stored)).To(gomega.BeEmpty())
	g.Expect(unapplied(update, adminapi.Bucket{})).
		To(gomega.ConsistOf(word("quotas"), word("lifecycle"), word("CORS")))
}

func TestABackupSavesOnlyTheAccessThatNoManifestDeclares(t *testing.T) {
	g := gomega.NewWithT(t)
	identity := owner.Identity{Kind: "GarageKey", Namespace: "shop", Name: "app"}
	managed := marker.Key{Identity: identity, Holder: "0123abcd"}.Name("app")
	bucket := adminapi.Bucket{Keys: []adminapi.BucketKey{
		{ID: "by hand", Name: "admin"},
		{ID: "declared", Name: managed},
		{ID: "creator", Name: managed, LocalAliases: []string{"own"}},
		{ID: "record", Name: keyplan.RecordName(keyplan.Name(keyplan.JobLabel("shop", "job"), "", ""))},
		{ID: "job", Name: keyplan.Name(keyplan.ScheduleLabel("shop", "nightly"), "", ""), LocalAliases: []string{"own"}},
	}}
	saved := func(hasGarageBucket bool) []string {
		return lists.Map(undeclaredAccess(bucket, hasGarageBucket), func(key adminapi.BucketKey) string { return key.ID })
	}

	g.Expect(saved(true /* hasGarageBucket */)).To(gomega.ConsistOf("by hand"))
	g.Expect(saved(false /* hasGarageBucket */)).To(gomega.ConsistOf("by hand", "creator"))
}

func TestRulesThatLeftTheManifestAreNotRestored(t *testing.T) {
	g := gomega.NewWithT(t)
	saved := settings{Lifecycle: []adminapi.LifecycleRule{{ID: "a"}}, CORS: []adminapi.CORSRule{{ID: "b"}}}
	bucket := Bucket{Target: task.Target{Name: "a", As: "a", Settings: must.Get(json.Marshal(saved))}}
	bucket.declared.ClusterRef.Name = "garage"
	byHand := bucket.missingSettings(time.Time{})

	managed := []string{marker.SettingCORS, marker.SettingLifecycle}
	saved.Marker = marker.NewBucket(owner.Identity{}, "0123abcd", "a", managed).String()
	bucket.Settings = must.Get(json.Marshal(saved))

	g.Expect(byHand).To(gomega.Equal(adminapi.BucketUpdate{Lifecycle: &saved.Lifecycle, CORS: &saved.CORS}))
	g.Expect(bucket.missingSettings(time.Time{})).To(gomega.BeZero())
}

func accessWithClock() (Access, *clocktesting.FakeClock) {
	clock := clocktesting.NewFakeClock(time.Unix(0, 0))
	access := Access{
		Session: &resource.Session{}, Owner: &v1alpha1.HoldfastRestore{}, Status: &v1alpha1.OperationStatus{},
		Preparation: (&Preparations{}).Resume(),
	}
	access.Clock = clock
	return access, clock
}

func TestFastStepsRunConcurrently(t *testing.T) {
	access, _ := accessWithClock()
	var running atomic.Int64
	together := make(chan struct{})

	err := access.stepEach(1+parallelSteps, func(i int) error {
		if i == 0 {
			return nil
		}
		if running.Add(1) == parallelSteps {
			close(together)
		}
		select {
		case <-together:
			return nil
		case <-time.After(time.Minute):
			return errors.New("the other steps have not started")
		}
	})

	gomega.NewWithT(t).Expect(err).To(gomega.Succeed())
}

func TestSlowStepsRunInTurnUntilTheTimeIsUsed(t *testing.T) {
	g := gomega.NewWithT(t)
	access, clock := accessWithClock()
	var steps atomic.Int64

	err := access.stepEach(100, func(int) error {
		steps.Add(1)
		clock.Step(stepsTime * 2 / 3)
		return nil
	})

	g.Expect(IsPreparing(err)).To(gomega.BeTrue())
	g.Expect(steps.Load()).To(gomega.BeEquivalentTo(2))
}
