// Package observe reads what the API server says of a NatsCluster's servers. Every concern of the cluster
// controller decides on these facts, so there is one reading of them and one meaning of "Ready at its template".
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
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/pods"
)

// Container is the name of the container that runs nats-server.
const Container = "nats"

// A Server is the objects of one server; nil is an object that does not exist.
type Server struct {
	Name        string
	Ordinal     int
	StatefulSet *appsv1.StatefulSet
	ConfigMap   *corev1.ConfigMap
	Pod         *corev1.Pod
	Claim       *corev1.PersistentVolumeClaim
	// Lacks is a Secret that the Pod mounts and that does not exist; empty where there is none, and while it runs.
	Lacks string
	// alone says that what runs beside nats-server does not count.
	alone bool
}

// Itself is the server without what runs beside it in its Pod: that is Ready then if nats-server is. Of a node that is gone the kubelet's
// last word stands, so only a server that answers may be taken so.
func (s Server) Itself() Server {
	s.alone = true
	return s
}

// ready says that the server's Pod, which exists, is Ready.
func (s Server) ready() bool {
	status := s.container()
	return pods.Ready(s.Pod) || s.alone && status != nil && status.Ready
}

// Servers are a NatsCluster's servers by ordinal, lowest first: every server of which at least one object
// exists.
type Servers []Server

// Get is the server of that name; one without objects if it has none.
func (s Servers) Get(name string) Server {
	for _, server := range s {
		if server.Name == name {
			return server
		}
	}
	return Server{Name: name}
}

// Running are the servers that may have a process: those with a StatefulSet, or with a Pod that has lost it.
func (s Servers) Running() Servers {
	return slices.DeleteFunc(slices.Clone(s), func(server Server) bool { return server.StatefulSet == nil && server.Pod == nil })
}

// Existing are the servers that have a StatefulSet.
func (s Servers) Existing() Servers {
	return slices.DeleteFunc(slices.Clone(s), func(server Server) bool { return server.StatefulSet == nil })
}

// Read lists the servers' objects with four requests, or none at all where reader is a cache. A StatefulSet or
// ConfigMap that the NatsCluster does not control is left out: it is not one of its servers.
func Read(ctx context.Context, reader client.Reader, cluster *v1beta1.NatsCluster) fact.Fact[Servers] {
	var (
		sets       appsv1.StatefulSetList
		configs    corev1.ConfigMapList
		pods       corev1.PodList
		claims     corev1.PersistentVolumeClaimList
		inCluster  = client.MatchingLabels{v1beta1.LabelCluster: cluster.Name}
		byOrdinal  = map[int]*Server{}
		namespaced = client.InNamespace(cluster.Namespace)
	)
	for _, list := range []client.ObjectList{&sets, &configs, &pods, &claims} {
		if err := reader.List(ctx, list, namespaced, inCluster); err != nil {
			return fact.Unknown[Servers](fmt.Sprintf("the API server did not list the servers' objects: %v", err))
		}
	}
	at := func(name, prefix, suffix string) *Server {
		ordinal, ok := ordinalOf(name, prefix+cluster.Name+"-", suffix)
		if !ok {
			return &Server{} // not a server's object: filled in and forgotten
		}
		if byOrdinal[ordinal] == nil {
			byOrdinal[ordinal] = &Server{Name: fmt.Sprintf("%s-%d", cluster.Name, ordinal), Ordinal: ordinal}
		}
		return byOrdinal[ordinal]
	}
	for i := range sets.Items {
		if set := &sets.Items[i]; metav1.IsControlledBy(set, cluster) {
			at(set.Name, "", "").StatefulSet = set
		}
	}
	for i := range configs.Items {
		if config := &configs.Items[i]; metav1.IsControlledBy(config, cluster) {
			at(config.Name, "", "-config").ConfigMap = config
		}
	}
	for i := range pods.Items {
		at(pods.Items[i].Name, "", "-0").Pod = &pods.Items[i]
	}
	for i := range claims.Items {
		at(claims.Items[i].Name, "data-", "-0").Claim = &claims.Items[i]
	}
	servers := make(Servers, 0, len(byOrdinal))
	for _, server := range byOrdinal {
		servers = append(servers, *server)
	}
	slices.SortFunc(servers, func(a, b Server) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
	return fact.Known(servers)
}

// FindLacking looks whether the Secrets exist that the Pods mount which do not run: no kubelet gives that as a reason. live is the API
// server, since Secrets are not cached.
func (s Servers) FindLacking(ctx context.Context, live client.Reader) {
	for i, server := range s {
		if server.Pod == nil || !server.Stopped() {
			continue
		}
		for _, volume := range server.Pod.Spec.Volumes {
			if volume.Secret == nil || ptr.Deref(volume.Secret.Optional, false) {
				continue
			}
			err := live.Get(ctx, client.ObjectKey{Namespace: server.Pod.Namespace, Name: volume.Secret.SecretName}, &corev1.Secret{})
			if apierrors.IsNotFound(err) {
				s[i].Lacks = volume.Secret.SecretName
			}
		}
	}
}

// ReadNamed is Read, completed by the StatefulSets and Pods of those servers that no list shows, since they have lost their
// labels: with two more requests for each server that seems to have neither.
func ReadNamed(ctx context.Context, reader client.Reader, cluster *v1beta1.NatsCluster, names []string) fact.Fact[Servers] {
	listed := Read(ctx, reader, cluster)
	servers, known := listed.Get()
	if !known {
		return listed
	}
	for _, name := range names {
		server := servers.Get(name)
		if server.StatefulSet != nil || server.Pod != nil {
			continue
		}
		if err := server.readNamed(ctx, reader, cluster); err != nil {
			return fact.Unknown[Servers](fmt.Sprintf("the API server did not give the objects of %s: %v", name, err))
		}
		if server.StatefulSet != nil || server.Pod != nil {
			servers = append(slices.DeleteFunc(servers, func(s Server) bool { return s.Name == name }), server)
		}
	}
	slices.SortFunc(servers, func(a, b Server) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
	return fact.Known(servers)
}

// FindClaims completes servers by the claims, for those that are still to be made, which no list shows, since they have lost their labels, with a
// request for each: a StatefulSet takes up whatever has the name. One without any mark of ours may have been made by hand, and holds nobody.
func FindClaims(ctx context.Context, reader client.Reader, cluster *v1beta1.NatsCluster, servers Servers, names []string) fact.Fact[Servers] {
	found := slices.Clone(servers)
	for _, name := range names {
		server := servers.Get(name)
		if server.StatefulSet != nil || server.Claim != nil {
			continue
		}
		claim := &corev1.PersistentVolumeClaim{}
		switch err := reader.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: "data-" + name + "-0"}, claim); {
		case apierrors.IsNotFound(err):
			continue
		case err != nil:
			return fact.Unknown[Servers](fmt.Sprintf("the API server did not give the claim of %s: %v", name, err))
		}
		if claim.Annotations[v1beta1.AnnotationStandalone] == "" && claim.Annotations[v1beta1.AnnotationSystemAccount] == "" {
			continue
		}
		server.Claim = claim
		server.Ordinal, _ = ordinalOf(name, cluster.Name+"-", "")
		found = append(slices.DeleteFunc(found, func(s Server) bool { return s.Name == name }), server)
	}
	slices.SortFunc(found, func(a, b Server) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
	return fact.Known(found)
}

// readNamed reads the server's StatefulSet and Pod by their names.
func (s *Server) readNamed(ctx context.Context, reader client.Reader, cluster *v1beta1.NatsCluster) error {
	s.Ordinal, _ = ordinalOf(s.Name, cluster.Name+"-", "")
	set, pod := &appsv1.StatefulSet{}, &corev1.Pod{}
	switch err := reader.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: s.Name}, set); {
	case client.IgnoreNotFound(err) != nil:
		return err
	case err == nil && metav1.IsControlledBy(set, cluster):
		s.StatefulSet = set
	}
	switch err := reader.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: s.Name + "-0"}, pod); {
	case client.IgnoreNotFound(err) != nil:
		return err
	case err == nil:
		s.Pod = pod
	}
	return nil
}

