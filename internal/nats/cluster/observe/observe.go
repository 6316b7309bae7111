// Package observe reads the Kubernetes objects of a NatsCluster's servers and queries their processes. All reconcile
// steps share this snapshot and its definition of readiness.
package observe

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/imageref"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

// Container is the name of the container that runs nats-server.
const Container = "nats"

// Server holds the Kubernetes objects of one server. A nil field means that the object does not exist.
type Server struct {
	Name        string
	Ordinal     int
	StatefulSet *appsv1.StatefulSet
	ConfigMap   *corev1.ConfigMap
	Pod         *corev1.Pod
	PVC         *corev1.PersistentVolumeClaim
	// OtherSet and OtherPVC have the server's name, but are not the cluster's to use.
	OtherSet *appsv1.StatefulSet
	OtherPVC *corev1.PersistentVolumeClaim
	// MissingSecret names a mounted Secret that does not exist. It is set only while the server is stopped.
	MissingSecret string
	// Cause is what Kubernetes reports about a missing or stopped Pod, or "". FindCauses sets it.
	Cause string
	// ignoreSidecars makes readiness depend only on the nats container.
	ignoreSidecars bool
	// excused makes a running server count as ready.
	excused bool
}

// WithoutSidecars returns a copy that counts as ready if its nats container is ready. Use it only for a server that
// responds, because container statuses go stale when a Kubernetes node is lost.
func (s Server) WithoutSidecars() Server {
	s.ignoreSidecars = true
	return s
}

// Excused returns a copy that counts as ready while its nats container runs.
func (s Server) Excused() Server {
	s.excused = true
	return s
}

// ready reports whether the Pod is ready. The Pod must exist.
func (s Server) ready() bool {
	status := s.container()
	readyWithoutSidecars := s.ignoreSidecars && status != nil && status.Ready
	runsExcused := s.excused && !s.Stopped()
	return pods.Ready(s.Pod) || readyWithoutSidecars || runsExcused
}

// Servers lists every server that has at least one object, sorted by ordinal.
type Servers []Server

// Get returns the named server, or a Server without objects if it is not listed.
func (s Servers) Get(name string) Server {
	for _, server := range s {
		if server.Name == name {
			return server
		}
	}
	return Server{Name: name}
}

// Running returns the servers that may have a process: those with a StatefulSet or an orphaned Pod.
func (s Servers) Running() Servers {
	return slices.DeleteFunc(slices.Clone(s), func(server Server) bool {
		return server.StatefulSet == nil && server.Pod == nil
	})
}

// Existing returns the servers that have a StatefulSet.
func (s Servers) Existing() Servers {
	return lists.Filter(s, func(server Server) bool { return server.StatefulSet != nil })
}

// LastSeen returns what the status records about the named server.
func LastSeen(cluster *v1beta1.NatsCluster, server string) v1beta1.ServerStatus {
	return lists.FirstOrZero(cluster.Status.Servers, func(status v1beta1.ServerStatus) bool {
		return status.Name == server
	})
}

// Owns reports whether the cluster controls the object or can reclaim it. It is false for an object that is still
// controlled by a deleted namesake, because the garbage collector is about to delete it.
func Owns(id owner.ID, cluster *v1beta1.NatsCluster, object metav1.Object) bool {
	relation := id.Of(v1beta1.KindNatsCluster, cluster).Relation(cluster, object)
	canTakeBack := relation == owner.Orphaned && metav1.GetControllerOfNoCopy(object) == nil
	return relation == owner.Controlled || canTakeBack
}

