package workload

import (
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nkeys"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

func TestStoreCheckRestartsNoServer(t *testing.T) {
	running := func(version, image string) func(*observe.Server) {
		return func(s *observe.Server) {
			setVersion(version, s.StatefulSet)
			if image != "" {
				render.AddStoreCheck(&s.StatefulSet.Spec.Template.Spec, image)
			}
			s.Pod = &corev1.Pod{Spec: s.StatefulSet.Spec.Template.Spec}
		}
	}

	unpullable := func(s *observe.Server) {
		s.Pod.Status.InitContainerStatuses = []corev1.ContainerStatus{{
			Name:  storecheck.Command,
			State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImagePull"}},
		}}
	}

	retagged := func(s *observe.Server) {
		s.StatefulSet.Annotations = map[string]string{
			apply.AnnotationRequested: `{"containers":{"nats":{"image":"nats:2.15.3"}}}`,
		}
	}
	denied := func(s *observe.Server) {
		s.Pod = nil
		s.Cause = "the image is not allowed"
	}
	refuses := func(s *observe.Server) {
		s.Pod.Status.InitContainerStatuses[0].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{
			ExitCode: 1, Message: (&storecheck.RefusalError{}).Error(),
		}
	}
	findsRetiredDisk := func(s *observe.Server) {
		s.Pod.Status.InitContainerStatuses[0].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{
			ExitCode: 1, Message: storecheck.RetiredRecord,
		}
	}
	ran := withPVC(map[string]string{v1beta1.AnnotationHistory: `{"version":"2.15.3"}`}, pvcLive)

	for name, tc := range map[string]struct {
		server   observe.Server
		replicas int
		want     string
	}{
		"new server":         {server: server(0, bare), replicas: 3, want: "new"},
		"standalone":         {server: server(0, bare), replicas: 1, want: "new"},
		"without a check":    {server: server(0, running("2.15.3", "")), replicas: 3, want: ""},
		"with an older one":  {server: server(0, running("2.15.3", "old")), replicas: 3, want: "old"},
		"only a Pod is left": {server: server(0, running("2.15.3", "old"), bare), replicas: 3, want: "old"},
		"another version":    {server: server(0, running("2.15.2", "old")), replicas: 3, want: "new"},
		"admission's tag":    {server: server(0, running("hardened", "old"), retagged), replicas: 3, want: "old"},
		"image is gone":      {server: server(0, running("2.15.3", "old"), unpullable), replicas: 3, want: "new"},
		"image is denied":    {server: server(0, running("2.15.3", "old"), denied), replicas: 3, want: "new"},
		"denied, no check":   {server: server(0, running("2.15.3", ""), denied), replicas: 3, want: ""},
		"reverted":           {server: server(0, running("2.15.4", "new"), ran, unpullable), replicas: 3, want: ""},
		"reverted, denied":   {server: server(0, running("2.15.4", "new"), ran, denied), replicas: 3, want: ""},
		"reverted, old Pod":  {server: server(0, running("2.15.3", ""), ran, unpullable), replicas: 3, want: ""},
		"reverted, refuses": {
			server:   server(0, running("2.15.4", "new"), ran, unpullable, refuses),
			replicas: 3,
			want:     "new",
		},
		"reverted, retired disk": {
			server:   server(0, running("2.15.4", "new"), ran, unpullable, findsRetiredDisk),
			replicas: 3,
			want:     "new",
		},
		"reverted, healthy": {server: server(0, running("2.15.4", "new"), ran), replicas: 3, want: "new"},
		"has never run":     {server: server(0, running("2.15.4", "new"), unpullable), replicas: 3, want: "new"},
	} {
		out := rendered(tc.replicas)
		for _, wanted := range out.Servers {
			setVersion("2.15.3", wanted.StatefulSet)
		}

		addStoreChecks(out, observe.Servers{tc.server}, "new")
		if got := render.StoreCheckImage(out.Servers[0].StatefulSet.Spec.Template.Spec); got != tc.want {
			t.Errorf("%s: got image %q, want %q", name, got, tc.want)
		}
	}
}

func TestStoreCheckGetsThePIDFileUnlessTheServerLogsElsewhere(t *testing.T) {
	isPIDFile := func(mount corev1.VolumeMount) bool { return mount.Name == "pid" }
	for _, logsElsewhere := range []bool{false, true} {
		out := rendered(1)
		setVersion("2.15.3", out.Servers[0].StatefulSet)
		out.Servers[0].LogsElsewhere = logsElsewhere

		addStoreChecks(out, observe.Servers{server(0, bare)}, "new")

		mounts := out.Servers[0].StatefulSet.Spec.Template.Spec.InitContainers[0].VolumeMounts
		if got := slices.ContainsFunc(mounts, isPIDFile); got == logsElsewhere {
			t.Errorf("logs elsewhere = %t: mounts the PID file = %t, want %t", logsElsewhere, got, !logsElsewhere)
		}
	}
}

func TestStoreCheckStaysUntilThePVCIsReplaced(t *testing.T) {
	out := rendered(2)
	old := server(1)
	setVersion("2.15.3", old.StatefulSet)
	render.AddStoreCheck(&old.StatefulSet.Spec.Template.Spec, "old")
	for _, wanted := range out.Servers {
		setVersion("2.15.3", wanted.StatefulSet)
		wanted.StatefulSet.Spec.VolumeClaimTemplates = nil
	}

	addStoreChecks(out, observe.Servers{old}, "new")
	for i, want := range []string{"", "old"} {
		if got := render.StoreCheckImage(out.Servers[i].StatefulSet.Spec.Template.Spec); got != want {
			t.Errorf("server %d: got image %q, want %q", i, got, want)
		}
	}
}

func TestAdviceForAStandaloneVolumeInARunningCluster(t *testing.T) {
	standalone := withPVC(map[string]string{v1beta1.AnnotationStandalone: "true"}, pvcLive)
	for want, servers := range map[string]observe.Servers{
		"restore the previous spec.replicas":            {server(0), server(1), server(2, standalone)},
		"recreate the NatsCluster with spec.replicas 1": {server(0, standalone), server(1), server(2)},
	} {
		blocker := checkClusterMode(Input{Rendered: rendered(3)}, servers)
		if !blocker.Blocks() {
			t.Errorf("blocker.Blocks() = false, want true; blocker = %+v", blocker)
		}
		if !strings.Contains(wait.Describe(blocker), want) {
			t.Errorf("wait.Describe(blocker) = %q, want it to contain %q", wait.Describe(blocker), want)
		}
		if strings.Contains(wait.Describe(blocker), "Set spec.replicas to 1") {
			t.Errorf(`wait.Describe(blocker) = %q, want it not to contain "Set spec.replicas to 1"`, wait.Describe(blocker))
		}
	}
}

func TestAdviceForForgottenSeedsStartsWithTheDeletion(t *testing.T) {
	pair, _ := nkeys.CreateAccount()
	account, _ := pair.PublicKey()
	refusing := server(0)
	refusing.Pod = &corev1.Pod{Status: corev1.PodStatus{InitContainerStatuses: []corev1.ContainerStatus{{
		Name: storecheck.Command, State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{
			ExitCode: 1, Message: (&storecheck.RefusalError{SystemAccount: account}).Error(),
		}},
	}}}}

	blocker := checkRefusedStores(Input{NeverReady: true}, observe.Servers{refusing})
	if !blocker.Blocks() || !strings.Contains(wait.Describe(blocker), "first delete the NatsOperator") {
		t.Errorf("got %+v", blocker)
	}
}
