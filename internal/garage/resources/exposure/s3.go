package exposure

import (
	"cmp"
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
)

// noRoute stands for the kind of a route that is not wanted.
const noRoute = ""

// HoldS3 is SyncS3 for a spec that the Services may not follow yet. If the spec changes the route, the route serves
// only what both the running and the new spec have, and isHeld is true until SyncS3 applies the rest.
func HoldS3(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) (_ []metav1.Condition, isHeld bool) {
	reported := meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionS3Exposed)
	isUnused := reported == nil && len(cluster.Spec.S3Exposure.Hostnames) == 0
	if isUnused || isSettled(reported, cluster) {
		return SyncS3(ctx, env, cluster), false
	}

	plan, err := render.Listeners(cluster)
	wanted := Route{Route: cluster.Spec.S3Exposure.Route, Hostnames: cluster.Spec.S3Exposure.Hostnames}
	wanted.Backend.Name = Service(cluster)
	if err == nil {
		wanted.Port = plan.S3Port()
	}

	message := s3Writer(env, cluster).hold(ctx, wanted)
	if message == "" {
		return SyncS3(ctx, env, cluster), false
	}
	return []metav1.Condition{{
		Type: v1beta2.ConditionS3Exposed, Status: metav1.ConditionFalse,
		Reason: v1beta2.ReasonExposureFailed, Message: message,
	}}, true
}

// isSettled reports whether the route was written for the present spec. reported may be nil.
func isSettled(reported *metav1.Condition, cluster *v1beta2.GarageCluster) bool {
	return reported != nil && reported.ObservedGeneration == cluster.Generation &&
		reported.Reason != v1beta2.ReasonExposureFailed
}

func s3Writer(env step.Env, cluster *v1beta2.GarageCluster) Writer {
	return Writer{Applier: env.Applier, Events: env.Events, Owner: cluster, Name: s3RouteName(cluster)}
}

// SyncS3 creates, updates or deletes the route of spec.s3Exposure. It returns the S3Exposed condition, or nothing if
// there is no route. A failure never stops the reconcile.
func SyncS3(ctx context.Context, env step.Env, cluster *v1beta2.GarageCluster) []metav1.Condition {
	reported := meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionS3Exposed)
	spec := cluster.Spec.S3Exposure
	wanted := noRoute
	if len(spec.Hostnames) > 0 {
		wanted = KindOf(spec.Route)
	} else if reported == nil {
		return nil
	}

	writer := s3Writer(env, cluster)
	var removeErr error
	if wanted == noRoute || !isSettled(reported, cluster) {
		removeErr = writer.RemoveOthers(ctx, wanted)
	}

	plan, listenersErr := render.Listeners(cluster)
	result := metav1.Condition{Type: v1beta2.ConditionS3Exposed, Status: metav1.ConditionFalse}
	switch err := cmp.Or(removeErr, listenersErr); {
	case wanted == noRoute && removeErr == nil:
		return nil
	case err != nil:
		result.Reason = v1beta2.ReasonExposureFailed
		result.Message = err.Error()
	default:
		route := s3Route(cluster, plan)
		route.record = recordOf(route)
		result.Reason, result.Message = writer.Apply(ctx, route)
	}

	if result.Reason == v1beta2.ReasonExposureFailed && wanted != noRoute {
		if err := writer.Narrow(ctx, Route{Route: spec.Route, Hostnames: spec.Hostnames}); err != nil {
			result.Message += NotNarrowed(err)
		}
	}
	if result.Reason == v1beta2.ReasonExposed {
		result.Status = metav1.ConditionTrue
	}
	return []metav1.Condition{result}
}

func s3RouteName(cluster *v1beta2.GarageCluster) string { return cluster.Name + "-s3" }

func s3Route(cluster *v1beta2.GarageCluster, plan *render.Plan) Route {
	return Route{
		Route:     cluster.Spec.S3Exposure.Route,
		Hostnames: cluster.Spec.S3Exposure.Hostnames,
		Backend:   v1beta1.BackendReference{Name: Service(cluster)},
		Port:      plan.S3Port(),
	}
}

// RenderS3 returns the route of spec.s3Exposure, or nil if there is none.
func RenderS3(cluster *v1beta2.GarageCluster, plan *render.Plan) *unstructured.Unstructured {
	if len(cluster.Spec.S3Exposure.Hostnames) == 0 {
		return nil
	}
	return Writer{Owner: cluster, Name: s3RouteName(cluster)}.Render(s3Route(cluster, plan))
}

// RemoveOthers deletes the owner's objects of every kind but the given one, which may be empty.
func (w Writer) RemoveOthers(ctx context.Context, keep string) error {
	for _, kind := range []string{KindIngress, KindHTTPRoute} {
		if kind == keep {
			continue
		}
		if err := w.Remove(ctx, kind); err != nil {
			return err
		}
	}
	return nil
}
