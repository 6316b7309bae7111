//go:build linux && e2e

package garage_test

import (
	"encoding/json"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// An existingGarage has plain Deployments, each with a PVC and a Service of the same name.
type existingGarage struct{ *garageenv.Test }

func newExistingGarage(t *testing.T) existingGarage {
	t.Helper()
	return existingGarage{garageenv.Wrap(userVolumes.StartConcurrent(t, framework.GarageFastClock()))}
}

func (f existingGarage) kubectl(args ...string) string {
	f.Helper()
	output, err := f.Kubectl(f.Context(), append([]string{"-n", f.Namespace}, args...)...)
	f.Must(err)
	return strings.TrimSpace(output)
}

// cli runs Garage's CLI in a Deployment.
func (f existingGarage) cli(name string, args ...string) string {
	f.Helper()
	return f.kubectl(append([]string{"exec", "deploy/" + name, "--", "/garage"}, args...)...)
}

// deploy starts one server, and returns its node ID. replace has pairs of old and new text.
func (f existingGarage) deploy(name string, replace ...string) string {
	f.Helper()
	f.ApplyManifest("plain-deployment.yaml", append(replace, images.GarageServer("2.2.0"), images.ShortDelayGarage(),
		": garage\n", ": "+name+"\n", ": garage}", ": "+name+"}")...)
	f.kubectl("rollout", "status", "deploy/"+name, "--timeout=3m")
	id, _, _ := strings.Cut(f.cli(name, "node", "id", "-q"), "@")
	return id
}

// fill gives the nodes a layout, and starts writing with a key from Garage's CLI.
func (f existingGarage) fill(ids ...string) *ledger.Client {
	f.Helper()
	f.cli("garage", append([]string{"layout", "assign", "-z", "attic", "-c", "1G"}, ids...)...)
	f.cli("garage", "layout", "apply", "--version", "1")
	f.cli("garage", "bucket", "create", "ledger")
	var key struct{ AccessKeyID, SecretAccessKey string }
	f.Must(json.Unmarshal([]byte(f.cli("garage", "json-api", "CreateKey", `{"name":"ledger"}`)), &key))
	f.cli("garage", "bucket", "allow", "ledger", "--read", "--write", "--key", key.AccessKeyID)

	f.Must(f.Client.Create(f.Context(), &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: "ledger"},
		StringData: map[string]string{
			"access-key-id": key.AccessKeyID, "secret-access-key": key.SecretAccessKey, "bucket": "ledger",
			"region": "home", "endpoint": "http://garage:3900",
		},
	}))
	load, err := f.RunLedger(f.Context(), f.Namespace, "ledger-s3.yaml", []string{"--rate=1"}, "demo-headless", "garage")
	f.Must(err)
	f.UntilWritesProgress(load)
	f.Must(load.Mark(f.Context(), "the move"))
	return load
}

// applySample applies the guide's sample, whose zone and capacity are not those of the old layout.
func (f existingGarage) applySample(replace ...string) {
	f.Helper()
	replace = append(replace, "region: garage", "region: home",
		"  layoutPolicy:", "  image: "+images.ShortDelayGarage()+"\n  layoutPolicy:")
	f.Must(f.Env.Apply(f.Context(), f.Namespace, os.DirFS(f.Box.Root), "config/samples/garage-existing-volumes.yaml",
		replace...))
}

// expectRefusal waits for the text in a condition, and checks that no node has a workload.
func (f existingGarage) expectRefusal(text string) {
	f.Helper()
	refused := f.Until(3*time.Minute, "reporting "+text, func(cluster *v1beta2.GarageCluster) (bool, string) {
		return strings.Contains(garageenv.Summary(cluster), text), garageenv.Summary(cluster)
	})
	f.Logf("%+v", refused.Status.Waits)
	if sets := f.kubectl("get", "statefulsets", "-o", "name"); sets != "" {
		f.Fatalf("StatefulSets = %s, want none", sets)
	}
}

// changeTimes returns when the content, owner or mode of each file on the first PVC last changed.
func (f existingGarage) changeTimes() map[string]syscall.Timespec {
	times := map[string]syscall.Timespec{}
	f.Must(filepath.Walk(f.VolumeDir("garage"), func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			times[path] = info.Sys().(*syscall.Stat_t).Ctim
		}
		return err
	}))
	return times
}