// Read lists the servers' objects by label. It omits those that do not belong to the cluster in the installation id.
func Read(ctx context.Context, reader client.Reader, id owner.ID, cluster *v1beta1.NatsCluster) fact.Fact[Servers] {
	var (
		sets       appsv1.StatefulSetList
		configs    corev1.ConfigMapList
		pods       corev1.PodList
		pvcs       corev1.PersistentVolumeClaimList
		inCluster  = client.MatchingLabels{v1beta1.LabelCluster: cluster.Name}
		byOrdinal  = map[int]*Server{}
		namespaced = client.InNamespace(cluster.Namespace)
	)
	for _, list := range []client.ObjectList{&sets, &configs, &pods, &pvcs} {
		if err := reader.List(ctx, list, namespaced, inCluster); err != nil {
			return fact.Failed[Servers](fmt.Errorf("cannot list the servers' objects: %w", err))
		}
	}

	// serverOf returns the server of an object whose name is the server's name between prefix and suffix.
	serverOf := func(name, prefix, suffix string) *Server {
		ordinal, ok := ordinalOf(name, prefix+cluster.Name+"-", suffix)
		if !ok {
			return &Server{} // not a server's object, so discard it
		}
		if byOrdinal[ordinal] == nil {
			byOrdinal[ordinal] = &Server{Name: fmt.Sprintf("%s-%d", cluster.Name, ordinal), Ordinal: ordinal}
		}
		return byOrdinal[ordinal]
	}

	for i := range sets.Items {
		if set := &sets.Items[i]; Owns(id, cluster, set) {
			serverOf(set.Name, "", "").StatefulSet = set
		} else {
			serverOf(set.Name, "", "").OtherSet = set
		}
	}

	for i := range configs.Items {
		if config := &configs.Items[i]; Owns(id, cluster, config) {
			serverOf(config.Name, "", "-config").ConfigMap = config
		}
	}

	for i := range pods.Items {
		serverOf(pods.Items[i].Name, "", render.PodSuffix).Pod = hideConfigErrors(&pods.Items[i])
	}

	for i := range pvcs.Items {
		serverOf(pvcs.Items[i].Name, render.PVCPrefix, render.PodSuffix).setPVC(id, cluster, &pvcs.Items[i])
	}

	servers := make(Servers, 0, len(byOrdinal))
	for _, server := range byOrdinal {
		servers = append(servers, *server)
	}

	slices.SortFunc(servers, func(a, b Server) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
	return fact.Known(servers)
}

// FindMissingSecrets sets MissingSecret on stopped servers, because Pod status does not report that cause. live must
// bypass the cache, which has no Secrets.
func (s Servers) FindMissingSecrets(ctx context.Context, live client.Reader) {
	missing := map[string]bool{} // the servers share their Secrets
	for i, server := range s {
		if server.Pod == nil || !server.Stopped() {
			continue
		}

		for _, volume := range server.Pod.Spec.Volumes {
			if volume.Secret == nil || ptr.Deref(volume.Secret.Optional, false) {
				continue
			}
			key := client.ObjectKey{Namespace: server.Pod.Namespace, Name: volume.Secret.SecretName}
			if _, read := missing[key.Name]; !read {
				err := live.Get(ctx, key, &corev1.Secret{})
				missing[key.Name] = apierrors.IsNotFound(err)
			}
			if missing[key.Name] {
				s[i].MissingSecret = key.Name
			}
		}
	}
}

// FindCauses sets MissingSecret and Cause on stopped servers. live must bypass the cache. It uses at most a quarter of
// the time until the deadline, and leaves the causes that it could not read empty.
func (s Servers) FindCauses(ctx context.Context, live client.Reader) {
	if deadline, limited := ctx.Deadline(); limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/4)
		defer cancel()
	}

	s.FindMissingSecrets(ctx, live)
	Concurrently(ctx, len(s), func(i int) {
		switch server := &s[i]; {
		case server.Pod == nil && server.StatefulSet != nil:
			server.Cause = pods.CreateFailure(ctx, live, server.StatefulSet)
		case server.Pod != nil && server.Pod.DeletionTimestamp == nil && server.Stopped():
			server.Cause = pods.Explain(ctx, live, server.Pod)
		}
	})
}

// maxRequests limits the concurrent API requests of one reconcile.
const maxRequests = 16

// Concurrently calls read for each index below count and waits. One request after another for each of 64 servers would
// exceed the deadline of a reconcile on a slow API server.
func Concurrently(ctx context.Context, count int, read func(i int)) {
	workqueue.ParallelizeUntil(context.WithoutCancel(ctx), maxRequests, count, read) // no index is skipped
}

