package natschart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/helmrelease"
	"github.com/holdfast-dev/holdfast/internal/cli/takeover/natsconvert"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/localvolume"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

// begin converts the release, and adds everything that blocks.
func (r *run) begin(ctx context.Context, plan *takeover.Plan) error {
	set, err := r.findSet(ctx)
	if err != nil {
		return err
	}
	r.set = kube.Typed[appsv1.StatefulSet](set)

	records, recordsErr := r.helm().FindRecords(ctx)
	members, membersErr := r.findMembers(ctx, set, records, plan)
	release, releaseErr := r.readRelease(ctx, members)
	ready, podsErr := r.checkPods(ctx, plan)
	if err := cmp.Or(membersErr, recordsErr, releaseErr, podsErr); err != nil {
		return err
	}

	first := r.checkServers(ctx, ready, plan)
	release.Version = first.Version
	release.Pod = lists.FirstOrZero(ready, pods.Ready)
	result := natsconvert.Convert(release, plan)
	isConverted := len(plan.Blockers) == 0

	kept := members.Where(func(object *unstructured.Unstructured) bool { return r.staysInUse(object, result.Keep) })
	r.originals = slices.Concat(objects{*set}, kept, records)
	r.inputs = inputsOf(release)
	r.planCreation(release, result, first.SystemAccount)

	r.helm().CheckRecords(plan, r.set, records)
	r.checkStorage(release, result, plan) // its refusal replaces those of the conversion, which advise a backup
	r.checkBudget(plan)
	r.checkLockout(ctx, ready, result.Cluster, plan)
	errs := []error{r.checkVolumes(ctx, plan), r.checkSelectors(ctx, result.Labels, plan), r.checkSurroundings(ctx, plan)}
	if isConverted {
		errs = append(errs, r.checkCreation(ctx, plan), r.checkNames(ctx, result.Cluster, plan))
	}

	plan.Steps = r.steps()
	if len(plan.Blockers) == 0 {
		plan.Manifests = r.toCommit()
		r.noteChanges(plan)
	}
	return cmp.Or(errs...)
}

// planCreation adds the PVCs with streams to the originals, and sets the objects to create.
func (r *run) planCreation(release natsconvert.Release, result natsconvert.Result, systemAccount string) {
	for _, secret := range result.Secrets {
		r.addCreated(secret)
	}
	for _, object := range result.Others {
		r.addCreated(object)
	}

	// The operator creates no server if the spec contradicts what these say about the data.
	annotations := r.adoption()
	if systemAccount != "" && systemAccount != render.DefaultSystemAccount {
		annotations[v1beta1.AnnotationSystemAccount] = systemAccount
	}
	if r.replicas() == 1 {
		annotations[v1beta1.AnnotationStandalone] = "true"
	}

	jetStream := ptr.Deref(result.Cluster.Spec.JetStream, v1beta1.JetStream{})
	template := ptr.Deref(jetStream.VolumeClaimTemplate, v1beta1.VolumeClaimTemplate{}).Metadata
	for ordinal := range r.replicas() {
		old, found := findPVC(release, r.claimName(result.DataClaim, ordinal))
		if !found || old.Spec.VolumeName == "" {
			break // checkStorage reports it
		}

		name := render.ServerName(r.set.Name, ordinal)
		pvc := claimOn(&old, render.PVCName(name))
		pvc.Labels = podspec.Overlay(podspec.Overlay(userKeys(old.Labels), render.PVCLabels(template.Labels)),
			map[string]string{v1beta1.LabelCluster: r.set.Name, v1beta1.LabelServer: name})
		pvc.Annotations = podspec.Overlay(podspec.Overlay(userKeys(old.Annotations), template.Annotations), annotations)
		pvc.Annotations[v1beta1.AnnotationPredecessor] = name
		if result.ResolverClaim != "" {
			pvc.Annotations[v1beta1.AnnotationPredecessorResolver] = r.claimName(result.ResolverClaim, ordinal)
		}

		r.originals = append(r.originals, toUnstructured(&old))
		r.addCreated(pvc)
	}
	r.addCreated(result.Cluster)
}

// userKeys returns the labels or annotations of a PVC that its successor keeps. Without the chart's own labels, a
// command that deletes the chart's PVCs by label spares the new ones. The selected Node stays, because automatic
// recovery needs it to tell a local volume from a zonal one.
func userKeys(all map[string]string) map[string]string {
	all = helmrelease.UserKeys(all)
	maps.DeleteFunc(all, func(key, _ string) bool {
		domain, _, _ := strings.Cut(key, "/")
		return strings.HasSuffix(domain, "kubernetes.io") && key != localvolume.AnnotationSelectedNode
	})
	return all
}

