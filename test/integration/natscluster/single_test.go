//go:build integration

package natscluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/support/poll"
	"github.com/holdfast-dev/holdfast/test/support/ports"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// The data of a standalone JetStream server can be reused only by another standalone server.
func TestSingleServer(t *testing.T) {
	t.Parallel()
	l := start(t)
	l.Add(withJetStream("solo", 1))
	cluster := l.untilSteady("solo")
	if leader := cluster.Status.JetStream.MetaLeader; leader != "" {
		t.Errorf("%s leads a meta group", leader)
	}

	fill(t, l.clientURL("solo-0"), 1)

	cluster.Spec.Replicas = 3
	err := l.Client.Update(t.Context(), cluster)
	if !apierrors.IsInvalid(err) {
		t.Errorf("1 to 3 servers: apierrors.IsInvalid(err) = false, want true; err = %v", err)
	}
	if !strings.Contains(err.Error(), "spec.replicas") {
		t.Errorf(`1 to 3 servers: err = %q, want it to contain "spec.replicas"`, err)
	}
	if !strings.Contains(err.Error(), "Scale from or to one server") {
		t.Errorf(`1 to 3 servers: err = %q, want it to contain "Scale from or to one server"`, err)
	}

	// Admission cannot see the retained PVC, so the controller has to block this.
	l.forceDelete("solo")
	l.Eventually(l.processes).Should(gomega.BeEmpty())

	l.Add(withJetStream("solo", 3))
	blocked := l.until("solo", "blocked", reason(v1beta1.ConditionProgressing, v1beta1.ReasonInvalidSpec))
	message := condition(blocked, v1beta1.ConditionProgressing).Message
	if !strings.Contains(message,
		"spec.replicas is 3") {
		t.Errorf(`message = %q, want it to contain "spec.replicas is 3"`, message)
	}
	if !strings.Contains(message, "solo-0") {
		t.Errorf(`message = %q, want it to contain "solo-0"`, message)
	}
	if !strings.Contains(message, "Set spec.replicas to 1") {
		t.Errorf(`message = %q, want it to contain "Set spec.replicas to 1"`, message)
	}

	for _, list := range []client.ObjectList{
		&appsv1.StatefulSetList{}, &corev1.ConfigMapList{}, &corev1.ServiceList{}, &corev1.SecretList{},
	} {
		if found := l.labelled(list); len(found) > 0 {
			t.Errorf("while blocked: %v", found)
		}
	}

	l.change("solo", func(spec *v1beta1.NatsClusterSpec) { spec.Replicas = 1 })
	l.untilSteady("solo")
	expectStoredMessages(t, l.clientURL("solo-0"))
}

// labelled returns the names of the listed objects that carry the cluster label.
func (l *lab) labelled(list client.ObjectList) []string {
	l.Helper()
	if err := l.Client.List(l.Context(), list, client.InNamespace(l.Namespace),
		client.HasLabels{v1beta1.LabelCluster}); err != nil {
		l.Fatal(err)
	}

	content, err := json.Marshal(list)
	if err != nil {
		l.Fatal(err)
	}
	var objects struct {
		Items []struct {
			Metadata struct{ Name string }
		}
	}
	if err := json.Unmarshal(content, &objects); err != nil {
		l.Fatal(err)
	}
	var names []string
	for _, item := range objects.Items {
		names = append(names, fmt.Sprintf("%T %s", list, item.Metadata.Name))
	}
	return names
}

