package owner

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/kit/consent"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
)

// AnnotationPreviousCluster lets resources reclaim their data from other Kubernetes clusters. It is set on the object
// through which they reach that data.
//   - On: GarageCluster, NatsConnection, HoldfastBackupSchedule
//   - Value: The comma-separated IDs of those clusters
const AnnotationPreviousCluster = "holdfast.dev/previous-cluster"

// ReasonOwnedByOtherCluster means that the data belongs to a resource in another Kubernetes cluster.
const ReasonOwnedByOtherCluster = "OwnedByOtherCluster"

// GateNoOtherCluster waits for the user's consent to reclaim data from another Kubernetes cluster.
var GateNoOtherCluster = wait.Gate{Name: "NoOtherKubernetesCluster", Reason: ReasonOwnedByOtherCluster}

// A Cluster identifies a Kubernetes cluster by the first eight digits of the UID of its namespace kube-system. The
// marker of a bucket has no room for more.
type Cluster string

// ParseCluster returns the cluster that a UID or a marker names. The result is safe to show in a command.
func ParseCluster(text string) Cluster {
	sanitize := func(r rune) rune {
		if ('a' <= r && r <= 'z') || ('0' <= r && r <= '9') {
			return r
		}
		return '_'
	}
	prefix := fmt.Sprintf("%.8s", strings.TrimSpace(text))
	return Cluster(strings.Map(sanitize, prefix))
}

// ReadCluster returns the cluster of an API server.
func ReadCluster(ctx context.Context, live client.Reader) (Cluster, error) {
	var namespace corev1.Namespace
	if err := live.Get(ctx, client.ObjectKey{Name: metav1.NamespaceSystem}, &namespace); err != nil {
		return "", fmt.Errorf("identifying the Kubernetes cluster: %w", err)
	}
	return ParseCluster(string(namespace.UID)), nil
}

// A Site decides from which Kubernetes clusters a resource may take data.
type Site struct {
	// Cluster is the resource's own.
	Cluster Cluster
	// RunsServers is true if this cluster, and no other, runs the servers that have the data.
	RunsServers bool
	// Via is the handle, connection or schedule through which the resource reaches the data.
	Via client.Object
}

// Admits reports whether the resource may take data whose marker names the given cluster, or none.
func (s Site) Admits(marked Cluster) bool {
	return marked == "" || marked == s.Cluster || s.RunsServers ||
		slices.ContainsFunc(s.previous(), func(named string) bool { return ParseCluster(named) == marked })
}

// previous returns the clusters in AnnotationPreviousCluster.
func (s Site) previous() []string {
	if s.Via == nil {
		return nil
	}
	return strings.Fields(strings.ReplaceAll(consent.Value(s.Via, AnnotationPreviousCluster), ",", " "))
}

// Refusal returns the wait of a resource whose data, such as "stream ORDERS", is in a cluster that is not admitted.
func (s Site) Refusal(what string, marked Cluster) wait.Wait {
	reclaim := consent.Consent{
		On:    s.Via,
		Key:   AnnotationPreviousCluster,
		Token: strings.Join(append(s.previous(), string(marked)), ","),
	}
	return GateNoOtherCluster.Closedf("Kubernetes cluster %s owns %s, so this cluster (%s) does not use, change or "+
		"delete it.", marked, what, s.Cluster).With(
		wait.Do("If both clusters are in use, give this one other names and another ownerID"),
		reclaim.Remedy("If this cluster replaces that one, run"))
}