func findPVC(release natsconvert.Release, name string) (corev1.PersistentVolumeClaim, bool) {
	return lists.Lookup(release.PVCs, func(pvc corev1.PersistentVolumeClaim) bool { return pvc.Name == name })
}

func (r *run) noteChanges(plan *takeover.Plan) {
	first := r.servers()[0]
	plan.Note("Each server restarts twice. Pods are renamed from %s to %s, and so are their DNS names", first.name,
		render.PodName(first.name))
	plan.Note("The volumes move from PVCs such as %s to %s, without the labels of the release. No data is copied",
		first.oldPVC.Name, first.newPVC.Name)
	if resolver := first.newPVC.Annotations[v1beta1.AnnotationPredecessorResolver]; resolver != "" {
		plan.Note("The account JWTs are copied from PVCs such as %s, which you can delete after the takeover", resolver)
	}
	for _, object := range r.kept() {
		if !slices.Contains(companions, object.GroupVersionKind()) && object.GetUID() != r.set.UID {
			plan.Note("%s %s is not among the manifests. Copy it from the release's values", object.GetKind(), object.GetName())
		}
	}
	if r.replicas() == 1 {
		plan.Note("There is only one server, so each restart is an outage")
	} else {
		plan.Note("A stream with one replica is unavailable while its server restarts")
	}
}

// checkPods returns the Pods if all are ready.
func (r *run) checkPods(ctx context.Context, plan *takeover.Plan) ([]*corev1.Pod, error) {
	status := r.set.Status
	if r.replicas() == 0 || int(status.Replicas) > r.replicas() {
		plan.Block("StatefulSet %s is scaling down, or has no replicas. Wait until it runs every server", r.set.Name)
	}

	var ready []*corev1.Pod
	for ordinal := range r.replicas() {
		pod, err := r.readyPod(ctx, render.ServerName(r.set.Name, ordinal))
		if waiting, isWaiting := errors.AsType[*takeover.WaitingError](err); isWaiting {
			plan.Block("%s. Repair it, or wait", waiting.Reason)
			continue
		}
		if err != nil {
			return nil, err
		}

		isCurrent := pod.Labels[appsv1.ControllerRevisionHashLabelKey] == status.UpdateRevision
		if !isCurrent || status.ObservedGeneration != r.set.Generation {
			plan.Block("Pod %s does not run the current template. Finish the rollout: "+
				"kubectl rollout status statefulset/%s -n %s", pod.Name, r.set.Name, r.set.Namespace)
		}
		ready = append(ready, pod)
	}

	if len(ready) < r.replicas() {
		return nil, nil
	}
	return ready, nil
}

// checkServers requires a healthy cluster, and notes what its restarts discard. It returns what the first server
// reports, or the zero value.
func (r *run) checkServers(ctx context.Context, ready []*corev1.Pod, plan *takeover.Plan) monitorapi.Varz {
	if len(ready) == 0 {
		return monitorapi.Varz{}
	}

	first, err := r.Monitor.Varz(ctx, monitorURL(ready[0]))
	if err != nil {
		plan.Block("The monitoring port of Pod %s does not respond: %v. %s", ready[0].Name, err, monitorAdvice(err))
		return monitorapi.Varz{}
	}
	if len(r.set.Spec.VolumeClaimTemplates) == 0 { // checkStorage reports it
		return first
	}

	verdict := r.query(ctx, ready)
	if why := cmp.Or(whyUnhealthy(verdict), whyDamaged(verdict)); why != "" {
		plan.Block("The cluster is not healthy: %s. Repair it, or wait until it has recovered", why)
	}

	if why := whyHarmful(verdict); why != "" {
		plan.Block("The servers cannot restart yet: %s", why)
	}

	plan.Notes = append(plan.Notes, describeMemoryStreams(verdict)...)
	return first
}

// monitorAdvice returns what to do about a failed request to a monitoring port. A port that is off or needs TLS closes
// the connection or sends an error, so neither a timeout nor a failed port forward says anything about the settings.
func monitorAdvice(err error) string {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, kube.ErrPortForward) {
		return "Check your connection to the cluster and the Pod's Node, and run the command again"
	}
	return fmt.Sprintf("Enable it without TLS on port %d", render.PortMonitor)
}