func (f existingGarage) expectMoved(load *ledger.Client, id string) {
	f.Helper()
	f.Until(5*time.Minute, "ready", garageenv.Ready)
	if got := f.Nodes()["garage-a"].Status.NodeID; got != id {
		f.Errorf("NodeID = %s, want %s", got, id)
	}

	f.Until(5*time.Minute, "fully replicated",
		garageenv.HasReason(v1beta2.ConditionFullyReplicated, v1beta2.ReasonReplicasVerified))
	f.Must(load.EndAfterMinimumWrites(f.Context()))
	f.ExpectLoadIntact(load)
}

// TestExistingGarageKeepsItsData follows the guide as a careless user would.
func TestExistingGarageKeepsItsData(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	t.Run("LMDB", func(t *testing.T) {
		f := newExistingGarage(t)
		id := f.deploy("garage")
		load := f.fill(id)

		f.applySample("factor: 1", "factor: 3")
		f.expectRefusal("garage-takeover.md#reuse-existing-volumes")
		f.kubectl("delete", "service/garage")
		f.expectRefusal("also used by Pod garage-")
		f.kubectl("delete", "deploy/garage", "--cascade=foreground")
		before := f.changeTimes()
		f.expectRefusal("factor of the GarageCluster to 1")
		f.applySample("factor: 1", "factor: 3", "subPath: meta", "subPath: data", "subPath: data", "subPath: meta")
		f.expectRefusal("metadata to {existingClaim: garage, subPath: meta}")
		f.applySample("subPath: data", "subPath: blocks")
		f.expectRefusal("data to {existingClaim: garage, subPath: data}")
		if after := f.changeTimes(); !maps.Equal(after, before) {
			t.Errorf("the files changed from %v to %v", before, after)
		}

		f.applySample()
		f.expectMoved(load, id)
	})

	// The volume already has Holdfast's fsGroup, so that the kubelet changes no owner, as on NFS.
	t.Run("SQLite", func(t *testing.T) {
		f := newExistingGarage(t)
		id := f.deploy("garage", `"lmdb"`, `"sqlite"`, "2000", "1000", "ReadWriteOnce", "ReadWriteOncePod")
		load := f.fill(id)
		f.kubectl("delete", "deploy/garage", "service/garage", "--cascade=foreground")
		data := filepath.Join(f.VolumeDir("garage"), "data")
		f.Must(os.Chown(data, 0, 0))

		f.applySample()
		f.expectRefusal("engine of the GarageCluster to sqlite")
		f.applySample("engine: lmdb", "engine: sqlite", "    resources:", "    diskScan: Sidecar\n    resources:")
		f.expectRefusal(`denied "data" on PVC garage`)
		f.Must(os.Chown(data, 1000, 1000))
		f.kubectl("delete", "pods", "-l", v1beta2.LabelCluster)

		f.expectMoved(load, id)
	})

	t.Run("two nodes", func(t *testing.T) {
		f := newExistingGarage(t)
		id := f.deploy("garage", "factor = 1", "factor = 2")
		peer := f.deploy("second", "factor = 1", "factor = 2")
		address := f.kubectl("get", "pods", "-l", "app=second", "-o", "jsonpath={.items[0].status.podIP}")
		f.cli("garage", "node", "connect", peer+"@"+address+":3901")
		load := f.fill(id, peer)
		f.kubectl("delete", "deploy/garage", "deploy/second", "service/garage", "--cascade=foreground")

		f.applySample()
		f.expectRefusal("factor of the GarageCluster to 2")
		f.Must(exec.CommandContext(f.Context(), "cp", "-a", f.VolumeDir("garage"), f.VolumeDir("second")+"/copy").Run())
		second := []string{"garage-a", "garage-b", "existingClaim: garage", "existingClaim: second"}
		f.applySample(append(second, "subPath: ", "subPath: copy/")...)
		f.applySample("factor: 1", "factor: 2")
		f.expectRefusal("The metadata of garage-b is that of garage-a")
		f.applySample(append(second, "factor: 1", "factor: 2")...)

		f.expectMoved(load, id)
	})
}

// TestEmptyKeyOnAVolumeThatMountsOnce starts a node on what a power cut during its first start leaves behind.
func TestEmptyKeyOnAVolumeThatMountsOnce(t *testing.T) {
	tier.FullOnly(t)
	f := newExistingGarage(t)
	former := f.deploy("garage", "ReadWriteOnce", "ReadWriteOncePod")
	f.kubectl("delete", "deploy/garage", "service/garage", "--cascade=foreground")
	f.Must(os.Truncate(filepath.Join(f.VolumeDir("garage"), "meta", "node_key"), 0))

	f.applySample()

	f.Until(6*time.Minute, "ready", garageenv.Ready)
	if got := f.Nodes()["garage-a"].Status.NodeID; got == former {
		t.Errorf("NodeID = %s, want a new one", got)
	}
}
