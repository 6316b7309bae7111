package key

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/connect"
	"github.com/holdfast-dev/holdfast/internal/garage/resources/managed"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
)

// PreviewClients returns what an edit of a GarageCluster does to S3 clients and to the Secrets of GarageKeys.
func PreviewClients(ctx context.Context, reader client.Reader, edited *v1beta2.GarageCluster) (preview.Steps, error) {
	edit := clusterEdit{Reader: reader, edited: edited}
	own := edit.compare(ctx, client.ObjectKeyFromObject(edited))
	if own == (secretChange{}) {
		return nil, nil
	}

	var steps preview.Steps
	if own.region != "" {
		steps.Note(preview.Update, fmt.Sprintf("the new region breaks S3 clients: requests for either region "+
			"can fail during the rollout, and those for %s fail afterwards", own.oldRegion))
	}

	var keys v1beta1.GarageKeyList
	err := reader.List(ctx, &keys)
	if apierrors.IsForbidden(err) {
		steps.Note(preview.Update, "Secrets in other namespaces can change too, but you may not list their GarageKeys")
		err = reader.List(ctx, &keys, client.InNamespace(edited.Namespace))
	}

	changes := map[client.ObjectKey]secretChange{}
	for _, key := range keys.Items {
		cluster := managed.Locate(&key, key.Spec.ClusterRef)
		if _, known := changes[cluster]; !known {
			changes[cluster] = edit.compare(ctx, cluster)
		}
		for _, value := range changes[cluster].valuesIn(&key) {
			steps.Add(preview.Update, "these Secrets get "+value+", so restart their clients",
				key.Namespace+"/"+secretName(&key))
		}
	}
	return steps, err
}

// A secretChange has the new values for the Secrets of one GarageCluster. A value that stays is empty.
type secretChange struct {
	oldRegion, region, endpoint string
	movesWebsites               bool
}

// valuesIn describes the new values that the key's Secret includes.
func (c secretChange) valuesIn(key *v1beta1.GarageKey) (values []string) {
	if !hasKeyID(key) {
		return nil
	}

	template := key.Spec.SecretTemplate
	if c.region != "" && ptr.Deref(template.IncludeRegion, true) {
		values = append(values, "the region "+c.region)
	}
	if c.endpoint != "" && ptr.Deref(template.IncludeEndpoint, true) {
		values = append(values, "the endpoint "+c.endpoint)
	}
	if c.movesWebsites && template.IncludeWebsiteURL && slices.ContainsFunc(key.Spec.BucketPermissions, hasBucketRef) {
		values = append(values, "another website URL, unless the bucket has its own host")
	}
	return values
}

// A clusterEdit reads the stored objects, with one GarageCluster replaced.
type clusterEdit struct {
	client.Reader
	edited *v1beta2.GarageCluster
}

// Get implements client.Reader.
func (e clusterEdit) Get(
	ctx context.Context, name client.ObjectKey, into client.Object, options ...client.GetOption,
) error {
	if cluster, isCluster := into.(*v1beta2.GarageCluster); isCluster && name == client.ObjectKeyFromObject(e.edited) {
		e.edited.DeepCopyInto(cluster)
		connect.AssumeApplied(cluster)
		return nil
	}
	return e.Reader.Get(ctx, name, into, options...)
}

// compare returns how the edit changes the Secrets of the named GarageCluster, which can lead to the edited one. It
// returns no change if the operator could not write them before or after the edit.
func (e clusterEdit) compare(ctx context.Context, cluster client.ObjectKey) (change secretChange) {
	before, err := connect.Find(ctx, e.Reader, cluster)
	if err != nil {
		return change
	}
	after, err := connect.Find(ctx, e, cluster)
	if err != nil {
		return change
	}

	if before.ConfiguredRegion() != after.ConfiguredRegion() && !e.edited.IsHandle() { // external servers keep theirs
		change.oldRegion = before.ConfiguredRegion()
		change.region = after.ConfiguredRegion()
	}
	if before.ClientS3 != after.ClientS3 {
		change.endpoint = after.ClientS3
	}

	const anyBucket = "bucket"
	change.movesWebsites = before.WebsiteURL(anyBucket) != after.WebsiteURL(anyBucket)
	return change
}
