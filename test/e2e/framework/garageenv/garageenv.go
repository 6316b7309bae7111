//go:build linux

// Package garageenv extends the e2e framework with helpers for GarageClusters and the S3 load generator.
package garageenv

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

// Name is the name of the GarageCluster in the test manifests and the quickstart sample.
const Name = "garage"

// Env is a local cluster with the Garage operator installed.
type Env struct{ *framework.Env }

// Get reads the GarageCluster of a namespace.
func (e Env) Get(ctx context.Context, namespace string) (*v1beta2.GarageCluster, error) {
	cluster := &v1beta2.GarageCluster{}
	return cluster, e.Client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: Name}, cluster)
}

// Nodes returns the GarageNodes of a namespace by name.
func (e Env) Nodes(ctx context.Context, namespace string) (map[string]v1beta1.GarageNode, error) {
	var list v1beta1.GarageNodeList
	err := e.Client.List(ctx, &list, client.InNamespace(namespace))
	found := map[string]v1beta1.GarageNode{}
	for _, node := range list.Items {
		found[node.Name] = node
	}
	return found, err
}

// UntilGarage waits until the GarageCluster satisfies the predicate, and returns it.
func (e Env) UntilGarage(
	ctx context.Context, within time.Duration, namespace, what string, is func(*v1beta2.GarageCluster) (bool, string),
) (*v1beta2.GarageCluster, error) {
	var found *v1beta2.GarageCluster
	return found, framework.Until(ctx, within, fmt.Sprintf("GarageCluster %s to be %s", Name, what),
		func(ctx context.Context) (bool, string) {
			cluster, err := e.Get(ctx, namespace)
			if err != nil {
				return false, err.Error()
			}
			found = cluster
			return is(cluster)
		})
}

// Ready reports whether the Ready condition is True for the current generation, and describes the state.
func Ready(cluster *v1beta2.GarageCluster) (bool, string) {
	ready := meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionReady)
	return ready != nil && ready.ObservedGeneration == cluster.Generation && ready.Status == metav1.ConditionTrue,
		Summary(cluster)
}

// Summary formats the cluster's conditions on one line.
func Summary(cluster *v1beta2.GarageCluster) string {
	return framework.Conditions(cluster.Status.Conditions)
}

// StartLedger applies a GarageBucket and a GarageKey, and starts the S3 load generator with optional extra flags. The
// generator takes its credentials, endpoint, region and bucket from the key's Secret.
func (e Env) StartLedger(ctx context.Context, cluster *v1beta2.GarageCluster, flags ...string) (*ledger.Client, error) {
	if err := e.Apply(ctx, cluster.Namespace, os.DirFS(e.Box.Root), "test/ledger/ledger-garage.yaml"); err != nil {
		return nil, err
	}
	return e.RunLedger(ctx, cluster.Namespace, "ledger-s3.yaml", flags,
		"http://demo-headless:3900", "http://"+Name+"-headless:3900")
}

// callAdmin calls the Admin API with the garage CLI in the node's Pod.
func (e Env) callAdmin(ctx context.Context, namespace, node, endpoint, body string, into any) error {
	pods, err := e.PodsWith(ctx, namespace, v1beta2.LabelNode, node)
	if err != nil {
		return err
	}
	pod := node + "-0"
	for name := range pods { // the Pod of a pool member has a generated name
		pod = name
	}
	reported, err := e.Kubectl(ctx, "exec", "-n", namespace, pod, "--", "/garage", "json-api", endpoint, body)
	if err != nil {
		return err
	}
	if err := json.NewDecoder(strings.NewReader(reported)).Decode(into); err != nil {
		return fmt.Errorf("decoding the %s response: %w", endpoint, err)
	}
	return nil
}

// Blocks returns the number of distinct blocks that a node references.
func (e Env) Blocks(ctx context.Context, namespace, node string) (int, error) {
	var reported struct {
		Success map[string]struct {
			Blocks struct {
				References int `json:"rcEntries"`
			} `json:"blockManagerStats"`
		} `json:"success"`
	}
	if err := e.callAdmin(ctx, namespace, node, "GetNodeStatistics", `{"node":"self","body":null}`,
		&reported); err != nil {
		return 0, err
	}
	for _, one := range reported.Success {
		return one.Blocks.References, nil
	}
	return 0, fmt.Errorf("%s reported no block statistics", node)
}

