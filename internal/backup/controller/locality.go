package controller

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilcache "k8s.io/apimachinery/pkg/util/cache"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/backup/sources"
)

// locationLifetime keeps the many reconciles of one backup from each listing the Services and Ingresses.
const locationLifetime = time.Minute

// A locator remembers the answers of a Network.
type locator struct {
	network sources.Network
	known   *utilcache.Expiring
}

// A location is the answer for one destination.
type location struct {
	isInCluster bool
	err         error
}

func (l locator) locate(ctx context.Context, schedule *v1alpha1.HoldfastBackupSchedule) location {
	endpoint := schedule.Spec.Destination.S3.Endpoint
	key := [...]string{schedule.Namespace, endpoint}
	if known, found := l.known.Get(key); found {
		return known.(location)
	}

	isInCluster, err := l.network.Includes(ctx, schedule.Namespace, endpoint)
	if err != nil {
		log.FromContext(ctx).Error(err, "Cannot check whether the destination is in this Kubernetes cluster")
	}

	answer := location{isInCluster: isInCluster, err: err}
	l.known.Set(key, answer, locationLifetime)
	return answer
}

// reportLocality sets DestinationExternal, which the plugin's audit also uses. A failed check blocks nothing.
func (s *scheduler) reportLocality(ctx context.Context, clusters []*sources.Cluster) {
	const condition = v1alpha1.ConditionDestinationExternal
	reason, message := sources.Locality(s.object.Spec.Destination, clusters)
	if reason != v1alpha1.ReasonExternal {
		s.SetCondition(condition, false, reason, message)
		return
	}

	answer := s.locator.locate(ctx, s.object)
	switch {
	case answer.err != nil:
		s.RequeueAfter(locationLifetime)
		s.SetConditions(metav1.Condition{
			Type: condition, Status: metav1.ConditionUnknown, Reason: v1alpha1.ReasonLookupFailed,
			Message: "The controller cannot resolve the destination, or list Services and Ingresses. See its log.",
		})
	case answer.isInCluster:
		s.SetCondition(condition, false, v1alpha1.ReasonInSameCluster, sources.MessageInNetwork)
	default:
		s.SetCondition(condition, true, reason, message)
	}
}
