//go:build integration

package plugin

import (
	"archive/zip"
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/integration/env/natsenv"
	"github.com/holdfast-dev/holdfast/test/sim/kubelet"
	"github.com/holdfast-dev/holdfast/test/support/realnats"
	"github.com/holdfast-dev/holdfast/test/support/testjwt"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// startNATS creates the NatsCluster demo and returns its manifest.
func (f *fixture) startNATS(replicas int, more string) string {
	text := f.startNATSController(replicas, more)
	f.Expect(f.plan(text, "Create")[0].Targets).To(gomega.HaveLen(replicas))
	f.Must(f.apply(text))
	f.awaitIdle("demo")
	return text
}

// startNATSController is startNATS without applying the manifest.
func (f *fixture) startNATSController(replicas int, more string) string {
	f.startNodes(kubelet.ServersFromEnv(f.TB))
	f.install("holdfast-nats", "cluster.image.repository=a,auth.image.repository=a,jetstream.image.repository=a,"+
		"cluster.exporter.image.repository=exporter,cluster.exporter.image.tag=custom")
	operator := natsenv.NewCluster(&f.Fixture, "--exporter-repository=exporter", "--exporter-tag=custom")
	natsenv.Run(&f.Fixture, operator, f.Namespace)
	return manifest("NatsCluster", "demo", fmt.Sprintf(`version: 2.15.4, replicas: %d, jetstream: {
		volumeClaimTemplate: {spec: {storageClassName: %s, resources: {requests: {storage: 1Gi}}}}}%s`,
		replicas, f.Namespace, more))
}

func (f *fixture) withSystemAccount() string {
	root := testjwt.NewOperator("main")
	f.CreateSecret("system", map[string]string{
		"user.creds": string(root.System.User("controller", testjwt.ClusterController())),
	})
	f.Must(f.apply(manifest("NatsOperatorTrust", "main", "operatorJWT: "+root.JWT+", systemAccountJWT: "+root.System.JWT)))
	return ", auth: {trustRef: {name: main}, systemCredentials: {secretKeyRef: {name: system, key: user.creds}}}"
}

func (f *fixture) jetStream() jetstream.JetStream {
	conn, err := nats.Connect(f.kubelet.Addr("demo-0-0"), nats.Timeout(time.Minute))
	f.Must(err)
	f.Cleanup(conn.Close)
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
	f.Must(err)
	return js
}

func TestInspectsAndExportsNATS(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	current := f.startNATS(1, ", podTemplate: {spec: {containers: [{name: nats, env: [{name: A, value: hunter2}]}]}}")
	js := f.jetStream()
	ctx := t.Context()
	f.ok(js.CreateStream(ctx, jetstream.StreamConfig{Name: "NEW_ORDERS", MaxMsgs: 77}))
	f.ok(js.CreateStream(ctx, jetstream.StreamConfig{Name: "new-orders"}))
	f.ok(js.CreateConsumer(ctx, "NEW_ORDERS", jetstream.ConsumerConfig{Durable: "billing", MaxDeliver: 5}))
	f.ok(js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "flags", History: 3}))
	f.ok(js.CreateObjectStore(ctx, jetstream.ObjectStoreConfig{Bucket: "files"}))
	f.ok(js.Publish(ctx, "NEW_ORDERS", nil))

	f.await("status", 0, "Healthy 1 of 1 ready", "demo-0 yes "+realnats.Version(), "% of 768.0 MiB "+f.node(0))
	f.expect("version", 0, "nats-cluster-controller")
	f.expect("__complete restart demo d", 0, "demo-0")
	f.expect("restart demo <<< n", cli.ExitNo, "requests can fail", "not confirmed")
	f.Expect(env.Get(f, "demo-0", &appsv1.StatefulSet{}).Spec.Template.Annotations).
		NotTo(gomega.HaveKey(gomega.HaveSuffix("restartedAt")))
	f.expect("replace demo-0 --yes", cli.ExitNo, "a standalone server has no peer")

	f.plan(current, "None")
	f.expect("plan --server-side --field-manager user -f "+f.file(strings.Replace(current, "hunter2", "b", 1)), 0,
		"value: REDACTED -> REDACTED", "Restart demo-0")
	f.await("check-node "+f.node(0), cli.ExitNo, "The only replica is on this Node", "stream $G/NEW_ORDERS")
	f.expect("check-node -o json "+f.node(1), 0, `"verdict": "Safe"`)
	f.expectReport()

	const lost = "1 message of memory stream $G/cache"
	f.ok(js.CreateStream(ctx, jetstream.StreamConfig{Name: "cache", Storage: jetstream.MemoryStorage}))
	f.ok(js.Publish(ctx, "cache", nil))
	f.expect("restart demo <<< y", cli.ExitNo, lost, "Type demo to continue")
	f.expect("plan --server-side --field-manager user -f "+f.file(strings.Replace(current, "hunter2", "b", 1)), 4, lost)
	f.expect("check-node "+f.node(0), cli.ExitNo, lost)
	f.Must(js.DeleteStream(ctx, "cache"))

	// The plugin resolves Service names itself. In this test, the controller needs the Pod's IP.
	f.Must(f.apply(manifest("NatsConnection", "demo", `servers: ["nats://demo.`+f.Namespace+`.svc:4222"]`)))
	exported := f.expect("export natsconnection/demo", 0, "maxMsgs: 77", "maxDeliver: 5", "history: 3").stdout
	f.plan(exported, "Adopt Caution")
	f.plan(manifest("NatsStream", "new-orders", "connectionRef: {name: demo}"), "Blocked")
	f.Must(f.apply(manifest("NatsConnection", "demo", `servers: ["nats://`+f.kubelet.Addr("demo-0-0")+`:4222"]`) +
		exported))

	f.runJetStreamController()
	f.await("status", 0, "NatsConsumer 1/1", "NatsKeyValue 1/1", "NatsObjectStore 1/1", "NatsStream 2/2")
	f.Expect(env.Get(f, "new-orders", &natsjetstream.NatsStream{}).Status.Server.Messages).To(gomega.BeEquivalentTo(1))
	f.expect("export natsconnection/demo", 0, "nothing to export")

	f.plan(exported, "None")
	f.plan(strings.Replace(exported, "history: 3", "history: 4", 1), "Update")
	f.plan(manifest("NatsStream", "rival", "name: NEW_ORDERS, adoptionPolicy: Adopt, connectionRef: {name: demo}"),
		"Blocked")

	f.expect("status -n mistyped", cli.ExitUnknown, "No Holdfast resources found")
	f.expect("replace demo-0 --cancel", 0, "nothing to cancel")
	f.expect("verify demo --cancel", 0, "nothing to cancel")
	f.await("repair demo-0 --yes", 0, "reports no damage")
	f.Must(f.Client.Delete(ctx, env.Get(f, "data-demo-0-0", &corev1.PersistentVolumeClaim{})))
	f.expect("restart demo <<< n", cli.ExitNo, "Warning PVC data-demo-0-0 is being deleted")

	f.unreachable.Store(true)
	f.expect("check-node "+f.node(0), cli.ExitUnknown, "port forwarding to Pod demo-0-0", "do not power off")
}

