//go:build linux && e2e

package nats_test

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestKubectlRestartAndDrainLoseNoMessages corrects a mistyped StorageClass, then runs kubectl rollout restart and
// kubectl drain under load. A replicated memory stream keeps its messages only if the servers stop one at a time.
func TestKubectlRestartAndDrainLoseNoMessages(t *testing.T) {
	tier.FullOnly(t)
	f := faults.Start(t, framework.NATS())
	ctx := f.Context()
	const request = "requests: {storage: 20Gi}"
	f.ApplyManifest("cluster.yaml", request, request+"\n        storageClassName: fsat")

	untilOutput(f, "get natscluster demo -o wide", `"fsat" not found`)
	load := f.StartLoad(f.Create("cluster.yaml"))
	const messages = 200
	js := connectJetStream(f)
	_, err := realnats.CreateStream(ctx, js,
		jetstream.StreamConfig{Name: "MEMORY", Storage: jetstream.MemoryStorage, Replicas: 3})
	f.Must(err)
	for range messages {
		_, err := js.Publish(ctx, "MEMORY", nil)
		f.Must(err)
	}
	js.Conn().Close()

	processes := f.Running()
	watch := f.WatchRollout(f.Namespace, "demo")
	f.Must(load.Mark(ctx, "rollout-restart"))
	kubectl(f, "rollout restart statefulset -l app.kubernetes.io/instance=demo")
	untilOutput(f, "get natscluster demo", v1beta1.ReasonRollingRestart)

	f.UpToDate(6 * time.Minute)
	f.ExpectOneAtATime(watch())
	f.ExpectRestarted(processes, "demo-0", "demo-1", "demo-2")

	f.Must(load.EndAfterMinimumWrites(ctx))

	f.Must(load.Mark(ctx, "drain"))
	node := kubectl(f, "get pod demo-0-0 -o jsonpath={.spec.nodeName}")
	kubectl(f, "drain "+node+" --delete-emptydir-data --timeout=3m --pod-selector="+v1beta1.LabelServer+"=demo-0")
	untilOutput(f, "get natscluster demo -o jsonpath={.status.servers[0].message}", "not scheduled")
	expectEvictionRefused(f, "demo-1")

	kubectl(f, "uncordon "+node)
	f.UpToDate(3 * time.Minute)
	f.Must(load.EndAfterMinimumWrites(ctx))

	f.ExpectLoadIntact(load)
	stream, err := connectJetStream(f).Stream(ctx, "MEMORY")
	f.Must(err)
	if got := stream.CachedInfo().State.Msgs; got != messages {
		t.Errorf("the memory stream has %d of %d messages", got, messages)
	}
}

// TestFullDiskIsReportedAndBlocksEvictions starts with Pods that a quota refuses, then fills the disk of one server.
func TestFullDiskIsReportedAndBlocksEvictions(t *testing.T) {
	tier.FullOnly(t)
	f := faults.Start(t, framework.NATS())
	kubectl(f, "create quota cpu --hard=limits.cpu=4")
	untilOutput(f, "get quota cpu", "0/4")

	f.ApplyManifest("disruptions/small-disks.yaml")
	untilOutput(f, "get natscluster demo -o wide", "must specify limits.cpu")

	kubectl(f, `patch natscluster demo --type=merge -p {"spec":{"resources":`+
		`{"requests":{"cpu":"10m"},"limits":{"cpu":"1"}}}}`)
	f.UpToDate(3 * time.Minute)

	js := connectJetStream(f)
	_, err := realnats.CreateStream(f.Context(), js, jetstream.StreamConfig{Name: "REPLICATED", Replicas: 3})
	f.Must(err)
	stream, err := realnats.CreateStream(f.Context(), js, jetstream.StreamConfig{Name: "SINGLE"})
	f.Must(err)
	full := stream.CachedInfo().Cluster.Leader
	for i := 0; i < 100 && err == nil; i++ {
		_, err = js.Publish(f.Context(), "SINGLE", make([]byte, 256<<10))
	}
	js.Conn().Close()
	kubectl(f, "annotate natscluster demo poll=now")

	cluster, err := f.UntilCluster(f.Context(), 2*time.Minute, f.Namespace, "demo", "unable to write",
		framework.HasCondition(v1beta1.ConditionSettled, metav1.ConditionFalse, v1beta1.ReasonWriteFailed))
	f.Must(err)
	t.Log(framework.Summary(cluster))
	untilOutput(f, "get events --field-selector=type=Warning", full+" cannot write: .*no space left on device")

	untilOutput(f, "get pdb demo -o jsonpath={.spec.maxUnavailable}/{.status.expectedPods}", "^0/2$")
	for _, server := range cluster.Status.Servers {
		if server.Name != full {
			expectEvictionRefused(f, server.Name)
		}
	}

	f.Must(evict(f, full))
	untilOutput(f, "get events --field-selector=type=Warning", full+" has lost its disk")

	f.UpToDate(3 * time.Minute)
	untilOutput(f, "get pdb demo -o jsonpath={.status.disruptionsAllowed}", "^1$")
}

// kubectl runs a command in the test's namespace and returns its output.
func kubectl(f *framework.Test, command string) string {
	f.Helper()
	out, err := f.Kubectl(f.Context(), append(strings.Fields(command), "--namespace", f.Namespace)...)
	f.Must(err)
	return strings.TrimSpace(out)
}

// untilOutput repeats a kubectl command until its output matches pattern.
func untilOutput(f *framework.Test, command, pattern string) {
	f.Helper()
	f.Must(framework.Until(f.Context(), time.Minute, command+" to show "+pattern, func(context.Context) (bool, string) {
		out := kubectl(f, command)
		return regexp.MustCompile(pattern).MatchString(out), out
	}))
}

func connectJetStream(f *framework.Test) jetstream.JetStream {
	f.Helper()
	connection, err := nats.Connect(kubectl(f, "get pod demo-1-0 -o jsonpath={.status.podIP}"),
		nats.SetCustomDialer(dialer{f.Context(), f.Env}), nats.Timeout(10*time.Second))
	f.Must(err)
	f.Cleanup(connection.Close)
	js, err := jetstream.New(connection, jetstream.WithDefaultTimeout(10*time.Second))
	f.Must(err)
	return js
}

func evict(f *framework.Test, server string) error {
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: server + "-0"}}
	return f.Client.SubResource("eviction").Create(ctx, pod, &policyv1.Eviction{})
}

func expectEvictionRefused(f *framework.Test, server string) {
	f.Helper()
	if err := evict(f, server); !apierrors.IsTooManyRequests(err) {
		f.Fatalf("evicting %s: got %v, want 429", server, err)
	}
}