func describeMemoryStreams(verdict settled.Verdict) (notes []string) {
	for _, name := range slices.Sorted(maps.Keys(verdict.Servers)) {
		if streams := verdict.Servers[name].InMemory; len(streams) > 0 {
			notes = append(notes, fmt.Sprintf("A restart of %s discards %s, whose only replica is in its memory. Add "+
				"replicas to keep it", name, streams))
		}
	}
	return notes
}

// noteLosses states what the remaining restarts discard, in either direction.
func (r *run) noteLosses(ctx context.Context, plan *takeover.Plan) {
	var targets []settled.Target
	for _, s := range r.servers() {
		for _, name := range []string{s.name, render.PodName(s.name)} {
			if pod, err := r.readyPod(ctx, name); err == nil { // the steps report a server that is down
				targets = append(targets, settled.Target{Name: s.name, At: monitorURL(pod)})
			}
		}
	}

	verdict := settled.Judge(settled.Observe(ctx, r.Monitor, targets, true))
	notes := describeMemoryStreams(verdict)
	if why := whyHarmful(verdict); why != "" { // it delays the takeover, but no rollback
		notes = append(notes, "Before the next server moves: "+why)
	}
	plan.Notes = append(plan.Notes, notes...)
	plan.BackNotes = notes
	if r.servers()[0].newPVC.Annotations[v1beta1.AnnotationPredecessorResolver] != "" {
		plan.BackNotes = append(plan.BackNotes, "Each server returns to the account JWTs that it had when it moved. Push "+
			"later changes again, above all revocations")
	}
}

// checkLockout finds clients whose credentials only a server without any user ignores.
func (r *run) checkLockout(
	ctx context.Context, ready []*corev1.Pod, cluster *v1beta1.NatsCluster, plan *takeover.Plan,
) {
	if !render.HasSystemUser(cluster.Spec) {
		return
	}

	for _, pod := range ready {
		switch found, err := r.Monitor.IgnoresCredentials(ctx, monitorURL(pod)); {
		case err != nil:
			plan.Block("The clients of %s cannot be listed: %v. Run the command again", pod.Name, err)
		case found:
			plan.Block("A client of %s sends credentials, which servers with the operator's system user would refuse. "+
				"Remove them from the clients in its /connz?auth=true", pod.Name)
		}
	}
}

func (r *run) checkStorage(release natsconvert.Release, result natsconvert.Result, plan *takeover.Plan) {
	if result.DataClaim == "" {
		plan.Refuse("The release stores no streams on PVCs, so it has no volume to take over. Create a NatsCluster with " +
			"another name, and change the clients' URL")
		return
	}

	policy := ptr.Deref(r.set.Spec.PersistentVolumeClaimRetentionPolicy,
		appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{})
	const deletes = appsv1.DeletePersistentVolumeClaimRetentionPolicyType
	if policy.WhenScaled == deletes || policy.WhenDeleted == deletes {
		plan.Block("StatefulSet %s would delete its PVCs. Set its persistentVolumeClaimRetentionPolicy to Retain with "+
			"helm upgrade", r.set.Name)
	}

	for ordinal := range r.replicas() {
		name := r.claimName(result.DataClaim, ordinal)
		pvc, _ := findPVC(release, name)
		if pvc.Status.Phase != corev1.ClaimBound || pvc.DeletionTimestamp != nil {
			plan.Block("PVC %s is not bound, or is being deleted. Give the server a lasting volume", name)
		}
	}
}

