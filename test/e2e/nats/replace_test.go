//go:build linux && e2e

package nats_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/support/plainkubectl"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestReplacementNeedsConsentToLoseData replaces the server of a single-replica stream while its Node is cordoned. The
// request blocks, and uncordoning completes it with every message. The next server of that stream then loses its Node
// for good, and is replaced only after the acknowledgement.
func TestReplacementNeedsConsentToLoseData(t *testing.T) {
	tier.FullOnly(t)
	f := faults.Start(t, framework.NATS())
	r := replacement{newTrust(f)}
	f.Create("replace.yaml")
	r.PushAccount(3)
	r.fill("ONE", 1)
	r.fill("THREE", 3)

	server, node, volume := r.holder()
	r.kubectl("cordon", node)
	t.Cleanup(func() { _, _ = f.Kubectl(context.WithoutCancel(f.Context()), "uncordon", node) })
	r.kubectl("delete", "pod", server+"-0")
	r.requestUntilBlocked(server, volume)

	r.kubectl("uncordon", node)
	r.untilReplaced(server, volume)
	r.expectMessages("ONE", messages)

	server, node, volume = r.holder()
	f.Must(f.Cluster.KillNode(f.Context(), node))
	t.Cleanup(func() { f.Must(f.Cluster.StartNode(context.WithoutCancel(f.Context()), node)) })
	r.kubectl("delete", "node", node)
	r.retainVolume(server)

	r.kubectl("annotate", "natscluster", "demo", r.requestUntilBlocked(server, volume))
	r.untilReplaced(server, volume)
	r.expectMessages("ONE", 0)
	r.expectMessages("THREE", messages)
}

const messages = 101

type replacement struct{ *trustFixture }

func (r replacement) kubectl(args ...string) {
	r.Helper()
	_, err := r.Kubectl(r.Context(), append(args, "--namespace", r.Namespace)...)
	r.Must(err)
}

func (r replacement) jetStream() jetstream.JetStream {
	r.Helper()
	js, err := jetstream.New(r.connectAs(r.account.User("app")), jetstream.WithDefaultTimeout(20*time.Second))
	r.Must(err)
	return js
}

func (r replacement) fill(name string, replicas int) {
	r.Helper()
	js := r.jetStream()
	defer js.Conn().Close()
	_, err := realnats.CreateStream(r.Context(), js, jetstream.StreamConfig{Name: name, Replicas: replicas})
	r.Must(err)
	for i := range messages {
		_, err := js.Publish(r.Context(), name, fmt.Append(nil, i))
		r.Must(err)
	}
}

func (r replacement) expectMessages(name string, want uint64) {
	r.Helper()
	js := r.jetStream()
	defer js.Conn().Close()

	stream, err := js.Stream(r.Context(), name)
	r.Must(err)
	if got := stream.CachedInfo().State.Msgs; got != want {
		r.Fatalf("stream %s has %d messages, want %d", name, got, want)
	}

	for i := range want {
		message, err := stream.GetMsg(r.Context(), i+1)
		r.Must(err)
		if string(message.Data) != fmt.Sprint(i) {
			r.Fatalf("message %d of stream %s is %q", i, name, message.Data)
		}
	}
}

// holder returns the server that the status lists with the single-replica stream, its Node and the UID of its PVC.
func (r replacement) holder() (server, node string, volume types.UID) {
	r.Helper()
	_, err := r.UntilCluster(r.Context(), 2*time.Minute, r.Namespace, "demo", "aware of the stream",
		func(cluster *v1beta1.NatsCluster) (bool, string) {
			for _, status := range cluster.Status.Servers {
				if slices.Contains(status.UnreplicatedStreams, "orders/ONE") {
					server = status.Name
				}
			}
			return server != "", framework.Summary(cluster)
		})
	r.Must(err)

	pods, err := r.Pods(r.Context(), r.Namespace, "demo")
	r.Must(err)
	return server, pods[server+"-0"].Spec.NodeName, r.volume(server)
}

func (r replacement) volume(server string) types.UID {
	r.Helper()
	var pvc corev1.PersistentVolumeClaim
	r.Must(r.Client.Get(r.Context(), client.ObjectKey{Namespace: r.Namespace, Name: "data-" + server + "-0"}, &pvc))
	if pvc.DeletionTimestamp != nil {
		r.Fatalf("PVC %s is being deleted", pvc.Name)
	}
	return pvc.UID
}

// retainVolume does what the plugin would, because the operator may lack the permission.
func (r replacement) retainVolume(server string) {
	r.Helper()
	var pvc corev1.PersistentVolumeClaim
	r.Must(r.Client.Get(r.Context(), client.ObjectKey{Namespace: r.Namespace, Name: "data-" + server + "-0"}, &pvc))
	r.kubectl("patch", "pv", pvc.Spec.VolumeName, "-p", `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`)
}

// requestUntilBlocked requests the server's replacement, checks that it stays blocked for several polls, and returns
// the acknowledgement that the status offers.
func (r replacement) requestUntilBlocked(server string, volume types.UID) string {
	r.Helper()
	r.kubectl("annotate", "natscluster", "demo", v1beta1.AnnotationReplaceServer+"="+server)

	var progress *metav1.Condition
	blocked, err := r.UntilCluster(r.Context(), 5*time.Minute, r.Namespace, "demo", "blocked for 30 seconds",
		func(cluster *v1beta1.NatsCluster) (bool, string) {
			progress = meta.FindStatusCondition(cluster.Status.Conditions, v1beta1.ConditionProgressing)
			return progress.Reason == v1beta1.ReasonReplacementBlocked &&
				time.Since(progress.LastTransitionTime.Time) > 30*time.Second, framework.Summary(cluster)
		})
	r.Must(err)
	r.Log(progress.Message)

	if !strings.Contains(progress.Message, "orders/ONE") || r.volume(server) != volume {
		r.Fatal("the stream is not named, or the PVC was replaced")
	}

	arguments := lists.FlatMap(wait.Remedies(blocked.Status.Waits), plainkubectl.Command)
	return lists.FirstOrZero(arguments, func(argument string) bool {
		return strings.HasPrefix(argument, v1beta1.AnnotationAcceptServerLoss+"=")
	})
}

func (r replacement) untilReplaced(server string, volume types.UID) {
	r.Helper()
	_, err := r.UntilCluster(r.Context(), 15*time.Minute, r.Namespace, "demo", "done with the replacement",
		func(cluster *v1beta1.NatsCluster) (bool, string) {
			done, state := framework.UpToDate(cluster)
			return done && len(cluster.Status.Removals) == 0 && len(cluster.Status.Servers) == int(cluster.Spec.Replicas), state
		})
	r.Must(err)

	if r.volume(server) == volume {
		r.Fatalf("%s kept its PVC", server)
	}
}
