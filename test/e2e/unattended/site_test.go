//go:build linux && e2e

// Package unattended_test takes Kubernetes Nodes away from NATS and Garage, with their disks, while clients write. The
// tests need root and HOLDFAST_FULL=1.
package unattended_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	apiwait "k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/test/cluster/images"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/framework/garageenv"
	"github.com/holdfast-dev/holdfast/test/ledger"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// clientNode runs the operators, and the load generators, which keep their records in memory.
const clientNode = "node-0"

var (
	serverNodes = []string{"node-1", "node-2", "node-3"}
	// spareNodes are off and unknown to Kubernetes until a test adds them.
	spareNodes = []string{"node-4", "node-5", "node-6"}
)

func TestMain(m *testing.M) { framework.Main(m) }

// A site is one NATS and one Garage cluster under load, each with one member on every one of serverNodes.
type site struct {
	*framework.Test
	garage           *garageenv.Test
	natsLoad, s3Load *ledger.Client
	// variables are the replacements in the manifests.
	variables []string
}

const (
	withAutomaticRecovery    = true
	withoutAutomaticRecovery = false
)

// start creates the site in a cluster of its own. With automatic recovery, the grace period is 30 seconds.
func start(t *testing.T, name string, spares int, automatic bool) *site {
	t.Helper()
	tier.FullOnly(t)
	value := fmt.Sprint("automaticRecovery.enabled=", automatic)
	nats := framework.NATS().WithoutExporter().WithValues(value)
	garage := framework.GarageFastClock().WithValues(value)

	shard := &framework.Shard{Name: name, Nodes: 1 + len(serverNodes) + spares, Bare: true}
	s := &site{Test: shard.StartAlone(t, nats)}
	s.Must(s.LoadImages(s.Context(), append(garage.Images(s.Box), images.Ledger)...))
	for _, node := range spareNodes[:spares] {
		s.Must(s.Cluster.StopNode(s.Context(), node))
		s.kubectl("delete", "node", node)
	}
	s.Without(serverNodes, func() {
		s.Must(s.Use(s.Context(), nats))
		s.Must(s.Use(s.Context(), garage))
	})
	s.garage = garageenv.Wrap(s.Beside(garage))

	var url string
	var store *v1beta2.GarageCluster
	s.variables = []string{"$AUTOMATIC", strconv.FormatBool(automatic), "$IMAGE", images.ShortDelayGarage()}

	s.Without([]string{clientNode}, func() {
		s.ApplyManifest("nats.yaml", s.variables...)
		s.garage.ApplyManifest("garage.yaml", s.variables...)
		url = s.UpToDate(5 * time.Minute).Status.Endpoints.Client
		store = s.garage.Until(5*time.Minute, "ready", garageenv.Ready)
	})

	s.Without(serverNodes, func() {
		var err error
		s.natsLoad, err = s.StartLedger(s.Context(), s.Namespace, url, "--rate=1")
		s.Must(err)
		s.s3Load = s.garage.StartLoad(store, "--rate=0.5")
	})

	s.kubectl("cordon", clientNode)

	s.reapply()
	s.untilHealthy(3 * time.Minute)
	return s
}

func (s *site) kubectl(args ...string) {
	s.Helper()
	_, err := s.Kubectl(s.Context(), args...)
	s.Must(err)
}

