package sources

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	garagev1beta1 "github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
)

// CheckGrants returns the result of authorizing each reference in the spec of a schedule, a restore or a copy. It
// returns nil for other kinds, and for an operation that has ended. It is for previews.
func CheckGrants(ctx context.Context, reader client.Reader, object client.Object) (results []error) {
	a, connections, clusters := forPreview(reader, object)
	if copied, isCopy := object.(*v1alpha1.HoldfastCopy); isCopy && !copied.Status.Phase.IsFinal() {
		return []error{a.authorizeCopy(ctx, copied.Spec.BucketName)}
	}

	for _, name := range connections {
		results = append(results, a.authorizeConnection(ctx, name))
	}
	for _, name := range clusters {
		results = append(results, a.authorizeKey(ctx, name))
	}
	return results
}

// forPreview returns an Access that can only read, and the NatsConnections and GarageClusters in the spec of a schedule
// or of a restore that has not ended.
func forPreview(reader client.Reader, object client.Object) (a Access, connections, clusters []client.ObjectKey) {
	a = Access{Session: &resource.Session{Env: resource.Env{Live: reader}}, Owner: object}
	switch object := object.(type) {
	case *v1alpha1.HoldfastBackupSchedule:
		a.Kind = v1alpha1.KindBackup
		for _, source := range object.Spec.Sources.NATS {
			connections = append(connections, a.locate(source.ConnectionRef))
		}
		for _, source := range object.Spec.Sources.Garage {
			clusters = append(clusters, a.locate(source.ClusterRef))
		}
	case *v1alpha1.HoldfastRestore:
		if object.Status.Phase.IsFinal() {
			break
		}
		a.Kind = v1alpha1.KindRestore
		for _, target := range object.Spec.NATS {
			connections = append(connections, a.locate(target.ConnectionRef))
		}
		for _, target := range object.Spec.Garage {
			clusters = append(clusters, a.locate(target.ClusterRef))
		}
	}
	return a, connections, clusters
}

// authorizeCopy accepts a GarageBucket that does not exist, whose cluster is unknown.
func (a Access) authorizeCopy(ctx context.Context, bucketName string) error {
	bucket := &garagev1beta1.GarageBucket{}
	if err := a.Live.Get(ctx, a.locate(v1alpha1.ObjectReference{Name: bucketName}), bucket); err != nil {
		return client.IgnoreNotFound(err)
	}
	return a.authorizeKey(ctx, managed.Locate(bucket, bucket.Spec.ClusterRef))
}
