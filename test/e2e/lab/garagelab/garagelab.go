// Package garagelab is the part of the lab that knows Garage: a GarageCluster, its nodes, and the S3 ledger under it.
package garagelab

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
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
	"github.com/holdfast-dev/holdfast/test/e2e/lab"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

// Name is that of the GarageCluster in the manifests of stories, and in the sample.
const Name = "garage"

// bucket is that of the ledger, and the name of its key and of the Secret with it.
const bucket = "ledger"

// Lab is a lab on which Garage's chart is installed.
type Lab struct{ *lab.Lab }

// Get reads the GarageCluster of a namespace.
func (l Lab) Get(ctx context.Context, namespace string) (*v1beta2.GarageCluster, error) {
	cluster := &v1beta2.GarageCluster{}
	return cluster, l.Client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: Name}, cluster)
}

// Nodes are the GarageNodes of a namespace by name.
func (l Lab) Nodes(ctx context.Context, namespace string) (map[string]v1beta1.GarageNode, error) {
	var list v1beta1.GarageNodeList
	err := l.Client.List(ctx, &list, client.InNamespace(namespace))
	found := map[string]v1beta1.GarageNode{}
	for _, node := range list.Items {
		found[node.Name] = node
	}
	return found, err
}

// UntilGarage waits for the GarageCluster to be as is says.
func (l Lab) UntilGarage(ctx context.Context, within time.Duration, namespace, what string, is func(*v1beta2.GarageCluster) (bool, string)) (*v1beta2.GarageCluster, error) {
	var found *v1beta2.GarageCluster
	return found, lab.Until(ctx, within, fmt.Sprintf("GarageCluster %s to be %s", Name, what), func(ctx context.Context) (bool, string) {
		cluster, err := l.Get(ctx, namespace)
		if err != nil {
			return false, err.Error()
		}
		found = cluster
		return is(cluster)
	})
}

// Ready is an expectation of UntilGarage: everything is as the present spec asks for.
func Ready(cluster *v1beta2.GarageCluster) (bool, string) {
	ready := meta.FindStatusCondition(cluster.Status.Conditions, v1beta2.ConditionReady)
	return ready != nil && ready.ObservedGeneration == cluster.Generation && ready.Status == metav1.ConditionTrue, Summary(cluster)
}

// Summary is every condition in one line.
func Summary(cluster *v1beta2.GarageCluster) string { return lab.Conditions(cluster.Status.Conditions) }

// StartLedger makes a bucket and a key through one node, as a person would, and starts the S3 ledger with them, and with these flags
// besides.
func (l Lab) StartLedger(ctx context.Context, cluster *v1beta2.GarageCluster, flags ...string) (*ledger.Client, error) {
	key, err := l.bucket(ctx, cluster.Namespace)
	if err != nil {
		return nil, err
	}
	if err := l.Client.Create(ctx, &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: cluster.Namespace, Name: bucket},
		StringData: map[string]string{"access-key-id": key.ID, "secret-access-key": key.Secret},
	}); err != nil {
		return nil, err
	}
	return l.RunLedger(ctx, cluster.Namespace, "ledger-s3.yaml", flags,
		"http://demo:3900", cluster.Status.Endpoints.S3, "http://demo-headless:3900", "http://"+Name+"-headless:3900")
}

type key struct {
	ID     string `json:"accessKeyId"`
	Secret string `json:"secretAccessKey"`
}

func (l Lab) bucket(ctx context.Context, namespace string) (key, error) {
	var made struct {
		key
		Bucket string `json:"id"`
	}
	for _, call := range []struct {
		endpoint string
		body     func() any
	}{
		{"CreateKey", func() any { return map[string]string{"name": bucket} }},
		{"CreateBucket", func() any { return map[string]string{"globalAlias": bucket} }},
		{"AllowBucketKey", func() any {
			return map[string]any{"bucketId": made.Bucket, "accessKeyId": made.ID, "permissions": map[string]bool{"read": true, "write": true, "owner": true}}
		}},
	} {
		body, err := json.Marshal(call.body())
		if err != nil {
			return key{}, err
		}
		if err := l.ask(ctx, namespace, Name+"-storage-0", call.endpoint, string(body), &made); err != nil {
			return key{}, err
		}
	}
	return made.key, nil
}

// ask has a node's Pod ask its own process, with Garage's command.
func (l Lab) ask(ctx context.Context, namespace, node, endpoint, body string, into any) error {
	said, err := l.Kubectl(ctx, "exec", "-n", namespace, node+"-0", "--", "/garage", "json-api", endpoint, body)
	if err != nil {
		return err
	}
	if err := json.NewDecoder(strings.NewReader(said)).Decode(into); err != nil {
		return fmt.Errorf("%s answers what is no JSON: %w", endpoint, err)
	}
	return nil
}