// ordinalOf reads the number between prefix and suffix, as the renderer writes it.
func ordinalOf(name, prefix, suffix string) (int, bool) {
	digits, hasPrefix := strings.CutPrefix(name, prefix)
	digits, hasSuffix := strings.CutSuffix(digits, suffix)
	ordinal, err := strconv.Atoi(digits)
	return ordinal, hasPrefix && hasSuffix && err == nil && ordinal >= 0 && strconv.Itoa(ordinal) == digits
}

// TemplateRevision is the revision that the server's Pod template was written for, empty without one. A reload brings a
// newer one to the process and leaves this as it is.
func (s Server) TemplateRevision() string {
	if s.StatefulSet == nil {
		return ""
	}
	return s.StatefulSet.Spec.Template.Annotations[v1beta1.AnnotationConfigRevision]
}

// ImageTag is the tag of the image that the server's StatefulSet runs, which is nats-server's version; empty without one.
func (s Server) ImageTag() string {
	if s.StatefulSet == nil {
		return ""
	}
	return ImageTag(s.StatefulSet)
}

// ImageTag is the tag of the image that a StatefulSet of a server runs; empty where a digest alone names it.
func ImageTag(set *appsv1.StatefulSet) string {
	for _, container := range set.Spec.Template.Spec.Containers {
		if container.Name == Container {
			image, _, _ := strings.Cut(container.Image, "@")
			_, tag, _ := strings.Cut(image[strings.LastIndex(image, "/")+1:], ":")
			return tag
		}
	}
	return ""
}

// Minor is the minor version that a version is of, such as "2.16"; what cannot be read is its own.
func Minor(of string) string {
	parsed, err := version.ParseSemantic(of)
	if err != nil {
		return of
	}
	return fmt.Sprintf("%d.%d", parsed.Major(), parsed.Minor())
}