// ReadNamed is like Read, but also finds StatefulSets and Pods that lost their labels. It sends two extra requests for
// each named server that appears to have neither.
func ReadNamed(
	ctx context.Context, reader client.Reader, id owner.ID, cluster *v1beta1.NatsCluster, names []string,
) fact.Fact[Servers] {
	listed := Read(ctx, reader, id, cluster)
	servers, known := listed.Get()
	if !known {
		return listed
	}

	named := make(Servers, len(names))
	errs := make([]error, len(names))
	Concurrently(ctx, len(names), func(i int) {
		named[i] = servers.Get(names[i])
		if named[i].StatefulSet == nil && named[i].Pod == nil {
			errs[i] = named[i].readNamed(ctx, reader, cluster)
		}
	})
	for i, name := range names {
		if errs[i] != nil {
			return fact.Unknown[Servers](fmt.Sprintf("cannot read the objects of %s: %v", name, errs[i]))
		}
		if server := named[i]; server.StatefulSet != nil || server.Pod != nil {
			servers = slices.DeleteFunc(servers, func(s Server) bool { return s.Name == name })
			servers = append(servers, server)
		}
	}

	slices.SortFunc(servers, func(a, b Server) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
	return fact.Known(servers)
}

func (s *Server) readNamed(ctx context.Context, reader client.Reader, cluster *v1beta1.NatsCluster) error {
	s.Ordinal, _ = ordinalOf(s.Name, cluster.Name+"-", "")

	set := &appsv1.StatefulSet{}
	err := reader.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: s.Name}, set)
	if client.IgnoreNotFound(err) != nil {
		return err
	}
	if err == nil && metav1.IsControlledBy(set, cluster) {
		s.StatefulSet = set
	}

	pod := &corev1.Pod{}
	err = reader.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: render.PodName(s.Name)}, pod)
	if client.IgnoreNotFound(err) != nil {
		return err
	}
	if err == nil {
		s.Pod = hideConfigErrors(pod)
	}
	return nil
}

// ordinalOf parses the canonical decimal number between prefix and suffix.
func ordinalOf(name, prefix, suffix string) (int, bool) {
	digits, hasPrefix := strings.CutPrefix(name, prefix)
	digits, hasSuffix := strings.CutSuffix(digits, suffix)
	ordinal, err := strconv.Atoi(digits)
	isCanonical := err == nil && ordinal >= 0 && strconv.Itoa(ordinal) == digits
	return ordinal, hasPrefix && hasSuffix && isCanonical
}

// TemplateRevision returns the Pod template's revision, or "" without a StatefulSet. A reload does not change it.
func (s Server) TemplateRevision() string {
	if s.StatefulSet == nil {
		return ""
	}
	return s.StatefulSet.Spec.Template.Annotations[v1beta1.AnnotationConfigRevision]
}

// ImageTag returns the nats-server image tag, which is its version, or "" without a StatefulSet.
func (s Server) ImageTag() string {
	if s.StatefulSet == nil {
		return ""
	}
	return ImageTag(s.StatefulSet)
}

// RequestedTemplate returns the Pod template that the controller sent for the server, before admission changed it, or
// nil for a new server. For a Pod that has outlived its StatefulSet, it uses the record on the ConfigMap.
func (s Server) RequestedTemplate() *corev1.PodTemplateSpec {
	if set := s.StatefulSet; set != nil {
		return &corev1.PodTemplateSpec{ObjectMeta: set.Spec.Template.ObjectMeta, Spec: apply.RequestedPodSpec(set)}
	}
	if s.Pod == nil || s.Pod.DeletionTimestamp != nil {
		return nil
	}

	template := &corev1.PodTemplateSpec{ObjectMeta: s.Pod.ObjectMeta, Spec: s.Pod.Spec}
	if s.ConfigMap != nil {
		template.Spec = apply.AsRequested(s.Pod.Spec, s.ConfigMap)
	}
	return template
}

// ImageTag returns the image tag of the nats container, or "" if the image has no tag. If admission has replaced the
// tag with a digest or a variant, such as 2.15.3-fips, it returns the requested one.
func ImageTag(set *appsv1.StatefulSet) string {
	live := imageTagOf(set.Spec.Template.Spec)
	requested := RequestedImageTag(set)
	if live == "" || strings.HasPrefix(live, requested+"-") {
		return requested
	}
	return live
}

// RequestedImageTag returns the tag that the controller sent. Compare it with the spec to detect a new version.
func RequestedImageTag(set *appsv1.StatefulSet) string {
	return imageTagOf(apply.RequestedPodSpec(set))
}

func imageTagOf(pod corev1.PodSpec) string {
	return imageref.Parse(podspec.Container(pod.Containers, Container).Image).Tag
}