// Blocks are how many different blocks a node refers to, by its own count.
func (l Lab) Blocks(ctx context.Context, namespace, node string) (int, error) {
	var said struct {
		Success map[string]struct {
			Blocks struct {
				References int `json:"rcEntries"`
			} `json:"blockManagerStats"`
		} `json:"success"`
	}
	if err := l.ask(ctx, namespace, node, "GetNodeStatistics", `{"node":"self","body":null}`, &said); err != nil {
		return 0, err
	}
	for _, one := range said.Success {
		return one.Blocks.References, nil
	}
	return 0, fmt.Errorf("%s says nothing of its blocks", node)
}

// Story is one that is told of a GarageCluster.
type Story struct{ *lab.Story }

// Run tells such a story.
func Run(story func(*Story)) func(*lab.Story) {
	return func(s *lab.Story) { story(&Story{s}) }
}

// Garage is the lab that the story is told in.
func (s *Story) Garage() Lab { return Lab{s.Lab} }

// Apply applies one of the story's manifests and waits until its GarageCluster is ready.
func (s *Story) Apply(files fs.FS, manifest string, within time.Duration) *v1beta2.GarageCluster {
	s.Helper()
	s.Must(s.Lab.Apply(s.Context(), s.Namespace, files, manifest))
	return s.Until(within, "ready", Ready)
}

// Until waits for the GarageCluster to be as is says.
func (s *Story) Until(within time.Duration, what string, is func(*v1beta2.GarageCluster) (bool, string)) *v1beta2.GarageCluster {
	s.Helper()
	cluster, err := s.Garage().UntilGarage(s.Context(), within, s.Namespace, what, is)
	s.Must(err)
	return cluster
}

// Load starts the ledger against the GarageCluster, with these flags besides. It writes eight objects a second, fewer than a demo does: each costs
// three nodes a fortieth of a second of a processor, and every block is looked at again.
func (s *Story) Load(cluster *v1beta2.GarageCluster, flags ...string) *ledger.Client {
	s.Helper()
	book, err := s.Garage().StartLedger(s.Context(), cluster, append([]string{"--rate=2"}, flags...)...)
	s.Must(err)
	return book
}

// Nodes are the GarageNodes by name.
func (s *Story) Nodes() map[string]v1beta1.GarageNode {
	s.Helper()
	nodes, err := s.Garage().Nodes(s.Context(), s.Namespace)
	s.Must(err)
	return nodes
}

// Mark has a node be taken away, or not any more.
func (s *Story) Mark(node string, away bool) {
	s.Helper()
	value := any(nil)
	if away {
		value = "true"
	}
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": map[string]any{v1beta2.AnnotationDrain: value}}})
	s.Must(err)
	marked := &v1beta1.GarageNode{ObjectMeta: metav1.ObjectMeta{Namespace: s.Namespace, Name: node}}
	s.Must(s.Client.Patch(s.Context(), marked, client.RawPatch(types.MergePatchType, patch), client.FieldOwner(lab.FieldOwner)))
}

// Volumes are those behind the claims of a node.
func (s *Story) Volumes(node string) []string {
	s.Helper()
	var claims corev1.PersistentVolumeClaimList
	s.Must(s.Client.List(s.Context(), &claims, client.InNamespace(s.Namespace), client.MatchingLabels{v1beta2.LabelNode: node}))
	var volumes []string
	for _, claim := range claims.Items {
		volumes = append(volumes, claim.Spec.VolumeName)
	}
	return volumes
}

// ReadThrough checks that the ledger has read everything through so many members at its end.
func (s *Story) ReadThrough(report ledger.Report, members uint64) {
	s.Helper()
	want := ledger.Count{Name: "members that everything was read through", Number: members}
	if !slices.Contains(report.Harmless, want) {
		s.Errorf("everything was to be read through %d members: %+v", members, report.Harmless)
	}
}

// AtRest checks that nothing is written once everything has been told: what members hear of each other by gossip comes a look
// later.
func (s *Story) AtRest() {
	s.Helper()
	s.Must(lab.Until(s.Context(), 2*time.Minute, "every node to be told of", func(context.Context) (bool, string) {
		for name, node := range s.Nodes() {
			if node.Status.Hostname == "" || node.Status.Address == "" {
				return false, name + " is not"
			}
		}
		return true, ""
	}))
	s.Story.AtRest()
}