// Documents the nats-server behaviour that justifies blocking this change. If a later version keeps the streams, this
// test fails and the restriction can be lifted.
func TestOneServerToThreeLosesStreams(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()
	dir := t.TempDir()
	port := ports.Reserve(t, 6)
	routes := fmt.Sprintf("nats://127.0.0.1:%d,nats://127.0.0.1:%d,nats://127.0.0.1:%d", port[3], port[4], port[5])
	store := func(i int) string { return filepath.Join(dir, fmt.Sprint(i)) }
	single := []string{"-a", "127.0.0.1", "-p", fmt.Sprint(port[0]), "-n", "s0", "-js", "-sd", store(0)}

	stop := serve(t, single)
	url := fmt.Sprintf("nats://127.0.0.1:%d", port[0])
	poll.Eventually(t, wait, "the single server", func(context.Context) error { return answers(port[0]) })

	fill(t, url, 1)
	stop()
	stop = serve(t, single)
	poll.Eventually(t, wait, "the single server again", func(context.Context) error { return answers(port[0]) })
	expectStoredMessages(t, url) // a restart alone loses nothing

	stop()

	for i := range 3 {
		serve(t, []string{"-a", "127.0.0.1", "-p", fmt.Sprint(port[i]), "-n", fmt.Sprintf("s%d", i), "-js", "-sd", store(i),
			"-cluster_name", "c", "-cluster", fmt.Sprintf("nats://127.0.0.1:%d", port[3+i]), "-routes", routes})
	}
	poll.Eventually(t, wait, "three servers", func(context.Context) error { return answers(port[0]) })

	js, end := connect(t, url)
	defer end()
	poll.Eventually(t, wait, "a JetStream without the stream", func(context.Context) error {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := js.Stream(ctx, "KEEP")
		if errors.Is(err, jetstream.ErrStreamNotFound) {
			return nil
		}
		return fmt.Errorf("the stream: %w", errors.Join(err, errors.New("is there or cannot be requested")))
	})

	poll.Eventually(t, wait, "the stream's directory gone", func(context.Context) error {
		found, err := filepath.Glob(filepath.Join(store(0), "jetstream", "*", "streams", "KEEP"))
		if len(found) > 0 {
			return fmt.Errorf("%v is there", found)
		}
		return err
	})
}

// serve runs a nats-server until stop is called, or the test ends.
func serve(t *testing.T, args []string) (stop func()) {
	t.Helper()
	program := os.Getenv("HOLDFAST_NATS_SERVER")
	if program == "" {
		t.Fatal("HOLDFAST_NATS_SERVER is not set: it names the nats-server to start; run the tests through make")
	}

	var output bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Stdout = &output
	cmd.Stderr = &output
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	stopped := false
	stop = func() {
		if !stopped {
			stopped = true
			_ = cmd.Process.Signal(syscall.SIGTERM)
			_ = cmd.Wait()
		}
	}
	t.Cleanup(func() {
		stop()
		if t.Failed() {
			t.Logf("%v wrote:\n%s", args, output.String())
		}
	})
	return stop
}

func answers(port int) error {
	connection, err := net.DialTimeout("tcp", fmt.Sprintf("127.0.0.1:%d", port), time.Second)
	if err == nil {
		_ = connection.Close()
	}
	return err
}

// A server with the only replica of a stream on ephemeral storage restarts only when forced.
func TestRestartWithoutPVC(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := start(t)
	cluster := withJetStream("brief", 1)
	cluster.Spec.JetStream = &v1beta1.JetStream{Ephemeral: new(true)}

	l.Add(cluster)
	l.untilSteady("brief")

	fill(t, l.clientURL("brief-0"), 1)
	before := l.processes()
	l.change("brief", func(s *v1beta1.NatsClusterSpec) { s.JetStream.SyncInterval = "10s" })

	blocked := l.until("brief", "blocked", func(c *v1beta1.NatsCluster) bool {
		return c.Status.Rollout != nil && c.Status.Rollout.Gate != nil &&
			c.Status.Rollout.Gate.WaitingFor == v1beta1.GateEvacuated
	})
	message := condition(blocked, v1beta1.ConditionProgressing).Message

	if !strings.Contains(message, "$G/KEEP") {
		t.Errorf(`message = %q, want it to contain "$G/KEEP"`, message)
	}
	if !strings.Contains(message, "force-step=brief-0") {
		t.Errorf(`message = %q, want it to contain "force-step=brief-0"`, message)
	}
	expectStoredMessages(t, l.clientURL("brief-0"))
	if after := l.processes(); after["brief-0"] != before["brief-0"] {
		t.Errorf("%v ran, now %v", before, after)
	}

	l.edit(blocked, func(o client.Object) { o.SetAnnotations(map[string]string{v1beta1.AnnotationForceStep: "brief-0"}) })
	l.untilSteady("brief")
	if after := l.processes(); after["brief-0"] == before["brief-0"] {
		t.Error("force-step did not restart the server")
	}
}