// Minor returns the major and minor version, such as "2.16". It returns an unparsable version unchanged.
func Minor(of string) string {
	parsed, err := version.ParseSemantic(of)
	if err != nil {
		return of
	}
	return fmt.Sprintf("%d.%d", parsed.Major(), parsed.Minor())
}

// NewerMinor reports whether version a has a higher major or minor version than b. It is false if either is unparsable.
func NewerMinor(a, b string) bool {
	first, errA := version.ParseGeneric(Minor(a))
	second, errB := version.ParseGeneric(Minor(b))
	return errA == nil && errB == nil && first.GreaterThan(second)
}

// IsReady reports whether the Pod is ready and up to date with its StatefulSet.
func (s Server) IsReady() bool { return s.WhyNotReady() == "" }

// IsServing reports whether the Pod is ready, even if its template is outdated.
func (s Server) IsServing() bool { return s.WhyNotServing() == "" }

// WhyNotReady returns why the Pod is not both ready and up to date with its StatefulSet, or "". The text has no times
// or counters, so it changes only when the state does.
func (s Server) WhyNotReady() string {
	set := s.StatefulSet
	pod := s.Pod
	switch {
	case set == nil && pod == nil:
		return s.Name + " does not exist yet"
	case set == nil:
		return s.WhyNotServing()
	case set.Status.ObservedGeneration < set.Generation && !s.PodRefused():
		return "the StatefulSet controller has not observed the template of " + s.Name
	case pod == nil || pod.DeletionTimestamp != nil:
		return s.WhyNotServing()
	case !metav1.IsControlledBy(pod, set):
		return fmt.Sprintf("Pod %s is not controlled by the current StatefulSet", pod.Name)
	case pod.Labels[appsv1.ControllerRevisionHashLabelKey] != set.Status.UpdateRevision:
		return fmt.Sprintf("Pod %s has an outdated template", pod.Name)
	}
	return s.WhyNotServing()
}

// WhyUnavailable is like WhyNotReady, but accepts an outdated Pod that keeps running until the rollout reaches it.
func (s Server) WhyUnavailable() string {
	switch {
	case !s.restartsOnDelete():
		return s.WhyNotReady()
	case s.MarkedForRestart():
		return fmt.Sprintf("Pod %s is about to restart", s.Pod.Name)
	}
	return s.WhyNotServing()
}

// restartsOnDelete reports whether the server has a Pod that its StatefulSet does not replace by itself.
func (s Server) restartsOnDelete() bool {
	return s.StatefulSet != nil && s.StatefulSet.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType &&
		s.Pod != nil && s.Pod.DeletionTimestamp == nil && metav1.IsControlledBy(s.Pod, s.StatefulSet)
}

// MarkedForRestart reports whether a rollout step has decided to delete the Pod, but has not done so yet.
func (s Server) MarkedForRestart() bool {
	if !s.restartsOnDelete() {
		return false
	}
	uid, marked := s.StatefulSet.Annotations[v1beta1.AnnotationRestartPod]
	return marked && uid == string(s.Pod.UID)
}

// AwaitsRestart reports whether the Pod is marked for a restart or is older than its StatefulSet's template.
func (s Server) AwaitsRestart() bool {
	if !s.restartsOnDelete() {
		return false
	}

	set := s.StatefulSet
	isOutdated := set.Status.ObservedGeneration == set.Generation &&
		s.Pod.Labels[appsv1.ControllerRevisionHashLabelKey] != set.Status.UpdateRevision
	return s.MarkedForRestart() || isOutdated
}

// PodRefused reports whether the API server refuses to create the Pod or its PVC.
func (s Server) PodRefused() bool { return s.Pod == nil && s.Cause != "" }

// AwaitsSetup reports whether the kubelet fails to set up the Pod's volumes or sandbox. It reports that only in events.
func (s Server) AwaitsSetup() bool {
	return s.Pod != nil && s.Pod.Spec.NodeName != "" && s.Cause != "" && pods.NotReadyReason(s.Pod) == ""
}

// PVCUnbound reports whether the PVC has never had a volume, and is not waiting for a restore tool to fill one.
func (s Server) PVCUnbound() bool {
	isPending := s.PVC != nil && s.PVC.Status.Phase == corev1.ClaimPending && s.PVC.Spec.VolumeName == ""
	return isPending && !s.HasRun() && !s.History().HasData()
}

