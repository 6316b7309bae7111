package render_test

import (
	"maps"
	"testing"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
)

// launching returns an input of an operator with the image, which may be "" for one that has no launcher.
func launching(image string) render.Input {
	in := quickstart()
	in.OperatorImage = image
	return in
}

// deployedAs returns a node whose Pod was created from the rendered template.
func deployedAs(node render.Node) render.Deployed {
	template := node.StatefulSet.Spec.Template.DeepCopy()
	return render.Deployed{
		Template: maps.Clone(template.Annotations), Pod: &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec},
	}
}

func renderOver(t *testing.T, in render.Input, deployed render.Deployed) render.Node {
	t.Helper()
	in.Deployed = map[string]render.Deployed{first(t, in).Name: deployed}
	return first(t, in)
}

func requestRestart(d *render.Deployed) { d.Template["kubectl.kubernetes.io/restartedAt"] = "now" }

func failPullOnce(d *render.Deployed) {
	failPull(d)
	d.Unchanged = time.Second
}

func failPull(d *render.Deployed) {
	d.Unchanged = time.Hour
	d.Pod.Status.InitContainerStatuses = []corev1.ContainerStatus{{
		Name:  "garage-operator-launcher",
		State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}},
	}}
}

func TestLauncherStartsGarageAndKeepsTheRevision(t *testing.T) {
	g := gomega.NewWithT(t)
	plain := first(t, launching(""))

	node := first(t, launching("operator:1"))

	garage := pod(node).Containers[0]
	g.Expect(garage.Command).To(gomega.HaveExactElements(render.LauncherPath, "launch", "/garage", "server"))
	g.Expect(pod(node).InitContainers).To(gomega.HaveExactElements(gomega.And(
		gomega.HaveField("Image", "operator:1"),
		gomega.HaveField("SecurityContext", garage.SecurityContext),
		gomega.HaveField("Resources", garage.Resources))))
	g.Expect(node.PodSpecHash).To(gomega.Equal(plain.PodSpecHash))
}

func TestLauncherChangesOnlyWithARestartOrAFailure(t *testing.T) {
	const current = "operator:2"
	cannotExecute := func(d *render.Deployed) {
		d.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
			Name: render.ContainerGarage,
			LastTerminationState: corev1.ContainerState{
				Terminated: &corev1.ContainerStateTerminated{Message: "exec " + render.LauncherPath + ": permission denied"},
			},
		}}
	}
	outdate := func(annotations map[string]string) { annotations["garage.rajsingh.info/config-hash"] = "other" }

	for name, tc := range map[string]struct {
		runs   string
		change func(*render.Deployed)
		want   string
	}{
		"from before the launcher": {runs: "", want: ""},
		"operator upgraded":        {runs: "operator:1", want: "operator:1"},
		"Pod evicted": {
			runs: "operator:1", change: func(d *render.Deployed) { d.Pod = nil }, want: "operator:1",
		},
		"edit reverted":      {runs: "", change: func(d *render.Deployed) { outdate(d.Template) }, want: ""},
		"restart requested":  {runs: "", change: requestRestart, want: current},
		"S3 port closed":     {runs: "", change: func(d *render.Deployed) { d.Restarts = true }, want: current},
		"old image is gone":  {runs: "operator:1", change: failPull, want: current},
		"cannot be pulled":   {runs: current, change: failPull, want: ""},
		"first pull failed":  {runs: current, change: failPullOnce, want: current},
		"cannot be executed": {runs: current, change: cannotExecute, want: ""},
		"refused by a policy": {
			runs: current,
			change: func(d *render.Deployed) {
				d.Pod = nil
				d.IsRefused = true
			},
			want: "",
		},
		"limited by a LimitRange": {
			runs: current,
			change: func(d *render.Deployed) {
				limits := corev1.ResourceList{corev1.ResourceEphemeralStorage: resource.MustParse("50Mi")}
				d.Pod.Spec.Containers = []corev1.Container{{Resources: corev1.ResourceRequirements{Limits: limits}}}
			},
			want: "",
		},
		"spec edited": {
			runs: "",
			change: func(d *render.Deployed) {
				outdate(d.Template)
				outdate(d.Pod.Annotations)
			},
			want: current,
		},
	} {
		deployed := deployedAs(first(t, launching(tc.runs)))
		if tc.change != nil {
			tc.change(&deployed)
		}

		node := renderOver(t, launching(current), deployed)

		if got := node.StatefulSet.Spec.Template.Annotations[render.AnnotationLauncher]; got != tc.want {
			t.Errorf("%s: launcher = %q, want %q", name, got, tc.want)
		}
	}
}

func TestFailedLauncherIsTriedAgainOnRequest(t *testing.T) {
	g := gomega.NewWithT(t)
	in := launching("operator:1")
	failing := deployedAs(first(t, in))
	failPull(&failing)
	direct := deployedAs(renderOver(t, in, failing))

	g.Expect(pod(renderOver(t, in, direct)).InitContainers).To(gomega.BeEmpty())

	in.Cluster.Spec.Storage.PodAnnotations = map[string]string{"edited": "true"}
	g.Expect(pod(renderOver(t, in, direct)).InitContainers).To(gomega.BeEmpty())

	requestRestart(&direct)
	g.Expect(pod(renderOver(t, in, direct)).InitContainers).To(gomega.HaveLen(1))
}

func TestRefusedPodGetsItsLauncherBackWithTheCorrectedSpec(t *testing.T) {
	g := gomega.NewWithT(t)
	in := launching("operator:1")
	in.Cluster.Spec.Storage.PriorityClassName = "mistyped"
	refused := deployedAs(first(t, in))
	refused.Pod = nil
	refused.IsRefused = true
	refused.Template = deployedAs(renderOver(t, in, refused)).Template

	g.Expect(pod(renderOver(t, in, refused)).InitContainers).To(gomega.BeEmpty())

	in.Cluster.Spec.Storage.PriorityClassName = "correct"
	g.Expect(pod(renderOver(t, in, refused)).InitContainers).To(gomega.HaveLen(1))
}

func TestOneNodeThatCannotPullTheLauncherDoesNotRestartItsPool(t *testing.T) {
	g := gomega.NewWithT(t)
	in := withStorage(t, `{nodeLocalPools: [{name: local, capacity: 1Gi, selector: {matchLabels: {pool: local}},
  metadata: {hostPath: /m}, data: {hostPath: /d}}]}`)
	in.OperatorImage = "operator:1"
	in.Pools = in.Cluster.Spec.Storage.NodeLocalPools
	rendered := func() *corev1.PodTemplateSpec {
		pool, _ := plan(t, in).Pool("local")
		return &pool.DaemonSet.Spec.Template
	}
	before := rendered()
	member := func() render.Deployed {
		return render.Deployed{Template: before.Annotations, Pool: "local", Pod: &corev1.Pod{ObjectMeta: before.ObjectMeta}}
	}
	running := member()
	running.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	failing := member()
	failPull(&failing)

	in.Deployed = map[string]render.Deployed{"a": running, "b": failing}
	g.Expect(rendered()).To(gomega.Equal(before))

	delete(in.Deployed, "a")
	g.Expect(rendered().Spec.InitContainers).To(gomega.BeEmpty())
}

func TestLauncherDoesNotExceedALimitOfEphemeralStorage(t *testing.T) {
	in := withStorage(t, "{resources: {limits: {ephemeral-storage: 50Mi}}}")
	in.OperatorImage = "operator:1"

	gomega.NewWithT(t).Expect(pod(first(t, in)).InitContainers).To(gomega.BeEmpty())
}
