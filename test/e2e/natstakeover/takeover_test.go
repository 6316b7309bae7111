//go:build linux && e2e

// Package natstakeover_test tests kubectl holdfast takeover nats-helm on a local Kubernetes cluster. The tests need
// root and HOLDFAST_FULL=1.
package natstakeover_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/support/natschart"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

func TestMain(m *testing.M) { framework.Main(m) }

var shard = &framework.Shard{Name: "e2e-nats-helm", Concurrency: 3}

// longestPause is how long a stream with three replicas may go without an acknowledgement.
const longestPause = 5 * time.Second

// A release is an installed chart under load.
type release struct {
	*framework.Test
	variant natschart.Variant
	// name is that of the release, and cluster that of its StatefulSet and Service.
	name, cluster string
	plugin        func(context.Context, ...string) *exec.Cmd
	load          *ledger.Client
	// admitted has the logins that the chart's servers accept.
	admitted map[string]bool
}

// TestNATSHelmTakeover takes over releases under load: clients keep their URL and credentials, and no acknowledged
// message or consumer position is lost. It starts from our own fixture, or from the chart in NATS_CHART_DIR, if set.
func TestNATSHelmTakeover(t *testing.T) {
	tier.FullOnly(t)
	t.Run("open", func(t *testing.T) {
		r := start(t, "nats", "nats")
		variant := natschart.Open(t)
		variant.Flags = append(variant.Flags, "--set=config.jetstream.fileStore.pvc.storageClassName="+r.addDriverClass())
		r.install(variant)
		r.measure("rollback after two servers", r.rollBackAfterTwoServers)
		r.takeOver()
		r.expectAutomaticRecoveryApplies()
		r.expectNothingLost()
	})

	t.Run("passwords", func(t *testing.T) {
		r := start(t, "bus", "bus-nats")
		r.install(natschart.Passwords(t, r.Namespace, r.cluster))
		r.takeOver()
		r.expectNothingLost()
	})

	t.Run("resolver", func(t *testing.T) {
		r := start(t, "nats", "nats")
		r.install(natschart.Resolver(t, r.Namespace))
		r.takeOver("--system-credentials", natschart.SystemCredentials)
		if !testing.Short() {
			r.operate()
		}
		r.expectNothingLost()
	})
}

func start(t *testing.T, name, cluster string) *release {
	t.Helper()
	system := framework.NATS().WithValues("automaticRecovery.enabled=true")
	r := &release{Test: shard.StartConcurrent(t, system), name: name, cluster: cluster}
	r.AllowPods(framework.Baseline) // the chart's Pods run as root

	var err error
	r.plugin, err = r.BuildPlugin(r.Context(), t.TempDir())
	r.Must(err)
	t.Cleanup(func() {
		if t.Failed() {
			logs, _ := r.Kubectl(context.WithoutCancel(r.Context()), "logs", "-n", r.Namespace, "--all-containers",
				"--prefix", "--ignore-errors", "--tail=40", "-l", "app.kubernetes.io/name in (nats,ledger)")
			t.Log(logs)
		}
	})
	return r
}

func (r *release) install(variant natschart.Variant) {
	r.variant = variant
	access := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: r.Namespace, Name: "ledger"}, Data: r.variant.Files}
	for _, secret := range append(r.variant.Secrets, access) {
		r.Must(r.Client.Create(r.Context(), secret))
	}

	chart := cmp.Or(os.Getenv("NATS_CHART_DIR"), "../../support/natschart")
	r.helm(append([]string{"install", r.name, chart, "--wait"}, r.variant.Flags...)...)
	r.kubectl("rollout", "status", "statefulset/"+r.cluster)
	r.awaitService()
	r.Must(r.variant.Push(r.Context(), r.url(), 3, nats.SetCustomDialer(r)))
	r.admitted = r.tryLogins()

	var err error
	url := fmt.Sprintf("nats://%s%s.%s.svc:4222", r.variant.UserInfo, r.cluster, r.Namespace)
	r.load, err = r.StartLedger(r.Context(), r.Namespace, url, "--rate=3")
	r.Must(err)
}

