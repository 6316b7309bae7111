package key

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// PreviewRegion returns what an edit of a GarageCluster's region does to S3 clients and to the Secrets of GarageKeys.
func PreviewRegion(ctx context.Context, reader client.Reader, edited *v1beta2.GarageCluster) (preview.Steps, error) {
	live := &v1beta2.GarageCluster{}
	if err := reader.Get(ctx, client.ObjectKeyFromObject(edited), live); err != nil {
		return nil, client.IgnoreNotFound(err)
	}

	before := connect.Target{Cluster: live}.ConfiguredRegion()
	after := connect.Target{Cluster: edited}.ConfiguredRegion()
	if before == after || edited.IsHandle() { // external servers keep their region
		return nil, nil
	}

	steps := preview.Only(preview.Update, fmt.Sprintf("the new region breaks S3 clients: requests for either region "+
		"can fail during the rollout, and those for %s fail afterwards", before))
	var keys v1beta1.GarageKeyList
	err := reader.List(ctx, &keys)
	if apierrors.IsForbidden(err) {
		steps.Note(preview.Update, "Secrets in other namespaces can change too, but you may not list their GarageKeys")
		err = reader.List(ctx, &keys, client.InNamespace(edited.Namespace))
	}

	for _, key := range keys.Items {
		if !hasKeyID(&key) || !ptr.Deref(key.Spec.SecretTemplate.IncludeRegion, true) {
			continue
		}
		target, unresolved := connect.Find(ctx, reader, managed.Locate(&key, key.Spec.ClusterRef))
		if unresolved == nil && target.Front().UID == live.UID {
			steps.Add(preview.Update, "these Secrets get the region "+after+", so restart their clients",
				key.Namespace+"/"+secretName(&key))
		}
	}
	return steps, err
}
