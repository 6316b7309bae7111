package configgc

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
)

// Run deletes unused ConfigMaps and token Secrets, and returns the Secret names to drop from the status.
// tokenSecret names the current token Secret. rollingOut is true while a rollout is pending or in progress.
func Run(
	ctx context.Context, env step.Env, snap observe.Snapshot, tokenSecret string, rollingOut bool,
) ([]string, step.Result) {
	in, err := buildInput(ctx, env, snap)
	if err != nil {
		return nil, step.Fail(snap.Cluster, err)
	}
	in.Rendered[tokenSecret], in.Rolling = true, rollingOut
	plan := Decide(in)
	dropped, err := Act(ctx, env.Applier, snap.Cluster.Namespace, snap.Cluster.UID, plan)
	if err != nil {
		return dropped, step.Fail(snap.Cluster, err)
	}
	names := slices.Clone(dropped)
	for i := range plan.Configs {
		names = append(names, plan.Configs[i].Name)
	}
	if len(names) > 0 {
		env.Events.Action(snap.Cluster, nil, "RevisionsPruned", "Prune",
			"Pruned unused configuration and token revisions: "+msgfmt.Names(names))
	}
	return dropped, step.Result{}
}

func buildInput(ctx context.Context, env step.Env, snap observe.Snapshot) (Input, error) {
	var (
		configs corev1.ConfigMapList
		podList corev1.PodList
	)
	if err := observe.ListLabelled(ctx, env.Client, snap.Cluster, &configs); err != nil {
		return Input{}, err
	}
	workloads, err := env.Backing.List(ctx, env.Client, snap.Cluster)
	if err != nil {
		return Input{}, err
	}
	if err := observe.ListLabelled(ctx, env.Client, snap.Cluster, &podList); err != nil {
		return Input{}, err
	}
	in := Input{
		Templates: workloads.Templates(), Pods: podList.Items,
		Secrets: snap.Cluster.Status.CredentialSnapshots, Rendered: map[string]bool{},
	}
	for _, desired := range snap.Rendered {
		in.Rendered[desired.ConfigMap.Name] = true
	}
	for _, config := range configs.Items {
		ownedBy := func(node observe.Node) bool { return metav1.IsControlledBy(&config, node.GarageNode) }
		owned := metav1.IsControlledBy(&config, snap.Cluster) || slices.ContainsFunc(snap.Nodes, ownedBy)
		if owned && config.Annotations[v1beta2.AnnotationConfigHash] != "" && !isOnlyDiskRecord(config, in.Templates) {
			in.Configs = append(in.Configs, config)
		}
	}
	return in, nil
}

// isOnlyDiskRecord reports whether the ConfigMap belongs to a pool whose DaemonSet was deleted. It then shows which
// disks the pool's members use.
func isOnlyDiskRecord(config corev1.ConfigMap, templates []corev1.PodTemplateSpec) bool {
	pool := config.Labels[v1beta2.LabelNodeLocalPool]
	return pool != "" && !slices.ContainsFunc(templates, func(template corev1.PodTemplateSpec) bool {
		return template.Labels[v1beta2.LabelNodeLocalPool] == pool
	})
}