// checkVolumes requires the permission to change each volume.
func (r *run) checkVolumes(ctx context.Context, plan *takeover.Plan) error {
	for _, s := range r.servers() {
		err := r.Session.Patch(ctx, s.volume(), client.RawPatch(types.MergePatchType, []byte("{}")), client.DryRunAll)
		if apierrors.IsForbidden(err) {
			plan.Block("The takeover binds the volumes to new PVCs. Use an account that can get and patch PersistentVolumes")
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkBudget blocks a budget that the operator could not update, because its own has maxUnavailable.
func (r *run) checkBudget(plan *takeover.Plan) {
	budget := kube.Typed[policyv1.PodDisruptionBudget](r.originals.Get(kindBudget, r.set.Name))
	if budget != nil && budget.Spec.MinAvailable != nil {
		plan.Block("PodDisruptionBudget %s has minAvailable. Use maxUnavailable, or disable it, with helm upgrade",
			budget.Name)
	}
}

// checkSurroundings checks what could undo the takeover, or leave it unfinished.
func (r *run) checkSurroundings(ctx context.Context, plan *takeover.Plan) error {
	gitOpsErr := plan.CheckGitOps(ctx, r.Session, r.set)
	operators, err := r.Session.Operators(ctx)
	operator, _ := kube.FindOperator(operators, controller.Owner, r.set.Namespace)
	program, flagsErr := controller.NewProgram(operator.Args)
	switch {
	case !operator.Available:
		plan.Block("No Holdfast NATS operator is running for namespace %s. Install the chart holdfast-nats", r.set.Namespace)
	case flagsErr != nil:
		plan.Block("Cannot read the operator's settings: %v. Use version %s of the plugin", flagsErr, operator.Version)
	case program.Clusters.StoreCheckImage == "":
		plan.Block("The operator's store check is off, so it cannot adopt the chart's volumes. Set cluster.storeCheck " +
			"to true in the chart holdfast-nats")
	}
	return cmp.Or(gitOpsErr, err)
}

// checkCreation has the API server validate the new objects, and checks that their names are free.
func (r *run) checkCreation(ctx context.Context, plan *takeover.Plan) error {
	for _, object := range r.created {
		err := r.Session.Create(ctx, object.DeepCopy(), client.DryRunAll, client.FieldValidation("Strict"))
		switch {
		case meta.IsNoMatchError(err): // the missing operator is reported
		case apierrors.IsAlreadyExists(err):
			plan.Block("The takeover needs the name of %s %s. Rename or delete that, and commit the manifests only after "+
				"the takeover", object.GetKind(), object.GetName())
		case apierrors.IsForbidden(err):
			plan.Block("%v. Change the permission, quota or policy", err)
		case apierrors.IsInvalid(err) || apierrors.IsBadRequest(err):
			plan.Block("%v. Change that with helm upgrade, or upgrade Holdfast if a field is unknown", err)
		case err != nil:
			return err
		}
	}
	return nil
}

// checkNames blocks if another object has a name that the operator will give to one of its own.
func (r *run) checkNames(ctx context.Context, cluster *v1beta1.NatsCluster, plan *takeover.Plan) error {
	needed := map[string]client.Object{}
	for _, name := range render.ServerNames(cluster) {
		needed[name] = &appsv1.StatefulSet{}
		needed[name+"-config"] = &corev1.ConfigMap{}
	}
	for _, listener := range render.Listeners(cluster) {
		needed[cluster.Name+"-"+listener.Name] = &corev1.Service{}
	}

	spec := cluster.Spec
	generatesUsers := spec.Auth == nil && render.HasSystemUser(spec)
	for name, isNeeded := range map[string]bool{
		render.AccountsSecretName(cluster.Name):   spec.StaticAuth != nil,
		render.ExtraSecretName(cluster.Name):      spec.ExtraConfig.SecretKeyRef.Name != "",
		render.SystemUserSecretName(cluster.Name): generatesUsers,
		render.BalancerSecretName(cluster.Name):   generatesUsers,
	} {
		if isNeeded {
			needed[name] = &corev1.Secret{}
		}
	}

	for _, name := range slices.Sorted(maps.Keys(needed)) {
		exists, err := r.find(ctx, name, needed[name])
		if err != nil {
			return err
		}
		if exists {
			object := toUnstructured(needed[name])
			plan.Block("The operator needs the name of %s %s. Rename that", object.GetKind(), name)
		}
	}
	return nil
}

// checkResumable blocks a takeover whose saved originals are out of date.
func (r *run) checkResumable(ctx context.Context, plan *takeover.Plan) error {
	var set appsv1.StatefulSet
	_, setErr := r.find(ctx, r.set.Name, &set)
	records, recordsErr := r.helm().FindRecords(ctx)
	if err := cmp.Or(setErr, recordsErr); err != nil {
		return err
	}

	replicas := int(ptr.Deref(set.Spec.Replicas, 1))
	isScaled := replicas > r.replicas() || (replicas < r.replicas() && !isHeld(&set))
	isNew := func(o unstructured.Unstructured) bool { return r.originals.Get(o.GetKind(), o.GetName()) == nil }
	changed := isScaled || slices.ContainsFunc(records, isNew) ||
		!equality.Semantic.DeepEqual(set.Spec.Template.Spec, r.set.Spec.Template.Spec)

	if changed {
		plan.Block("The release has changed since the takeover began. Begin again after: %s", r.rollbackCommand())
	}

	surroundingsErr := r.checkSurroundings(ctx, plan)
	return cmp.Or(r.checkInputs(ctx), surroundingsErr)
}
