package audit

import (
	"cmp"
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/cli/risks"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

var garageChecks = []check[garageCluster]{
	{
		name:    "replicas",
		find:    garageCluster.replicas,
		verdict: Failed,
		fix: "With at least three nodes, set spec.replication.factor to 3 together with the annotation " +
			v1beta2.AnnotationPurgeClusterLayout + "=factor=3. That needs downtime.",
	},
	{
		name:    "persistence",
		find:    garageCluster.persistence,
		verdict: Failed,
		fix:     "Create the cluster with PVCs or node-local pools.",
	},
	{
		name:    "grace-period",
		find:    garageCluster.gracePeriod,
		verdict: Failed,
		fix: "Let the rollout finish, and exempt the Pods from any admission policy that raises their " +
			"terminationGracePeriodSeconds.",
	},
	{
		name:    "overwrites",
		find:    garageCluster.overwrites,
		verdict: Warning,
		fix:     risks.UpgradeGarage,
	},
	{
		name:    "coverage",
		find:    garageCluster.coverage,
		verdict: Warning,
		fix:     "Include them in a HoldfastBackupSchedule.",

		specificFix: garageCluster.fixOwnSchedules,
	},
	{
		name:    "network",
		find:    garageCluster.network,
		verdict: Failed,
		fix:     "Add a NetworkPolicy that admits only your clients, the other members and the operators.",
	},
	{
		name:    "grants",
		find:    garageCluster.grants,
		verdict: Warning,
		fix:     "Add to: " + v1beta1.ImplicitGrantTargets + " to each, which means the same, or name what it shares.",
	},
	{
		name:    "tcp-retries",
		find:    garageCluster.tcpRetries,
		verdict: Warning,
		fix:     "Allow the sysctl on the kubelets, and set spec.network.tcpRetries.",
	},
}

type garageCluster struct {
	cluster
	object *v1beta2.GarageCluster
}

func (c garageCluster) replicas(context.Context) (string, error) {
	hasTooFew := render.Factor(c.object) < minReplicas
	return when(hasTooFew, "With fewer than three replicas, requests fail during every restart."), nil
}

func (c garageCluster) grants(ctx context.Context) (string, error) {
	var grants v1beta1.GarageReferenceGrantList
	err := c.session.List(ctx, &grants, client.InNamespace(c.Namespace))

	var implicit []string
	for _, grant := range grants.Items {
		if len(grant.Spec.To) == 0 {
			implicit = append(implicit, grant.Name)
		}
	}
	return affecting("These GarageReferenceGrants lack spec.to, so they share every GarageBucket, and a rebuild would "+
		"refuse them", implicit), err
}

func (c garageCluster) gracePeriod(context.Context) (string, error) {
	if keepsOverwrittenObjects := c.checkVersions(risks.OfGarageVersion) == ""; keepsOverwrittenObjects {
		return "", nil
	}

	return c.podsWith("Evicting these Pods can lose objects that are being overwritten", func(pod *corev1.Pod) bool {
		// No rollout restarts such a Pod, and the check of persistence reports it.
		keepsPeriod := pod.Labels[v1beta2.LabelTier] != v1beta2.TierGateway && render.EphemeralVolume(pod.Spec) != ""
		return !keepsPeriod && ptr.Deref(pod.Spec.TerminationGracePeriodSeconds, 0) > render.GracePeriodSeconds
	})
}

func (c garageCluster) overwrites(context.Context) (string, error) {
	return c.checkVersions(risks.OfGarageVersion), nil
}

func (c garageCluster) persistence(context.Context) (string, error) {
	isEphemeralData := func(v corev1.Volume) bool {
		holdsData := v.Name == "metadata" || strings.HasPrefix(v.Name, "data")
		return holdsData && v.EmptyDir != nil
	}
	return c.podsWith("These Pods lose their data when they are deleted", func(pod *corev1.Pod) bool {
		return pod.Labels[v1beta2.LabelTier] != string(v1beta2.TierGateway) &&
			slices.ContainsFunc(pod.Spec.Volumes, isEphemeralData)
	})
}

func (c garageCluster) coverage(ctx context.Context) (string, error) {
	buckets, err := c.Dependents(ctx, c.session, v1beta1.GroupVersion.WithKind(v1beta1.KindGarageBucket))
	if err != nil {
		return "", err
	}
	aliases := lists.Map(buckets, func(bucket unstructured.Unstructured) string {
		alias, _, _ := unstructured.NestedString(bucket.Object, "status", "globalAlias")
		return cmp.Or(alias, bucket.GetName())
	})
	return c.checkCopied(ctx, task.Bucket, aliases)
}

func (c garageCluster) network(ctx context.Context) (string, error) {
	return c.openPorts(ctx, "s3", "admin")
}

func (c garageCluster) tcpRetries(context.Context) (string, error) {
	return when(ptr.Deref(c.object.Spec.Network, v1beta2.NetworkSpec{}).TCPRetries == 0,
		"S3 requests can hang for five minutes when a Node loses power."), nil
}
