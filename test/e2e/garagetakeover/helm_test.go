//go:build linux && e2e

package garagetakeover_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// helmShard is separate, because the takeover from garage-operator replaces the CRDs.
var helmShard = &framework.Shard{Name: "e2e-garage-helm", Nodes: 1}

// A helmRelease is an installed chart whose StatefulSet is called garage.
type helmRelease struct {
	*garageenv.Test
	name, chart, values, plugin string
	ids                         []string
}

// TestHelmTakeover takes over a release under load: no request fails, no write is lost, and no partition moves. It
// starts from our own fixture of the same shape as Garage's chart, and also from the chart in GARAGE_CHART_DIR, if set.
func TestHelmTakeover(t *testing.T) {
	tier.FullOnly(t)
	charts := map[string]string{"fixture": "../../support/garagechart", "real": os.Getenv("GARAGE_CHART_DIR")}
	for source, chart := range charts {
		if chart == "" {
			continue
		}

		// With more nodes than replicas, a changed layout could move partitions.
		t.Run(source+" chart in one zone", func(t *testing.T) {
			r, load := takeOverRelease(t, chart, "dc1", "dc1", "dc1", "dc1")
			// Otherwise the resync errors that each restart causes can delay the drain by ten minutes.
			r.mustKubectl("patch", "garagecluster/garage", "--type=merge", `-p={"spec":{"workers":{"resyncTranquility":0}}}`)
			r.measure(load, "scale-up", func() { r.scale(5) })
			r.mustKubectl("get", "pvc", "meta-garage-4", "data-garage-4")
			r.measure(load, "scale-down", func() { r.scale(4) })
			r.ExpectReadThrough(r.ExpectLoadIntact(load), 4)
		})

		t.Run(source+" chart in three zones", func(t *testing.T) {
			r, load := takeOverRelease(t, chart, "dc1", "dc2", "dc3")
			for name, node := range r.Nodes() {
				if want := fmt.Sprint("dc", name[len(name)-1]-'0'+1); node.Status.Zone != want {
					t.Errorf("%s is in zone %s, want %s", name, node.Status.Zone, want)
				}
			}
			r.ExpectReadThrough(r.ExpectLoadIntact(load), 3)
		})
	}
}

func takeOverRelease(t *testing.T, chart string, zones ...string) (*helmRelease, *ledger.Client) {
	t.Helper()
	r := &helmRelease{
		Test: garageenv.Wrap(helmShard.StartConcurrent(t, framework.GarageFastClock())), name: "garage", chart: chart,
	}
	r.AllowPods(framework.Baseline) // Garage's chart sets no seccomp profile
	r.install(zones)
	load, bucket := r.startLedger()
	ring := r.rings()[0]
	pvcs := r.uids(&corev1.PersistentVolumeClaimList{})
	pods := r.uids(&corev1.PodList{})

	r.holdfast(0, "takeover", "garage-helm", r.name)
	if now := r.uids(&corev1.PodList{}); !maps.Equal(now, pods) {
		t.Errorf("the check changed the Pods: %v", now)
	}

	mostDown := r.watchNodes()
	r.measure(load, "takeover", func() { r.holdfast(0, "takeover", "garage-helm", r.name, "--apply", "--timeout=8m") })
	if most := mostDown(); most != 1 {
		t.Errorf("%d nodes were down at once, want 1", most)
	}
	for ordinal, id := range r.ids {
		if got := r.Nodes()[fmt.Sprint("garage-storage-", ordinal)].Status.NodeID; got != id {
			t.Errorf("node %d has ID %q, want %s", ordinal, got, id)
		}
	}
	if rings := r.rings(); len(rings) < 2 || slices.ContainsFunc(rings, func(other string) bool { return other != ring }) {
		t.Errorf("want a new layout version with the same partition assignment, got %x after %x", rings, ring)
	}

	r.measure(load, "uninstall", func() {
		if _, err := r.helm("upgrade", r.name, r.chart, "--set", r.values); !strings.Contains(fmt.Sprint(err), "imported") {
			t.Errorf("helm upgrade must be refused, got %v", err)
		}
		_, err := r.helm("uninstall", r.name, "--wait")
		r.Must(err)
		r.expectExportAdopts(bucket)
	})

	if now := r.uids(&corev1.PersistentVolumeClaimList{}); !maps.Equal(now, pvcs) {
		t.Errorf("the PVCs are %v, want %v", now, pvcs)
	}

	r.mustKubectl("get", "secret/garage-rpc-secret", "service/garage", "service/garage-metrics", "ingress/garage-s3-api")
	return r, load
}

func (r *helmRelease) scale(replicas int) {
	r.mustKubectl("scale", "garagecluster/garage", fmt.Sprint("--replicas=", replicas))
	r.Until(garageenv.TableSyncTimeout, "scaled", func(cluster *v1beta2.GarageCluster) (bool, string) {
		ready, state := garageenv.Ready(cluster)
		return ready && len(r.Nodes()) == replicas, state
	})
}