// WhyNotServing returns why the Pod is not ready, or "". Unlike WhyNotReady, it accepts an outdated template.
func (s Server) WhyNotServing() string {
	switch pod := s.Pod; {
	case pod == nil && s.ScaledToZero():
		return fmt.Sprintf("StatefulSet %s is scaled to zero", s.Name)
	case s.PodRefused():
		return fmt.Sprintf("Pod %s-0 cannot be created: %s", s.Name, s.Cause)
	case pod == nil:
		return fmt.Sprintf("Pod %s-0 does not exist yet", s.Name)
	case pod.DeletionTimestamp != nil:
		return fmt.Sprintf("Pod %s is shutting down", pod.Name)
	case s.MissingSecret != "":
		return fmt.Sprintf("Pod %s is not Ready: Secret %s does not exist", pod.Name, s.MissingSecret)
	case s.LacksStorageClass():
		return fmt.Sprintf("PVC %s is unbound, because Kubernetes has no default StorageClass", s.PVC.Name)
	case !s.ready():
		return msgfmt.Because(fmt.Sprintf("Pod %s is not Ready", pod.Name), cmp.Or(s.Cause, pods.NotReadyReason(pod)))
	}
	return ""
}

// Orphaned reports whether the Pod runs without a StatefulSet and would be outdated under a new one at revision.
func (s Server) Orphaned(revision string) bool {
	if s.StatefulSet != nil || s.Pod == nil {
		return false
	}
	return pods.IsActive(s.Pod) && s.Pod.Annotations[v1beta1.AnnotationConfigRevision] != revision
}

// PVCTerminating reports whether the PVC is being deleted. It disappears as soon as no Pod uses it.
func (s Server) PVCTerminating() bool { return s.PVC != nil && s.PVC.DeletionTimestamp != nil }

// Ephemeral reports whether deleting the Pod deletes the server's files: it has no PVC, or the PVC is terminating.
func (s Server) Ephemeral() bool {
	switch {
	case s.PVCTerminating():
		return true
	case s.StatefulSet == nil:
		return s.PVC == nil
	}
	return len(s.StatefulSet.Spec.VolumeClaimTemplates) == 0
}

// Stopped reports whether the server has no running nats container.
func (s Server) Stopped() bool {
	status := s.container()
	return s.Pod == nil || status == nil || status.State.Running == nil
}

// ScaledToZero reports whether another client has stopped the server through its StatefulSet.
func (s Server) ScaledToZero() bool {
	return s.StatefulSet != nil && ptr.Deref(s.StatefulSet.Spec.Replicas, 1) == 0
}

// Stuck reports whether the server is stopped and cannot start without a change: the kubelet or scheduler reports a
// persistent failure, the StatefulSet is scaled to zero, or a mounted ConfigMap or Secret is missing.
func (s Server) Stuck() bool {
	shuttingDown := s.Pod != nil && s.Pod.DeletionTimestamp != nil
	if !s.Stopped() || shuttingDown {
		return false
	}
	if s.ScaledToZero() {
		return true
	}
	if s.Pod != nil && (s.ConfigMap == nil || s.MissingSecret != "" || pods.Unschedulable(s.Pod)) {
		return true
	}
	return s.cannotStart()
}

// cannotStart reports whether the nats container is waiting because of a persistent failure, or its Pod is
// refused.
func (s Server) cannotStart() bool {
	status := s.container()
	return s.PodRefused() || s.StoreCheckStuck() || (status != nil && pods.CannotStart(*status))
}

// ContainerStart returns the start time of the nats container if it is ready, and zero otherwise. A ready container has
// finished recovering its JetStream data.
func (s Server) ContainerStart() time.Time {
	status := s.container()
	if status == nil || !status.Ready || status.State.Running == nil {
		return time.Time{}
	}
	return status.State.Running.StartedAt.Time
}

// HasRun reports whether nats-server has ever started in the current Pod, whose volumes may therefore contain data.
func (s Server) HasRun() bool {
	status := s.container()
	if status == nil {
		return false
	}
	hasExited := status.State.Terminated != nil || status.LastTerminationState.Terminated != nil
	return status.RestartCount > 0 || status.State.Running != nil || hasExited
}

// container returns the status of the nats container, or nil.
func (s Server) container() *corev1.ContainerStatus { return pods.Container(s.Pod, Container) }

// Names returns the name of each server.
func (s Servers) Names() []string {
	return lists.Map(s, func(server Server) string { return server.Name })
}