// logf logs with the time of day, so that the log shows how long each step took.
func (s *site) logf(format string, args ...any) {
	s.Helper()
	s.Logf("%s %s", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

// addNode starts a node and waits until it has registered and is Ready.
func (s *site) addNode(name string) {
	s.Helper()
	s.Must(s.Cluster.StartNode(s.Context(), name))
	s.Must(framework.Until(s.Context(), 2*time.Minute, name+" to be ready", func(ctx context.Context) (bool, string) {
		node := &corev1.Node{}
		err := s.Client.Get(ctx, client.ObjectKey{Name: name}, node)
		return err == nil && framework.NodeReady(node), fmt.Sprint(err)
	}))
}

// removeNode cuts a node off without a shutdown, and deletes its Node object.
func (s *site) removeNode(name string) {
	s.Helper()
	s.Must(s.Cluster.KillNode(s.Context(), name))
	s.kubectl("delete", "node", name)
}

// Dial implements nats.CustomDialer.
func (s *site) Dial(network, address string) (net.Conn, error) {
	return s.Cluster.Dial(s.Context(), network, address)
}

// podOf returns the Pod of a NATS server.
func (s *site) podOf(server string) *corev1.Pod {
	s.Helper()
	pod := &corev1.Pod{}
	s.Must(s.Client.Get(s.Context(), client.ObjectKey{Namespace: s.Namespace, Name: server + "-0"}, pod))
	return pod
}

// connect connects to a NATS server. The caller closes the connection.
func (s *site) connect(server string) jetstream.JetStream {
	s.Helper()
	connection, err := nats.Connect(s.podOf(server).Status.PodIP, nats.SetCustomDialer(s), nats.Timeout(time.Minute))
	s.Must(err)
	js, err := jetstream.New(connection, jetstream.WithDefaultTimeout(time.Minute))
	s.Must(err)
	return js
}

// A report is the part of a status that both kinds share.
type report struct {
	waits    common.Waits
	recovery common.AutomaticRecoveryStatus
	healthy  bool
	isNATS   bool
}

// reports returns the statuses of NATS and of Garage.
func (s *site) reports(ctx context.Context) ([]report, error) {
	nats, err := s.Get(ctx, s.Namespace, "demo")
	if err != nil {
		return nil, err
	}
	garage, err := s.garage.Garage().Get(ctx, s.garage.Namespace)
	if err != nil {
		return nil, err
	}

	upToDate, _ := framework.UpToDate(nats)
	ready, _ := garageenv.Ready(garage)
	replicated := meta.IsStatusConditionTrue(garage.Status.Conditions, v1beta2.ConditionFullyReplicated)
	return []report{
		{waits: nats.Status.Waits, recovery: nats.Status.AutomaticRecovery, healthy: upToDate, isNATS: true},
		{waits: garage.Status.Waits, recovery: garage.Status.AutomaticRecovery, healthy: ready && replicated},
	}, nil
}

// until waits until the reports of both systems satisfy the predicate, and returns them.
func (s *site) until(within time.Duration, what string, holds func(report) bool) (reports []report) {
	s.Helper()
	s.Must(framework.Until(s.Context(), within, what, func(ctx context.Context) (bool, string) {
		var err error
		reports, err = s.reports(ctx)
		if err != nil {
			return false, err.Error()
		}
		return holds(reports[0]) && holds(reports[1]),
			fmt.Sprintf("NATS: %s. Garage: %s", wait.Message(reports[0].waits), wait.Message(reports[1].waits))
	}))

	s.logf("saw %s", what)
	return reports
}

// untilHealthy waits until both systems are healthy, and their budgets allow an eviction.
func (s *site) untilHealthy(within time.Duration) {
	s.Helper()
	s.until(within, "both systems healthy", func(r report) bool { return r.healthy })

	s.Must(framework.Until(s.Context(), 2*time.Minute, "the budgets to open", func(ctx context.Context) (bool, string) {
		var budgets policyv1.PodDisruptionBudgetList
		err := s.Client.List(ctx, &budgets)
		for _, budget := range budgets.Items {
			if budget.Namespace != framework.Namespace && budget.Status.DisruptionsAllowed == 0 {
				return false, budget.Name + " is closed"
			}
		}
		return err == nil, fmt.Sprint(err)
	}))
}

// pvcsOn returns the PVCs of both systems that were provisioned on the node.
func (s *site) pvcsOn(node string) []corev1.PersistentVolumeClaim {
	s.Helper()
	var list corev1.PersistentVolumeClaimList
	s.Must(s.Client.List(s.Context(), &list))
	return slices.DeleteFunc(list.Items, func(pvc corev1.PersistentVolumeClaim) bool {
		return pvc.Annotations["volume.kubernetes.io/selected-node"] != node
	})
}

// expectKept checks that the volumes of the PVCs still exist, and that no other PVC can bind them.
func (s *site) expectKept(pvcs []corev1.PersistentVolumeClaim) {
	s.Helper()
	for _, pvc := range pvcs {
		volume := &corev1.PersistentVolume{}
		s.Must(s.Client.Get(s.Context(), client.ObjectKey{Name: pvc.Spec.VolumeName}, volume))
		if volume.Status.Phase != corev1.VolumeReleased || volume.DeletionTimestamp != nil {
			s.Errorf("the old volume of %s is %s, deleted at %v", pvc.Name, volume.Status.Phase, volume.DeletionTimestamp)
		}
	}
}

// verifyLoad checks that both systems still accept writes, and have lost none.
func (s *site) verifyLoad() {
	s.Helper()
	s.verifyNATSLoad()
	s.verifyS3Load()
}

func (s *site) verifyNATSLoad() {
	s.Helper()
	s.UntilWritesProgress(s.natsLoad)
	s.logf("NATS acknowledged %d writes", s.ExpectLoadIntact(s.natsLoad).Acknowledged)
}

func (s *site) verifyS3Load() {
	s.Helper()
	s.garage.UntilWritesProgress(s.s3Load)
	objects := s.garage.ExpectLoadIntact(s.s3Load)
	s.garage.ExpectReadThrough(objects, 3)
	s.logf("Garage acknowledged %d writes", objects.Acknowledged)
}

// reapply applies the unchanged manifests every 20 seconds until the test ends, as a GitOps tool does.
func (s *site) reapply() {
	go apiwait.UntilWithContext(s.Context(), func(ctx context.Context) {
		// An error only delays the next attempt.
		_ = s.Apply(ctx, s.Namespace, os.DirFS("testdata"), "nats.yaml", s.variables...)
		_ = s.Apply(ctx, s.garage.Namespace, os.DirFS("testdata"), "garage.yaml", s.variables...)
	}, 20*time.Second)
}