func (r *helmRelease) mustKubectl(args ...string) string {
	r.Helper()
	output, err := r.Kubectl(r.Context(), append([]string{"-n", r.Namespace}, args...)...)
	r.Must(err)
	return output
}

func (r *helmRelease) helm(args ...string) (string, error) {
	return r.Helm(r.Context(), append(args, "-n", r.Namespace)...)
}

func (r *helmRelease) holdfast(code int, args ...string) []byte {
	r.Helper()
	var stderr bytes.Buffer
	command := exec.CommandContext(r.Context(), r.plugin,
		append(args, "-n", r.Namespace, "--kubeconfig", r.Cluster.Kubeconfig())...)
	command.Stderr = &stderr

	output, err := command.Output()
	r.Logf("$ kubectl holdfast %v\n%s%s", args, output, &stderr)
	if command.ProcessState.ExitCode() != code {
		r.Fatalf("want exit code %d, got %v", code, err)
	}
	return output
}

func (r *helmRelease) garage(ordinal int, args ...string) (string, error) {
	return r.Kubectl(r.Context(), append([]string{
		"exec", "-n", r.Namespace, fmt.Sprint("garage-", ordinal), "-c", "garage", "--", "/garage",
	}, args...)...)
}

// until repeats a command in a chart's Pod until its output has the text.
func (r *helmRelease) until(ordinal int, text string, args ...string) (output string) {
	r.Helper()
	r.Must(framework.Until(r.Context(), 2*time.Minute, fmt.Sprint(args), func(context.Context) (bool, string) {
		var err error
		output, err = r.garage(ordinal, args...)
		return err == nil && strings.Contains(output, text), fmt.Sprint(output, err)
	}))
	return output
}

// install connects the nodes itself, because a Garage build may lack Kubernetes discovery.
func (r *helmRelease) install(zones []string) {
	const shell = "holdfast.dev/shell"
	archive, err := images.Shell(r.TempDir(), shell+":dev")
	r.Must(err)
	r.Must(r.Cluster.LoadImage(r.Context(), archive))
	r.plugin = filepath.Join(r.TempDir(), "kubectl-holdfast")
	build := exec.CommandContext(r.Context(), "go", "build", "-C", r.Box.Root, "-o", r.plugin, "./cmd/kubectl-holdfast")
	if output, err := build.CombinedOutput(); err != nil {
		r.Fatalf("build.CombinedOutput() error = %v, want nil; output = %s", err, output)
	}
	repository, tag, _ := strings.Cut(images.ShortDelayGarage(), ":")
	r.values = fmt.Sprintf("image.repository=%s,image.tag=%s,initImage.repository=%s,initImage.tag=dev,"+
		"deployment.replicaCount=%d,deployment.podManagementPolicy=Parallel,ingress.s3.api.enabled=true,"+
		"monitoring.metrics.enabled=true", repository, tag, shell, len(zones))
	_, err = r.helm("install", r.name, r.chart, "--set", r.values+",deployment.replicaCount=0")
	r.Must(err)

	// A drain waits for twice the RPC timeout, for which the chart has no value.
	var config corev1.ConfigMap
	r.Must(r.Client.Get(r.Context(), client.ObjectKey{Namespace: r.Namespace, Name: "garage-config"}, &config))
	config.Data["garage.toml"] = "rpc_timeout_msec = 10000\n" + config.Data["garage.toml"]
	r.Must(r.Client.Update(r.Context(), &config))
	r.mustKubectl("scale", "statefulset/garage", fmt.Sprint("--replicas=", len(zones)))

	for ordinal, zone := range zones {
		id, _, _ := strings.Cut(strings.TrimSpace(r.until(ordinal, "", "node", "id", "-q")), "@")
		r.ids = append(r.ids, id)
		if ordinal > 0 {
			address := r.mustKubectl("get", "pod", fmt.Sprint("garage-", ordinal), "-o", "jsonpath={.status.podIP}")
			r.until(0, "", "node", "connect", id+"@"+address+":3901")
		}
		r.until(0, "", "layout", "assign", "-z", zone, "-c", "5G", id)
	}

	r.until(0, "", "layout", "apply", "--version", "1")
	for ordinal := range zones {
		r.until(ordinal, `"healthy"`, "json-api", "GetClusterHealth")
	}
}

