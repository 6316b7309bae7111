//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

const (
	natsNamespace = "demo"
	name          = "demo" // the NatsCluster of the sample
	natsSample    = "config/samples/quickstart.yaml"
	newMemory     = "8Gi"
	oldVersion    = "2.15.2"
	newVersion    = "2.15.4" // the sample's

	// sampleReplicas is the size of both quickstart samples.
	sampleReplicas = 3

	// minimum is the number of acknowledged messages needed for a meaningful result.
	minimum = 1000
)

// natsSystem has no exporter, which the demo does not show.
var natsSystem = framework.NATS().With("jetstream").WithoutExporter()

// tourNATS changes the memory limit, upgrades nats-server while a Kubernetes node loses power, and balances the
// leaders.
func tourNATS(ctx context.Context, e *framework.Env) error {
	if err := e.LoadImages(ctx, images.NATSServer(oldVersion)); err != nil {
		return err
	}
	load, err := createNATS(ctx, e, oldVersion, sampleReplicas)
	if err != nil {
		return err
	}
	candidates, err := e.ServersAwayFrom(ctx, natsNamespace, v1beta1.LabelServer, "ledger")
	if err != nil {
		return err
	}
	reported, err := e.Box.NATSVersion(ctx, newVersion)
	if err != nil {
		return err
	}

	changes := []*natsChange{memoryChange(oldVersion), {
		name: "nats-server to " + reported, patch: fmt.Sprintf(`{"spec":{"version":%q}}`, newVersion),
		version: reported, lost: &outage{candidates: candidates},
	}}
	for _, change := range changes {
		logf("changing %s", change.name)
		if err := change.apply(ctx, e, natsNamespace, load); err != nil {
			return err
		}
	}

	if err := balanceNATS(ctx, e); err != nil {
		return err
	}

	report, err := cutPowerAndVerifyNATS(ctx, e, load)
	if err != nil {
		return err
	}
	return reportNATS(os.Stdout, report, changes)
}

// createNATS applies the quickstart sample with the given version and size, and starts the load generator.
func createNATS(ctx context.Context, e *framework.Env, version string, replicas int) (*ledger.Client, error) {
	reported, err := e.Box.NATSVersion(ctx, version)
	if err != nil {
		return nil, err
	}

	logf("applying %s with %d servers, nats-server %s and no exporter", natsSample, replicas, reported)
	err = e.Apply(ctx, natsNamespace, os.DirFS(e.Box.Root), natsSample,
		"version: "+newVersion, "version: "+version+"\n  exporter: {enabled: false}",
		fmt.Sprint("replicas: ", sampleReplicas), fmt.Sprint("replicas: ", replicas))
	if err != nil {
		return nil, err
	}
	if _, err := watch(ctx, e, natsNamespace, 4*time.Minute, nil); err != nil {
		return nil, err
	}
	logf("creating a replicated stream with a NatsStream")
	if err := e.DeclareLedgerStream(ctx, natsNamespace); err != nil {
		return nil, err
	}
	logf("starting producers and consumers that record every acknowledged message")
	cluster, err := e.Get(ctx, natsNamespace, name)
	if err != nil {
		return nil, err
	}
	return startClients(ctx, e, func() (*ledger.Client, error) {
		return e.StartLedger(ctx, natsNamespace, cluster.Status.Endpoints.Client, fmt.Sprint("--minimum=", minimum))
	})
}

// natsChange is one edit of the NatsCluster and its observed result.
type natsChange struct {
	name, patch string
	// version is the version that every server must report afterwards.
	version string
	// lost, if set, is an outage to inject during the rollout.
	lost *outage

	restarts      steps
	before, after map[string]server
}

type server struct {
	// pod is the UID of the server's Pod.
	pod     string
	created time.Time
	version string
}

func memoryChange(version string) *natsChange {
	patch := fmt.Sprintf(`{"spec":{"resources":{"limits":{"memory":%q}}}}`, newMemory)
	return &natsChange{name: "memory limit to " + newMemory, patch: patch, version: version}
}

// cutPowerAndVerifyNATS cuts the power, stops the load generator and returns its report.
func cutPowerAndVerifyNATS(ctx context.Context, e *framework.Env, load *ledger.Client) (ledger.Report, error) {
	if err := cutPower(ctx, e, framework.NATS(), natsNamespace, load); err != nil {
		return ledger.Report{}, err
	}
	logf("verifying every acknowledged message")
	return load.Finish(ctx)
}

// apply patches the NatsCluster and watches it until it is up to date.
func (a *natsChange) apply(ctx context.Context, e *framework.Env, namespace string, load *ledger.Client) (err error) {
	a.before, err = running(ctx, e, namespace)
	if err != nil {
		return err
	}
	if err := load.Mark(ctx, a.name); err != nil {
		return err
	}
	if err := editNATS(ctx, e, namespace, a.patch); err != nil {
		return err
	}
	a.restarts, err = watch(ctx, e, namespace, 8*time.Minute, a.lost)
	if err != nil {
		return err
	}
	if err := load.EndAfterMinimumWrites(ctx); err != nil {
		return err
	}
	a.after, err = running(ctx, e, namespace)
	return err
}

func editNATS(ctx context.Context, e *framework.Env, namespace, patch string) error {
	cluster := &v1beta1.NatsCluster{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}
	return e.Client.Patch(ctx, cluster, client.RawPatch(types.MergePatchType, []byte(patch)),
		client.FieldOwner(framework.FieldOwner))
}

// running returns the Pod and version of each server. It does not query the servers, because their NetworkPolicy
// admits only the operator.
func running(ctx context.Context, e *framework.Env, namespace string) (map[string]server, error) {
	pods, err := e.Pods(ctx, namespace, name)
	if err != nil {
		return nil, err
	}
	cluster, err := e.Get(ctx, namespace, name)
	if err != nil {
		return nil, err
	}
	found := map[string]server{}
	for _, status := range cluster.Status.Servers {
		pod := pods[status.Name+"-0"]
		found[status.Name] = server{pod: string(pod.UID), created: pod.CreationTimestamp.Time, version: status.Version}
	}
	return found, nil
}