func (f *fixture) expectReport() {
	f.CreateSecret("app", map[string]string{"password": "hunter2"})
	name := filepath.Join(f.TempDir(), "report.zip")
	f.Expect(f.expect("report --server-logs "+name, 0).stderr).To(gomega.BeEmpty())

	archive, err := zip.OpenReader(name)
	f.Must(err)
	defer archive.Close()
	files := map[string]string{}

	for _, file := range archive.File {
		content, err := fs.ReadFile(archive, file.Name)
		f.Must(err)
		f.Expect(string(content)).NotTo(gomega.MatchRegexp("hunter2|aHVudGVyMg"), file.Name)
		files[file.Name] = string(content)
	}

	for file, part := range map[string]string{
		"status.txt": "demo-0", "events.txt": "NatsCluster", "natscluster/demo.yaml": "value: REDACTED",
		"pod/demo-0-0.yaml": "value: REDACTED", "nats.log": "nats://REDACTED@hub", "cluster-controller.yaml": "Deployment",
	} {
		f.Expect(files).To(gomega.HaveKeyWithValue(gomega.HaveSuffix(file), gomega.ContainSubstring(part)))
	}
}

func TestChecksAndRestartsNATS(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	current := f.startNATS(3, ", rollout: {paused: true}")
	js := f.jetStream()
	check := "check-node " + f.node(0)
	f.ok(realnats.CreateStream(t.Context(), js, jetstream.StreamConfig{Name: "ORDERS", Replicas: 3}))
	f.await(check, 0, "Stays available with 2 of 3 replicas: the JetStream meta group, stream $G/ORDERS")

	before := f.pods()
	f.expect("restart nats/demo demo-1 --timeout 1s <<< y", cli.ExitUnknown, "and continues")
	f.await("status demo", cli.ExitNo, "Action needed RollingRestart",
		"Next Set spec.rollout.paused to false to resume: kubectl patch natscluster demo")
	f.Must(f.apply(strings.Replace(current, "paused: true", "paused: false", 1)))
	f.awaitIdle("demo")
	f.Expect(f.podChanges(before)).To(gomega.ConsistOf("Restart demo-1"))

	ctx, stopWatching := context.WithCancel(t.Context())
	streams, _, watched, _ := genericiooptions.NewTestIOStreams()
	var watch sync.WaitGroup
	watch.Go(func() { cli.Run(ctx, []string{"status", "demo", "--watch", "--kubeconfig", f.kubeconfig}, streams) })

	before = f.pods()
	f.expect("restart demo --yes", 0, "RollingRestart [########----] 2/3", "The restart is complete.")
	f.Expect(f.podChanges(before)).To(gomega.HaveLen(3))

	stopWatching()
	watch.Wait()
	f.Expect(watched.String()).To(gomega.ContainSubstring("RollingRestart [####--------] 1/3"))
	f.Expect(watched.String()).To(gomega.ContainSubstring("No action is needed."))
	f.Expect(watched.String()).NotTo(gomega.MatchRegexp(`for\s+(Settled|Ready|TargetRevision):`), "gates are not split")

	f.stop("demo-2-0")
	f.await(check, cli.ExitNo, "Loses quorum with 1 of 3 replicas (down or behind: demo-2)", "stream $G/ORDERS")
	f.await("status demo", cli.ExitUnknown, "Degraded", "is not ready, run: kubectl describe pod demo-2-0")
}