// startLedger uses a bucket and a key that were created with Garage's CLI, and the chart's Service.
func (r *helmRelease) startLedger() (_ *ledger.Client, bucketID string) {
	var created struct{ ID, AccessKeyID, SecretAccessKey string }
	r.Must(json.Unmarshal([]byte(r.until(0, "", "json-api", "CreateBucket", `{"globalAlias":"ledger"}`)), &created))
	r.Must(json.Unmarshal([]byte(r.until(0, "", "json-api", "CreateKey", `{"name":"ledger"}`)), &created))
	r.until(0, "", "bucket", "allow", "ledger", "--read", "--write", "--key", created.AccessKeyID)

	r.Must(r.Client.Create(r.Context(), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: r.Namespace, Name: "ledger"},
		StringData: map[string]string{
			"access-key-id": created.AccessKeyID, "secret-access-key": created.SecretAccessKey, "bucket": "ledger",
			"region": "garage", "endpoint": "http://garage." + r.Namespace + ".svc:3900",
		},
	}))

	load, err := r.RunLedger(r.Context(), r.Namespace, "ledger-s3.yaml", []string{"--rate=1", "--sdk-defaults", "--debug"},
		"http://demo-headless:3900", "http://garage-headless:3900")
	r.Must(err)
	return load, created.ID
}

// measure fails the test if a request fails during the change.
func (r *helmRelease) measure(load *ledger.Client, name string, change func()) {
	r.Must(load.Mark(r.Context(), name))
	change()
	r.Must(load.EndAfterMinimumWrites(r.Context()))
	report, err := load.Report(r.Context())
	r.Must(err)

	seen := report.Changes[len(report.Changes)-1]
	r.Log(requests(seen))
	if seen.Errors > 0 {
		r.Errorf("requests failed:\n%s", r.mustKubectl("logs", "-l", "app.kubernetes.io/name=ledger", "--tail=30"))
	}
}

func (r *helmRelease) uids(list client.ObjectList) map[string]types.UID {
	r.Must(r.Client.List(r.Context(), list, client.InNamespace(r.Namespace)))
	var items metav1.PartialObjectMetadataList
	text, _ := json.Marshal(list)
	r.Must(json.Unmarshal(text, &items))
	uids := map[string]types.UID{}
	for _, item := range items.Items {
		uids[item.Name] = item.UID
	}
	return uids
}

func (r *helmRelease) rings() []string { return partitions(r.Test, "meta-garage-0") }

// partitions returns the assignment of partitions to nodes in each layout version on a PVC. The Admin API
// reports only their number.
func partitions(r *garageenv.Test, pvc string) (rings []string) {
	var claim corev1.PersistentVolumeClaim
	r.Must(r.Client.Get(r.Context(), client.ObjectKey{Namespace: r.Namespace, Name: pvc}, &claim))
	var pv corev1.PersistentVolume
	r.Must(r.Client.Get(r.Context(), client.ObjectKey{Name: claim.Spec.VolumeName}, &pv))
	dir, err := r.Cluster.VarLib("node-0")
	r.Must(err)
	file, err := os.ReadFile(filepath.Join(dir, strings.TrimPrefix(pv.Spec.Local.Path, "/var/lib"), "cluster_layout"))
	r.Must(err)

	// The file is MessagePack: the key, and then a binary value of 3 replicas for each of 256 partitions.
	for _, rest := range strings.Split(string(file), "ring_assignment_data\xc5\x03\x00")[1:] {
		ring := []byte(rest[:3*256])
		for replicas := range slices.Chunk(ring, 3) {
			slices.Sort(replicas) // their order can change, and has no effect on where data is stored
		}
		rings = append(rings, string(ring))
	}

	if len(rings) == 0 {
		r.Fatal("the layout file has no partition assignment")
	}
	return rings
}

// watchNodes returns a function that reports the most nodes that were without a ready Pod at once.
func (r *helmRelease) watchNodes() (mostDown func() int) {
	ctx, stop := context.WithCancel(r.Context())
	events := r.Watch(ctx, &corev1.PodList{}, client.InNamespace(r.Namespace), client.HasLabels{v1beta2.LabelNode})
	var watching sync.WaitGroup
	most := 0
	down := map[string]bool{}

	watching.Go(func() {
		for event := range events {
			if pod, is := event.Object.(*corev1.Pod); is {
				down[pod.Labels[v1beta2.LabelNode]] = true
				if event.Type != watch.Deleted && framework.PodReady(pod) {
					delete(down, pod.Labels[v1beta2.LabelNode])
				}
				most = max(most, len(down))
			}
		}
	})
	return func() int {
		stop()
		watching.Wait()
		return most
	}
}

func (r *helmRelease) expectExportAdopts(bucketID string) {
	file := filepath.Join(r.TempDir(), "buckets.yaml")
	r.Must(os.WriteFile(file, r.holdfast(0, "export", "garagecluster/garage"), 0o600))
	r.mustKubectl("apply", "-f", file)
	r.mustKubectl("wait", "--for=condition=Ready", "garagebucket/ledger", "--timeout=90s")
	var bucket v1beta1.GarageBucket
	r.Must(r.Client.Get(r.Context(), client.ObjectKey{Namespace: r.Namespace, Name: "ledger"}, &bucket))

	if bucket.Status.BucketID != bucketID {
		r.Errorf("the GarageBucket has ID %q, want %s", bucket.Status.BucketID, bucketID)
	}
}