// Dial implements nats.CustomDialer.
func (r *release) Dial(network, address string) (net.Conn, error) {
	return r.Cluster.Dial(r.Context(), network, address)
}

// url has the address of the client Service.
func (r *release) url() string {
	return "nats://" + r.kubectl("get", "service", r.cluster, "-o", "jsonpath={.spec.clusterIP}") + ":4222"
}

// awaitService waits for the proxy to route the new Service. Until then, every login would count as refused.
func (r *release) awaitService() {
	address := strings.TrimPrefix(r.url(), "nats://")
	r.Must(framework.Until(r.Context(), time.Minute, "the Service to connect", func(ctx context.Context) (bool, string) {
		connection, err := r.Cluster.Dial(ctx, "tcp", address)
		if err == nil {
			err = connection.Close()
		}
		return err == nil, fmt.Sprint(err)
	}))
}

func (r *release) tryLogins() map[string]bool {
	url := r.url()
	admitted := map[string]bool{}
	for name, login := range r.variant.Logins {
		connection, err := nats.Connect(url, append(login, nats.SetCustomDialer(r), nats.Timeout(20*time.Second))...)
		admitted[name] = err == nil
		if err == nil {
			connection.Close()
		} else {
			r.Logf("login %s: %v", name, err)
		}
	}
	return admitted
}

func (r *release) kubectl(args ...string) string {
	r.Helper()
	output, err := r.Kubectl(r.Context(), append([]string{"-n", r.Namespace}, args...)...)
	r.Must(err)
	return output
}

func (r *release) helm(args ...string) {
	r.Helper()
	_, err := r.Helm(r.Context(), append(args, "-n", r.Namespace)...)
	r.Must(err)
}

func (r *release) command(ctx context.Context, flags ...string) *exec.Cmd {
	return r.plugin(ctx, append([]string{"takeover", "nats-helm", r.name, "-n", r.Namespace, "--timeout=8m"}, flags...)...)
}

func (r *release) holdfast(flags ...string) []byte {
	r.Helper()
	var stderr bytes.Buffer
	command := r.command(r.Context(), flags...)
	command.Stderr = &stderr
	output, err := command.Output()
	r.Logf("$ kubectl holdfast takeover nats-helm %v\n%s%s", flags, output, &stderr)
	r.Must(err)
	return output
}

// volumes returns the sorted PersistentVolumes of the bound PVCs, with their reclaim policies.
func (r *release) volumes() (found []string) {
	var list corev1.PersistentVolumeList
	r.Must(r.Client.List(r.Context(), &list))
	for _, volume := range list.Items {
		if volume.Status.Phase == corev1.VolumeBound && volume.Spec.ClaimRef.Namespace == r.Namespace {
			found = append(found, volume.Name+" "+string(volume.Spec.PersistentVolumeReclaimPolicy))
		}
	}
	return found
}

// measure runs a change, after which clients must find the same address, and the same logins must work.
func (r *release) measure(name string, change func()) {
	url := r.url()
	r.Must(r.load.Mark(r.Context(), name))
	change()
	r.Must(r.load.EndAfterMinimumWrites(r.Context()))

	if now := r.url(); now != url {
		r.Errorf("%s: the Service has moved from %s to %s", name, url, now)
	}
	if now := r.tryLogins(); !maps.Equal(now, r.admitted) {
		r.Errorf("%s: the admitted logins are %v, want %v", name, now, r.admitted)
	}
}