func TestEphemeralConsumersMakeNoNodeUnsafe(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.startNATS(3, ", mqtt: {}")
	js := f.jetStream()
	f.ok(realnats.CreateStream(t.Context(), js, jetstream.StreamConfig{Name: "ORDERS", Replicas: 3}))
	f.ok(js.OrderedConsumer(t.Context(), "ORDERS", jetstream.OrderedConsumerConfig{}))
	origin := &jetstream.StreamSource{Name: "ORDERS"}
	f.ok(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "MIRROR", Mirror: origin, Replicas: 3}))

	bucket, err := js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "flags", Replicas: 3})
	f.Must(err)
	for range 40 {
		f.ok(bucket.WatchAll(t.Context()))
	}

	// The server keeps its own consumer of retained messages after the client has left.
	device := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + f.kubelet.Addr("demo-0-0") + ":1883"))
	f.Eventually(func() error {
		connected := device.Connect()
		<-connected.Done()
		return connected.Error()
	}).WithPolling(time.Second).Should(gomega.Succeed())

	device.Disconnect(0)

	for i := range 3 {
		f.expect("check-node "+f.node(i), 0, "Stays available with 2 of 3 replicas")
	}

	t.Log("Durable consumers are data. Only the first few are named.")
	for i := range 30 {
		f.ok(js.CreateConsumer(t.Context(), "ORDERS", jetstream.ConsumerConfig{Durable: fmt.Sprint("d", i), Replicas: 1}))
	}
	var outputs []string
	for i := range 3 {
		outputs = append(outputs, f.run("check-node "+f.node(i)).String())
	}

	f.Expect(outputs).
		To(gomega.ContainElement(gomega.MatchRegexp(`only replica is on this Node: consumer .* and \d+ more`)))

	f.expect("restart demo --yes", 0, "The restart is complete.")
}

func TestReplacesNATSServer(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.startNATS(3, f.withSystemAccount())
	old := env.Get(f, "data-demo-1-0", &corev1.PersistentVolumeClaim{}).UID
	f.expect("replace demo-1 <<< yes", 0, "demo-1 is replaced.")
	f.Expect(env.Get(f, "data-demo-1-0", &corev1.PersistentVolumeClaim{}).UID).NotTo(gomega.Equal(old))
}

// loseNode deletes the Node of a server with its disk, and returns the server's PersistentVolume.
func (f *fixture) loseNode(ordinal int) string {
	server := fmt.Sprint("demo-", ordinal)
	volume := f.PinVolume("data-"+server+"-0", f.node(ordinal))
	f.stop(server + "-0")
	f.Must(f.Client.Delete(f.Context(), &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: f.node(ordinal)}}))

	f.Eventually(func() error { // report the next Pod as the scheduler would
		pod := &corev1.Pod{}
		if err := f.Client.Get(f.Context(), f.Key(server+"-0"), pod); err != nil || pod.Spec.NodeName != "" {
			return fmt.Errorf("the old Pod has no successor yet: %w", err)
		}
		return f.Client.Status().Patch(f.Context(), pod, client.RawPatch(types.MergePatchType,
			[]byte(`{"status":{"conditions":[{"type":"PodScheduled","status":"False","reason":"Unschedulable"}]}}`)))
	}).Should(gomega.Succeed())

	f.await("status demo", cli.ExitNo, "Node "+f.node(ordinal)+", which has the volume of "+server+", no longer exists",
		"kubectl holdfast replace demo/"+server+" -n "+f.Namespace+" --lost")
	return volume
}