// NotReady says why the server's Pod is not Ready at the StatefulSet's present template; empty when it is. The
// text names states, not times or counts, so that it stays the same for as long as the state does.
func (s Server) NotReady() string {
	set, pod := s.StatefulSet, s.Pod
	switch {
	case set == nil && pod == nil:
		return s.Name + " does not exist yet"
	case set == nil:
		return s.NotServing()
	case set.Status.ObservedGeneration < set.Generation:
		return "the StatefulSet controller has not taken up the template of " + s.Name
	case pod != nil && pod.DeletionTimestamp == nil && !metav1.IsControlledBy(pod, set):
		return fmt.Sprintf("Pod %s is not of the StatefulSet that is there now", pod.Name)
	case pod != nil && pod.DeletionTimestamp == nil && pod.Labels[appsv1.ControllerRevisionHashLabelKey] != set.Status.UpdateRevision:
		return fmt.Sprintf("Pod %s has the template before the last", pod.Name) + heldBack(set)
	}
	return s.NotServing()
}

// heldBack says that somebody keeps the StatefulSet from restarting its Pod, and how that ends; empty when nobody does.
func heldBack(set *appsv1.StatefulSet) string {
	rolling := set.Spec.UpdateStrategy.RollingUpdate
	if rolling == nil || ptr.Deref(rolling.Partition, 0) == 0 {
		return ""
	}
	return fmt.Sprintf(`, and a partition keeps it: kubectl patch statefulset %s -n %s --type merge -p '{"spec":{"updateStrategy":{"rollingUpdate":{"partition":0}}}}'`, set.Name, set.Namespace)
}

// NotServing says why the server's Pod is not Ready, at whatever template; empty when it is.
func (s Server) NotServing() string {
	switch pod := s.Pod; {
	case pod == nil:
		return fmt.Sprintf("Pod %s-0 does not exist yet", s.Name)
	case pod.DeletionTimestamp != nil:
		return fmt.Sprintf("Pod %s is shutting down", pod.Name)
	case s.Lacks != "":
		return fmt.Sprintf("Pod %s is not Ready: Secret %s does not exist", pod.Name, s.Lacks)
	case !s.ready():
		return msgfmt.Because(fmt.Sprintf("Pod %s is not Ready", pod.Name), pods.Trouble(pod))
	}
	return ""
}

// Orphaned says that the server's Pod runs without its StatefulSet, and was made of another template than one of that revision: a new
// StatefulSet would adopt the Pod and restart it.
func (s Server) Orphaned(revision string) bool {
	if s.StatefulSet != nil || s.Pod == nil || s.Pod.DeletionTimestamp != nil || s.Pod.Status.Phase == corev1.PodFailed || s.Pod.Status.Phase == corev1.PodSucceeded {
		return false
	}
	marked := slices.ContainsFunc(marks, func(mark string) bool { _, has := s.Pod.Annotations[mark]; return has })
	return marked || s.Pod.Annotations[v1beta1.AnnotationConfigRevision] != revision
}

// marks are annotations that a template is given to restart its Pod, here and by kubectl rollout restart, and that are not rendered.
var marks = []string{v1beta1.AnnotationFence, "kubectl.kubernetes.io/restartedAt"}

// ClaimGoes says that the server's claim is being deleted: it is gone as soon as no Pod uses it.
func (s Server) ClaimGoes() bool { return s.Claim != nil && s.Claim.DeletionTimestamp != nil }

// Stopped says that no nats-server runs in the server's Pod, if there is one: a new template takes nothing away.
func (s Server) Stopped() bool {
	status := s.container()
	return s.Pod == nil || status == nil || status.State.Running == nil
}

// Stuck says that the server does not run and cannot come up with what it has: the kubelet or the scheduler has said so, the
// StatefulSet has been scaled to nothing, or the Pod waits for a ConfigMap or a Secret that is gone, which no kubelet gives a reason for.
func (s Server) Stuck() bool {
	if !s.Stopped() || s.Pod != nil && s.Pod.DeletionTimestamp != nil {
		return false
	}
	if set := s.StatefulSet; set != nil && set.Spec.Replicas != nil && *set.Spec.Replicas == 0 {
		return true
	}
	if s.Pod != nil && (s.ConfigMap == nil || s.Lacks != "" || pods.Unschedulable(s.Pod)) {
		return true
	}
	return s.givenUp()
}

// givenUp says that the kubelet does not start the server until something is changed.
func (s Server) givenUp() bool {
	status := s.container()
	return status != nil && pods.GivenUp(*status)
}

// Began is when the container began in which nats-server was found ready, and so to have read its disk; zero where none was.
func (s Server) Began() time.Time {
	status := s.container()
	if status == nil || !status.Ready || status.State.Running == nil {
		return time.Time{}
	}
	return status.State.Running.StartedAt.Time
}

// HasRun says that nats-server has been started in the Pod that is there: what it keeps in that Pod may be of use.
func (s Server) HasRun() bool {
	status := s.container()
	return status != nil && (status.RestartCount > 0 || status.State.Running != nil || status.State.Terminated != nil || status.LastTerminationState.Terminated != nil)
}

// container is the state of the container that runs nats-server; nil while the Pod has none.
func (s Server) container() *corev1.ContainerStatus { return pods.Container(s.Pod, Container) }