// FailedBlocks returns the hashes of the blocks that a node has failed to fetch or to hand over.
func (e Env) FailedBlocks(ctx context.Context, namespace, node string) ([]string, error) {
	var reported struct {
		Success map[string][]struct {
			Hash string `json:"blockHash"`
		} `json:"success"`
	}
	err := e.callAdmin(ctx, namespace, node, "ListBlockErrors", `{"node":"self","body":null}`, &reported)

	var hashes []string
	for _, blocks := range reported.Success {
		for _, block := range blocks {
			hashes = append(hashes, block.Hash)
		}
	}
	return hashes, err
}

// ValidKeys returns the sorted IDs of the access keys that a node accepts. It needs Garage 2.5 or later.
func (e Env) ValidKeys(ctx context.Context, namespace, node string) ([]string, error) {
	var keys []struct {
		ID      string `json:"id"`
		Expired bool   `json:"expired"`
	}
	err := e.callAdmin(ctx, namespace, node, "ListKeys", "{}", &keys)
	var valid []string
	for _, key := range keys {
		if !key.Expired {
			valid = append(valid, key.ID)
		}
	}
	slices.Sort(valid)
	return valid, err
}

// Test is a running e2e test of a GarageCluster.
type Test struct{ *framework.Test }

// Wrap adds the Garage helpers to a test.
func Wrap(f *framework.Test) *Test { return &Test{f} }

// Garage returns the test's environment.
func (f *Test) Garage() Env { return Env{f.Env} }

// Apply applies a manifest from testdata and waits until the GarageCluster is Ready.
func (f *Test) Apply(manifest string, within time.Duration) *v1beta2.GarageCluster {
	f.Helper()
	f.ApplyManifest(manifest)
	return f.Until(within, "ready", Ready)
}

// Until waits until the GarageCluster satisfies the predicate, and returns it.
func (f *Test) Until(
	within time.Duration, what string, is func(*v1beta2.GarageCluster) (bool, string),
) *v1beta2.GarageCluster {
	f.Helper()
	cluster, err := f.Garage().UntilGarage(f.Context(), within, f.Namespace, what, is)
	f.Must(err)
	return cluster
}

// StartLoad starts the S3 load generator at eight writes per second. That is below its default, because tests run
// in parallel and each write costs about 25 ms of CPU time.
func (f *Test) StartLoad(cluster *v1beta2.GarageCluster, flags ...string) *ledger.Client {
	f.Helper()
	load, err := f.Garage().StartLedger(f.Context(), cluster, append([]string{"--rate=2"}, flags...)...)
	f.Must(err)
	return load
}

// Nodes returns the GarageNodes by name.
func (f *Test) Nodes() map[string]v1beta1.GarageNode {
	f.Helper()
	nodes, err := f.Garage().Nodes(f.Context(), f.Namespace)
	f.Must(err)
	return nodes
}

// SetDrain adds or removes a GarageNode's drain annotation.
func (f *Test) SetDrain(node string, away bool) {
	f.Helper()
	value := any(nil)
	if away {
		value = "true"
	}
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"annotations": map[string]any{v1beta2.AnnotationDrain: value}},
	})
	f.Must(err)
	marked := &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: node}}
	f.Must(f.Client.Patch(f.Context(), marked, client.RawPatch(types.MergePatchType, patch),
		client.FieldOwner(framework.FieldOwner)))
}

// Volumes returns the names of the PersistentVolumes bound to a node's PVCs.
func (f *Test) Volumes(node string) []string {
	f.Helper()
	var pvcs corev1.PersistentVolumeClaimList
	f.Must(f.Client.List(f.Context(), &pvcs, client.InNamespace(f.Namespace),
		client.MatchingLabels{v1beta2.LabelNode: node}))
	var volumes []string
	for _, pvc := range pvcs.Items {
		volumes = append(volumes, pvc.Spec.VolumeName)
	}
	return volumes
}

// ExpectReadThrough checks that the final verification read every object through the given number of members.
func (f *Test) ExpectReadThrough(report ledger.Report, members uint64) {
	f.Helper()
	want := ledger.Count{Name: "members verified", Number: members}
	if !slices.Contains(report.Harmless, want) {
		f.Errorf("want all objects read through %d members, got %+v", members, report.Harmless)
	}
}

// ExpectSteadyState checks that the operator writes nothing once the status is complete.
func (f *Test) ExpectSteadyState() {
	f.Helper()
	f.UntilGossiped()
	f.Test.ExpectSteadyState()
}

// UntilGossiped waits for the status fields that come from gossip, which appear one reconcile after Ready.
func (f *Test) UntilGossiped() {
	f.Helper()
	f.Must(framework.Until(f.Context(), 2*time.Minute, "every node's hostname and address",
		func(context.Context) (bool, string) {
			for name, node := range f.Nodes() {
				if node.Status.Hostname == "" || node.Status.Address == "" {
					return false, name + " has none"
				}
			}
			return true, ""
		}))
}