// reportReady sets the Ready condition of a Node, without which the plugin counts its server as down.
func (f *fixture) reportReady(ordinal int) {
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: f.node(ordinal)}}
	f.Must(f.Client.Status().Patch(f.Context(), node, client.RawPatch(types.MergePatchType,
		[]byte(`{"status":{"conditions":[{"type":"Ready","status":"True"}]}}`))))
}

// replaceLost runs the command that the status names, while a new Node takes the server's next Pod.
func (f *fixture) replaceLost(server, answer string, parts ...string) result {
	old := env.Get(f, "data-"+server+"-0", &corev1.PersistentVolumeClaim{})
	var scheduler sync.WaitGroup
	defer scheduler.Wait()
	ctx, stop := context.WithCancel(f.Context())
	defer stop()

	scheduler.Go(func() {
		_ = wait.PollUntilContextCancel(ctx, time.Second, true, func(context.Context) (bool, error) {
			pvc := &corev1.PersistentVolumeClaim{}
			return f.Client.Get(ctx, f.Key(old.Name), pvc) == nil && pvc.UID != old.UID, nil
		})
		f.kubelet.MarkSchedulable(server + "-0")
	})
	return f.expect("replace demo/"+server+" --lost <<< "+answer, 0, append(parts, server+" is replaced.")...)
}

// The controller may not patch PersistentVolumes here, so the plugin retains the volume.
func TestReplacesLostNATSServer(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.startNATS(3, "")
	js := f.jetStream()
	f.ok(realnats.CreateStream(t.Context(), js, jetstream.StreamConfig{Name: "ORDERS", Replicas: 3}))
	f.Must(realnats.Publish(t.Context(), js, "ORDERS", 1, 50))

	volume := f.loseNode(2)
	f.expect("replace demo-2 --yes", cli.ExitNo, "add --lost")
	f.await("replace demo-2 --lost <<< n", cli.ExitNo, "Only there nothing")
	f.expect("replace demo-2 --lost <<< n", cli.ExitNo, "not confirmed")
	f.Expect(f.ReclaimPolicy(volume)).To(gomega.Equal(corev1.PersistentVolumeReclaimDelete))

	output := f.replaceLost("demo-2", "y", "Only there nothing")
	f.Expect(output.String()).NotTo(gomega.ContainSubstring("DATA LOSS"))
	f.Expect(f.ReclaimPolicy(volume)).To(gomega.Equal(corev1.PersistentVolumeReclaimRetain))
	f.Must(realnats.ReadReplicas(t.Context(), js, "ORDERS", 50, "demo-0", "demo-1", "demo-2"))
}

// The operator can remove no server here, for lack of a system user and of a majority.
func TestReplacesLostNATSMajority(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	f.startNATS(3, ", systemUser: {enabled: false}")
	js := f.jetStream()
	f.ok(realnats.CreateStream(t.Context(), js, jetstream.StreamConfig{Name: "ORDERS", Replicas: 3}))
	f.Must(realnats.Publish(t.Context(), js, "ORDERS", 1, 50))
	f.Must(realnats.ReadReplicas(t.Context(), js, "ORDERS", 50, "demo-1", "demo-2", "demo-0"))

	f.reportReady(0)
	volumes := []string{f.loseNode(1), f.loseNode(2)}
	f.expect("replace demo-1 --lost <<< y", cli.ExitNo, "DATA LOSS", "Type demo-1 to continue")
	f.replaceLost("demo-1", "demo-1", "any data that exists only on server demo-1")
	f.Must(f.Client.Create(t.Context(), &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: f.node(1)}}))
	f.reportReady(1)
	f.replaceLost("demo-2", "demo-2", "any data that exists only on server demo-2")

	f.awaitIdle("demo")
	f.Must(realnats.ReadReplicas(t.Context(), js, "ORDERS", 50, "demo-0", "demo-1", "demo-2"))
	for _, volume := range volumes {
		f.Expect(f.ReclaimPolicy(volume)).To(gomega.Equal(corev1.PersistentVolumeReclaimRetain))
	}
}