func (r *release) rollBackAfterTwoServers() {
	volumes := r.volumes()
	var output bytes.Buffer
	command := r.command(r.Context(), "--apply")
	command.Stdout = &output
	command.Stderr = &output
	r.Must(command.Start())

	err := framework.Until(r.Context(), 5*time.Minute, "two servers to move", func(ctx context.Context) (bool, string) {
		var pod corev1.Pod
		err := r.Client.Get(ctx, client.ObjectKey{Namespace: r.Namespace, Name: r.cluster + "-1-0"}, &pod)
		return pod.Status.Phase == corev1.PodRunning, fmt.Sprint(pod.Status.Phase, err)
	})
	_ = command.Process.Kill() // it may have failed by itself
	r.Log(command.Wait(), "\n", &output)
	r.Must(err)

	r.holdfast("--rollback")
	r.kubectl("rollout", "status", "statefulset/"+r.cluster, "--timeout=10s")
	if now := r.volumes(); !slices.Equal(now, volumes) {
		r.Errorf("after the rollback, the volumes are %v, want %v", now, volumes)
	}
}

func (r *release) takeOver(flags ...string) {
	volumes := r.volumes()
	r.holdfast(flags...)
	r.measure("takeover", func() { r.holdfast(append(flags, "--apply")...) })
	r.measure("helm uninstall", func() { r.helm("uninstall", r.name, "--wait") })
	r.awaitServers(3)
	if now := r.volumes(); !slices.Equal(now, volumes) {
		r.Errorf("the volumes are %v, want %v", now, volumes)
	}
}

func (r *release) awaitServers(want int) *v1beta1.NatsCluster {
	r.Helper()
	cluster, err := r.UntilCluster(r.Context(), 12*time.Minute, r.Namespace, r.cluster, "up to date",
		func(cluster *v1beta1.NatsCluster) (bool, string) {
			done, state := framework.UpToDate(cluster)
			isIdle := len(cluster.Status.Removals) == 0 && cluster.Annotations[v1beta1.AnnotationReplaceServer] == ""
			return done && isIdle && cluster.DeletionTimestamp == nil && len(cluster.Status.Servers) == want, state
		})
	r.Must(err)
	return cluster
}

// operate treats the cluster as any other, starting from the manifests that the user commits.
func (r *release) operate() {
	file := filepath.Join(r.TempDir(), "nats.yaml")
	manifests := r.holdfast("--manifests")
	r.Must(os.WriteFile(file, manifests, 0o600))

	r.measure("prune and apply", func() {
		r.kubectl("apply", "-f", file)
		before := r.awaitServers(3).UID
		r.kubectl("delete", "-f", file, "--wait=false")
		r.kubectl("wait", "--for=condition=Deleting", "natscluster/"+r.cluster)

		r.kubectl("apply", "-f", file)
		if r.awaitServers(3).UID == before {
			r.Error("the NatsCluster was not recreated")
		}
	})

	patch := func(spec string) {
		r.kubectl("patch", "natscluster", r.cluster, "--type=merge", `-p={"spec":`+spec+`}`)
	}
	r.measure("rollout", func() {
		patch(`{"podTemplate":{"metadata":{"labels":{"restarted":"yes"}}}}`)
		r.awaitServers(3)
		if pods := strings.Fields(r.kubectl("get", "pods", "-l", "restarted", "-o", "name")); len(pods) != 3 {
			r.Errorf("only %v have restarted", pods)
		}
	})

	r.measure("scale-up", func() {
		patch(`{"replicas":4}`)
		r.awaitServers(4)
	})

	r.measure("replacement", func() {
		volume := func() string {
			return r.kubectl("get", "pvc", "data-"+r.cluster+"-0-0", "-o=jsonpath={.spec.volumeName}")
		}
		before := volume()
		r.kubectl("annotate", "natscluster", r.cluster, v1beta1.AnnotationReplaceServer+"="+r.cluster+"-0")

		r.kubectl("wait", "--for=condition=Progressing", "natscluster/"+r.cluster, "--timeout=2m")
		r.awaitServers(4)
		if volume() == before {
			r.Error("the server has kept its volume")
		}
	})
}

func (r *release) expectNothingLost() {
	for _, change := range r.ExpectLoadIntact(r.load).Changes {
		if pause := time.Duration(change.Gaps.LongestMillis) * time.Millisecond; pause > longestPause {
			r.Errorf("%s: a stream paused for %v", change.Name, pause)
		}
	}
}
