// Package nodecheck decides whether a Kubernetes Node can be powered off without making data unavailable.
package nodecheck

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/view"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/redundancy"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

// A Verdict is the answer for a Node or for one cluster on it.
type Verdict string

// Values of Verdict.
const (
	Safe    Verdict = "Safe"
	Unknown Verdict = "Unknown"
	Unsafe  Verdict = "Unsafe"
)

// A Result is the output of check-node.
type Result struct {
	Node     string    `json:"node"`
	Verdict  Verdict   `json:"verdict"`
	Clusters []Cluster `json:"clusters"`
}

// A Cluster is a cluster with Pods on the Node.
type Cluster struct {
	Kind      string    `json:"kind"`
	Namespace string    `json:"namespace"`
	Name      string    `json:"name"`
	Pods      []string  `json:"pods"`
	Findings  []Finding `json:"findings"`

	groups []redundancy.Group
	// mayClearSoon is true if a finding objects to a group for which MayClearSoon is set.
	mayClearSoon bool
}

// A Finding is what would happen to the affected data.
type Finding struct {
	Verdict  Verdict  `json:"verdict"`
	Message  string   `json:"message"`
	Affected []string `json:"affected,omitempty"`
}

const (
	// patience is how long busy servers may take for an election, or to change the members of a small stream.
	patience = 15 * time.Second
	// repeatInterval is the pause between two observations.
	repeatInterval = time.Second
)

// Check queries every cluster that has a Pod on the Node, in all namespaces. While an objection may clear soon, it
// repeats that for up to 15 seconds.
func Check(ctx context.Context, s *kube.Session, node string) (Result, error) {
	return repeat(ctx, func() (Result, error) { return checkOnce(ctx, s, node) })
}

// repeat returns the last result of check. Nothing carries over from an earlier one, so a Safe result always rests on
// one observation in which every cluster could spare the Node.
func repeat(ctx context.Context, check func() (Result, error)) (Result, error) {
	deadline := time.Now().Add(patience)
	for {
		result, err := check()
		mayClearSoon := slices.ContainsFunc(result.Clusters, func(c Cluster) bool { return c.mayClearSoon })
		if err != nil || !mayClearSoon || time.Now().After(deadline) {
			return result, err
		}

		if sleep.For(ctx, repeatInterval) != nil {
			return result, nil //nolint:nilerr // the context has ended
		}
	}
}

func checkOnce(ctx context.Context, s *kube.Session, node string) (Result, error) {
	var list corev1.PodList
	nodeErr := s.Get(ctx, client.ObjectKey{Name: node}, &corev1.Node{}) // a misspelled Node has no Pods
	podsErr := s.List(ctx, &list, client.MatchingFields{"spec.nodeName": node})
	if err := cmp.Or(nodeErr, podsErr); err != nil {
		return Result{}, err
	}

	clusters := clustersOf(list.Items)
	dryRun := s.DryRun()
	var group sync.WaitGroup // concurrent, so that all answers describe about the same moment
	for i := range clusters {
		group.Go(func() {
			cluster := &clusters[i]
			replicasErr := cluster.inspect(ctx, s, dryRun, list.Items)
			budgetsErr := cluster.inspectBudgets(ctx, dryRun)
			if replicasErr != nil {
				cluster.add(Unknown, replicasErr.Error())
			}
			if budgetsErr != nil {
				cluster.add(Unknown, budgetsErr.Error())
			}
		})
	}

	group.Wait()
	return decide(node, clusters), dryRun.Denied()
}

func clustersOf(all []corev1.Pod) []Cluster {
	clusters := []Cluster{}
	for _, pod := range all {
		kind, name := ownerOf(pod)
		if kind == "" {
			continue
		}

		i := slices.IndexFunc(clusters, func(c Cluster) bool {
			return c.Kind == kind && c.Namespace == pod.Namespace && c.Name == name
		})
		if i < 0 {
			i = len(clusters)
			clusters = append(clusters, Cluster{Kind: kind, Namespace: pod.Namespace, Name: name})
		}
		clusters[i].Pods = append(clusters[i].Pods, pod.Name)
	}
	return clusters
}

// ownerOf returns the cluster of a server's Pod, and empty strings for other Pods.
func ownerOf(pod corev1.Pod) (kind, name string) {
	_, isCeph := cephDaemons[pod.Labels["app"]]
	switch {
	case pod.Spec.RestartPolicy != corev1.RestartPolicyAlways:
		return "", "" // a short-lived Pod is not a server
	case pod.Labels[natscluster.LabelCluster] != "":
		return natscluster.KindNatsCluster, pod.Labels[natscluster.LabelCluster]
	case pod.Labels[v1beta2.LabelCluster] != "":
		return v1beta2.KindGarageCluster, pod.Labels[v1beta2.LabelCluster]
	case isCeph:
		return rookapi.ClusterKind.Kind, "" // Rook allows one per namespace
	}
	return "", ""
}

func (c *Cluster) inspect(ctx context.Context, s *kube.Session, dryRun *kube.DryRun, onNode []corev1.Pod) (err error) {
	var cluster client.Object
	switch c.Kind {
	case natscluster.KindNatsCluster:
		cluster = &natscluster.NatsCluster{}
	case v1beta2.KindGarageCluster:
		cluster = &v1beta2.GarageCluster{}
	default:
		return c.inspectCeph(ctx, s, onNode)
	}

	if err := dryRun.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: c.Name}, cluster); err != nil {
		return err
	}
	c.groups, err = s.Replicas(ctx, dryRun, cluster)
	return err
}

// Print writes the result for people.
func (r *Result) Print(p *view.Printer) {
	colors := map[Verdict]view.Color{Safe: view.Green, Unknown: view.Yellow, Unsafe: view.Red}
	for _, c := range r.Clusters {
		p.Heading(c.Kind + " " + c.Namespace + "/" + c.Name)
		p.Field(view.Plain, "Pods", strings.Join(c.Pods, ", "))
		for _, finding := range c.Findings {
			affected := msgfmt.Names(finding.Affected)
			p.Field(colors[finding.Verdict], string(finding.Verdict), msgfmt.Because(finding.Message, affected))
		}
	}

	switch {
	case len(r.Clusters) == 0:
		p.Heading("Yes: " + r.Node + " runs no Garage, NATS or Ceph servers.")
	case r.Verdict == Safe:
		p.Heading("Yes: " + r.Node + " can be powered off now.")
	case r.Verdict == Unsafe:
		p.Heading("No: do not power off " + r.Node + ".")
	default:
		p.Heading("Unknown: do not power off " + r.Node + " until the check succeeds.")
	}
}
