//go:build integration

package speed

import (
	"bytes"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

// exitNo is the plugin's exit code for a command that has worked, and whose answer is negative.
const exitNo = 2

// plugin runs a command of the plugin, which must end with one of the exit codes.
func (l *lab) plugin(line string, codes ...int) {
	l.Helper()
	arguments := append(strings.Fields(line), "--namespace="+l.Namespace)
	command := exec.CommandContext(l.Context(), l.programs.path(l.Test, "kubectl-holdfast"), arguments...)
	command.Env = []string{"KUBECONFIG=" + l.kubeconfig, "HOME=" + filepath.Dir(l.kubeconfig)}
	var output bytes.Buffer
	command.Stdout = &output
	command.Stderr = &output

	err := l.runProgram(command)
	l.Expect(command.ProcessState.ExitCode()).
		To(gomega.BeElementOf(append(codes, 0)), "%s: %v\n%.3000s", line, err, output.String())
}

// listing returns a bare client that lists the resources of some kinds.
func listing(kinds ...string) func(*lab) {
	return func(l *lab) {
		l.concurrently(len(kinds), func(i int) error {
			return l.bareAPI.List(l.Context(), l.emptyList(kinds[i]), client.InNamespace(l.Namespace))
		})
	}
}

// dryRun returns a bare client that applies manifests with --dry-run=server.
func dryRun(manifests []*object) func(*lab) {
	return func(l *lab) {
		l.concurrently(len(manifests), func(i int) error {
			manifest := client.ApplyConfigurationFromUnstructured(manifests[i].DeepCopy())
			return l.bareAPI.Apply(l.Context(), manifest, client.DryRunAll, client.FieldOwner("bare"), client.ForceOwnership)
		})
	}
}

// installation runs three controllers with the given number of buckets, keys, streams, consumers and users. It measures
// their steady state, and the commands of the plugin that need no cluster with Pods.
func installation(l *lab, size int) {
	g := l.withGarage()
	j := l.withJetStream()
	a := l.withAuth()
	changes := slices.Concat(times(size, g.newPair), times(size, j.streams().create), times(size, j.consumers().create),
		times((size+usersPerAccount-1)/usersPerAccount, a.newAccount), times(size, a.newUser))

	var manifests []*object
	var text, nack strings.Builder
	for _, c := range changes {
		for _, o := range c.objects {
			manifests = append(manifests, o.DeepCopy())
			fmt.Fprintf(&text, "---\n%s", must.Get(yaml.Marshal(o.Object)))
		}
	}
	for i := range size {
		fmt.Fprintf(&nack, "---\n{apiVersion: jetstream.nats.io/v1beta2, kind: Stream, metadata: {name: s%d}, "+
			"spec: {name: S%[1]d, subjects: [s%[1]d]}}\n", i)
	}

	l.perform(creation, changes)
	l.programs.path(l.Test, "kubectl-holdfast")
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: l.Namespace}}
	l.Must(l.Client.Create(l.Context(), node))

	listAll := listing("GarageCluster", "GarageBucket", "GarageKey", "NatsConnection", "NatsStream", "NatsConsumer",
		"NatsAccount", "NatsUser")
	for _, command := range []struct {
		step, line string
		bare       func(*lab)
	}{
		{step: "status", line: "status", bare: listAll},
		{step: "status-one", line: "status natsstream/stream-0", bare: listing("NatsConnection")},
		{step: "audit", line: "audit", bare: listAll},
		{step: "usage", line: "usage", bare: listAll},
		{step: "check-node", line: "check-node " + node.Name, bare: listing("GarageCluster", "NatsCluster")},
		{step: "report", line: "report " + filepath.Join(l.TempDir(), "report.zip"), bare: listAll},
		{step: "export-streams", line: "export natsconnection/demo --all", bare: listing("NatsStream", "NatsConsumer")},
		{step: "export-buckets", line: "export garagecluster/demo --all", bare: listing("GarageBucket", "GarageKey")},
		{step: "import", line: "import nack --nats-url nats://nats -f " + l.writeFile("nack.yaml", nack.String())},
		{step: "plan", line: "plan -f " + l.writeFile("all.yaml", text.String()), bare: dryRun(manifests)},
		{step: "version", line: "version"},
		{step: "release", line: "release natsconsumer/consumer-0"},
	} {
		l.compareIfSelected(command.step, func(l *lab) { l.plugin(command.line, exitNo) }, command.bare)
	}

	const resync = 66 * time.Second // the longest interval between two reconciles of a resource
	l.compareIfSelected("steady", func(*lab) { <-time.After(resync) }, nil)
}
