// Package report collects a support bundle. It never reads Secrets or ConfigMaps, and redacts everything else.
package report

import (
	"archive/zip"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/backup/v1alpha1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/sanitize"
	"github.com/holdfast-dev/holdfast/internal/cli/status"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/redact"
	"github.com/holdfast-dev/holdfast/internal/rook/jobs"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

const (
	// logLines is how many lines are read from the end of each log.
	logLines = 5000
	// logTimeout bounds the reading of one log, because the Pod's Node may be down.
	logTimeout = 30 * time.Second
)

// A Bundle is a set of files.
type Bundle struct {
	// Problems lists what could not be collected.
	Problems []string

	session *kube.Session
	files   map[string]string
	// collected has the UIDs of the objects whose events are included.
	collected map[types.UID]bool
}

var (
	podKind        = corev1.SchemeGroupVersion.WithKind("Pod")
	deploymentKind = appsv1.SchemeGroupVersion.WithKind("Deployment")
	workloadKinds  = []schema.GroupVersionKind{
		deploymentKind, appsv1.SchemeGroupVersion.WithKind("StatefulSet"), appsv1.SchemeGroupVersion.WithKind("DaemonSet"),
		corev1.SchemeGroupVersion.WithKind("Service"), corev1.SchemeGroupVersion.WithKind("PersistentVolumeClaim"),
		policyv1.SchemeGroupVersion.WithKind("PodDisruptionBudget"),
	}
)

// Collect reads the session's namespace and the operators. serverLogs adds the logs of the clusters' Pods. It fails
// only if the clusters cannot be read.
func Collect(ctx context.Context, s *kube.Session, serverLogs bool) (*Bundle, error) {
	snapshot := s.Snapshot()
	summary, err := status.Read(ctx, snapshot, "")
	if err != nil {
		return nil, err
	}

	b := &Bundle{session: s, files: map[string]string{}, collected: map[types.UID]bool{}}
	b.note(summary.AddResources(ctx, snapshot))
	b.note(summary.AddBackups(ctx, snapshot, true /* allSchedules */))
	var text strings.Builder
	summary.Print(view.New(&text))
	b.files["status.txt"] = text.String()

	server, err := s.Clientset.Discovery().ServerVersion()
	b.note(err)
	b.files["versions.txt"] = fmt.Sprintf("kubectl-holdfast: %s\nKubernetes: %v\n", manager.Version(), server)

	here := client.InNamespace(s.Namespace)
	for _, kind := range append(kube.Kinds(), rookapi.ClusterKind) {
		b.addObjects(ctx, kind, here)
	}

	for _, label := range []string{natscluster.LabelCluster, v1beta2.LabelCluster, rookapi.LabelOSD, jobs.LabelComponent} {
		for _, kind := range workloadKinds {
			b.addObjects(ctx, kind, here, client.HasLabels{label})
		}
		servers := b.addObjects(ctx, podKind, here, client.HasLabels{label})
		if serverLogs {
			b.addLogs(ctx, servers)
		}
	}
	b.addBackupJobs(ctx, serverLogs)

	operators := b.addObjects(ctx, deploymentKind, client.InNamespace(s.OperatorNamespace), kube.OperatorLabels)
	for _, d := range operators {
		if selector, found, _ := unstructured.NestedStringMap(d.Object, "spec", "selector", "matchLabels"); found {
			pods := b.addObjects(ctx, podKind, client.InNamespace(d.GetNamespace()), client.MatchingLabels(selector))
			b.addLogs(ctx, pods)
		}
	}

	b.addEvents(ctx)
	return b, nil
}

// addBackupJobs adds the Jobs of backups and restores, and their Pods.
func (b *Bundle) addBackupJobs(ctx context.Context, serverLogs bool) {
	options := []client.ListOption{client.InNamespace(b.session.Namespace), client.HasLabels{v1alpha1.LabelOperation}}
	agents := b.addObjects(ctx, podKind, options...)
	b.addObjects(ctx, batchv1.SchemeGroupVersion.WithKind("Job"), options...)
	if serverLogs { // they can name objects
		b.addLogs(ctx, agents)
	}
}

// note records an error as a problem of the bundle. It ignores nil, repeats, and kinds that are not installed.
func (b *Bundle) note(err error) {
	if err != nil && !meta.IsNoMatchError(err) && !slices.Contains(b.Problems, err.Error()) {
		b.Problems = append(b.Problems, err.Error())
		b.files["problems.txt"] += err.Error() + "\n"
	}
}

func (b *Bundle) addObjects(
	ctx context.Context, kind schema.GroupVersionKind, options ...client.ListOption,
) []unstructured.Unstructured {
	objects, err := kube.List(ctx, b.session, kind, options...)
	b.note(err)
	for _, object := range objects {
		text, err := yaml.Marshal(sanitize.Object(object.Object))
		b.note(err)
		b.collected[object.GetUID()] = true
		b.files[path.Join(object.GetNamespace(), strings.ToLower(kind.Kind), object.GetName()+".yaml")] = string(text)
	}
	return objects
}

// addLogs adds the log of each container, and that of its previous run.
func (b *Bundle) addLogs(ctx context.Context, objects []unstructured.Unstructured) {
	for _, object := range objects {
		var pod corev1.Pod
		b.note(runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &pod))
		for _, container := range pod.Status.ContainerStatuses {
			b.addLog(ctx, &pod, container.Name+".log", corev1.PodLogOptions{Container: container.Name})
			if container.RestartCount > 0 {
				b.addLog(ctx, &pod, container.Name+".previous.log", corev1.PodLogOptions{Container: container.Name, Previous: true})
			}
		}
	}
}

func (b *Bundle) addLog(ctx context.Context, pod *corev1.Pod, file string, options corev1.PodLogOptions) {
	ctx, cancel := latency.WithTimeout(ctx, logTimeout)
	defer cancel()
	options.TailLines = new(int64(logLines))
	text, err := b.session.Clientset.CoreV1().Pods(pod.Namespace).GetLogs(pod.Name, &options).DoRaw(ctx)
	b.note(err)
	if err == nil {
		b.files[path.Join(pod.Namespace, "logs", pod.Name, file)] = string(text)
	}
}

func (b *Bundle) addEvents(ctx context.Context) {
	var list corev1.EventList
	b.note(b.session.List(ctx, &list, client.InNamespace(b.session.Namespace)))
	var lines []string
	for _, event := range list.Items {
		if about := event.InvolvedObject; b.collected[about.UID] {
			at := cmp.Or(event.LastTimestamp.Time, event.EventTime.Time, event.CreationTimestamp.Time)
			lines = append(lines, fmt.Sprintf("%s %s %s %s/%s %s: %s\n", at.UTC().Format("2006-01-02T15:04:05.000Z"),
				event.Type, about.Kind, about.Namespace, about.Name, event.Reason, event.Message))
		}
	}

	slices.Sort(lines)
	b.files["events.txt"] = strings.Join(lines, "")
}

// WriteZip writes the bundle as a ZIP archive.
func (b *Bundle) WriteZip(out io.Writer) error {
	archive := zip.NewWriter(out)
	for _, name := range slices.Sorted(maps.Keys(b.files)) {
		file, err := archive.CreateHeader(&zip.FileHeader{
			Name:     "holdfast-report/" + name,
			Method:   zip.Deflate,
			Modified: time.Now(),
		})
		if err != nil {
			return err
		}
		if _, err := io.WriteString(file, redact.Text(b.files[name])); err != nil {
			return err
		}
	}
	return archive.Close()
}
