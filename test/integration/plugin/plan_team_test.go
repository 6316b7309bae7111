//go:build integration

package plugin

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/test/integration/env"
)

const pluginName = "kubectl-holdfast"

// runAsPlugin makes the test binary the plugin, if it was started under that name.
func runAsPlugin() {
	if filepath.Base(os.Args[0]) == pluginName {
		streams := genericiooptions.IOStreams{In: os.Stdin, Out: os.Stdout, ErrOut: os.Stderr}
		os.Exit(cli.Run(context.Background(), os.Args[1:], streams))
	}
}

// newShell returns a function that runs a command in dir, with the real kubectl and the plugin on its PATH.
func (f *fixture) newShell(dir, kubeconfig string) func(command string) result {
	home := f.TempDir()
	self, err := os.Executable()
	f.Must(err)
	f.Must(os.Symlink(self, filepath.Join(home, pluginName)))
	path := strings.Join([]string{home, os.Getenv("KUBEBUILDER_ASSETS"), os.Getenv("PATH")}, ":")

	return func(command string) result {
		var stdout, stderr strings.Builder
		shell := exec.CommandContext(f.Context(), "sh", "-c", command)
		shell.Dir = dir
		shell.Env = []string{"HOME=" + home, "PATH=" + path, "KUBECONFIG=" + kubeconfig}
		shell.Stdout = &stdout
		shell.Stderr = &stderr
		_ = shell.Run() // the result has the exit code
		return result{code: shell.ProcessState.ExitCode(), stdout: stdout.String(), stderr: stderr.String()}
	}
}

// editRole returns a chart's edit role as a Role, which is what a RoleBinding makes of it.
func (f *fixture) editRole(chart, values string) client.Object {
	text, err := exec.CommandContext(f.Context(), os.Getenv("HOLDFAST_HELM"), "template", chart, "../../../charts/"+chart,
		"--set", values).CombinedOutput()
	f.Expect(err).NotTo(gomega.HaveOccurred(), string(text))
	for _, object := range env.Decode(f.TB, text) {
		if object.GetKind() == "ClusterRole" && object.GetName() == chart+"-edit" {
			object.SetKind("Role")
			object.SetNamespace(f.Namespace)
			return object
		}
	}
	f.Fatal("the chart has no edit role")
	return nil
}

// startOrders creates a stream with 100 messages, and returns its manifest.
func (f *fixture) startOrders() string {
	js := f.connectToExternalNATS()
	orders := manifest("NatsStream", "orders", `connectionRef: {name: demo}, subjects: ["orders.>"]`)
	f.Must(f.apply(orders))
	f.await("status", 0, "NatsStream 1/1")
	for range 100 {
		f.ok(js.Publish(f.Context(), "orders.new", nil))
	}

	orders = withSpec(orders, "description: counted") // the edit refreshes the status
	f.Must(f.apply(orders))
	f.AwaitStatus("NatsStream", "orders", "server: {messages: 100}")
	return orders
}

func withSpec(text, field string) string {
	return strings.Replace(text, "spec: {", "spec: {"+field+", ", 1)
}

func TestTeamPlansWithTheEditRoles(t *testing.T) {
	f := newFixture(t)
	orders := f.startOrders()
	platform := f.Env.Namespace(t)
	shared := "clusterRef: {name: garage, namespace: " + platform + "}"
	existing := orders + manifest("GarageBucket", "old", shared) + manifest("GarageKey", "old", shared)
	f.Must(f.apply(existing))

	team := f.Env.UserWithRole(t, f.editRole("holdfast-garage", "controller.image.repository=a"),
		f.editRole("holdfast-nats", "cluster.image.repository=a,auth.image.repository=a,jetstream.image.repository=a"))
	f.kubeconfig = env.Kubeconfig(t, team, f.Namespace)
	f.Expect(f.await("plan -f "+f.file(existing), 0, "3 unchanged").stderr).To(gomega.BeEmpty())

	added := f.expect("plan -f "+f.file(existing+manifest("NatsStream", "audit", "connectionRef: {name: demo}")+
		manifest("GarageBucket", "data", shared)), cli.ExitUnknown, "Create audit", "Create data", "3 unchanged",
		"needs permission to list pods in namespace "+f.Namespace, "garageclusters in namespace "+platform)
	f.Expect(added.String()).NotTo(gomega.MatchRegexp("not ready|Warning"))

	refunds := manifest("NatsStream", "refunds", "connectionRef: {name: demo}, subjects: [orders.refund]")
	f.expect("plan -f "+f.file(refunds), cli.ExitNo,
		"Blocked Subject orders.refund overlaps orders.> of NatsStream orders")
	f.expect("plan -f "+f.file(withSpec(orders, "maxMsgs: 10")), cli.ExitLoss, "90 messages of stream orders")
	f.expect("plan -f "+f.file(withSpec(orders, "maxAge: 1h")), cli.ExitUnknown,
		"Unknown The change of maxAge may delete data. The amount was not checked",
		"AtRisk an unknown number of messages of stream orders")
	f.expect("plan -o json -f "+f.file(withSpec(orders, "maxAge: 1h")), cli.ExitUnknown, `"atRisk"`)
	f.Expect(f.expect("plan -f "+f.file(withSpec(orders, "maxMsgs: 1000")), cli.ExitUnknown, "Update").stdout).
		NotTo(gomega.MatchRegexp("Discard|DATA LOSS"))
	f.Expect(f.expect("plan -f "+f.file(withSpec(orders, "duplicates: 1m")), cli.ExitUnknown, "Update").stdout).
		NotTo(gomega.MatchRegexp("Discard|AtRisk"))

	f.expect("plan -f "+f.file(strings.Replace(orders, "counted", "renamed", 1)), 0, "Update")
	f.expect("plan -f "+f.file(manifest("NatsCluster", "own", "version: 2.15.4, replicas: 3")), cli.ExitUnknown,
		"Create own", "needs permission to list deployments in all namespaces")
}

func TestPlanNamesThePermissionThatKeepsItFromTheServers(t *testing.T) {
	f := newFixture(t)
	f.Namespace = f.Env.PrivilegedNamespace(t)
	const address = "127.0.0.1" // the plugin finds the Pod, and is refused before it connects
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace, Name: "nats"},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "nats", Image: "nats"}}},
	}
	f.Add(pod)
	pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, PodIP: address}
	f.Must(f.Client.Status().Update(f.Context(), pod))
	f.Must(f.apply(manifest("NatsConnection", "pod", `servers: ["nats://`+address+`:1"]`) +
		manifest("NatsConnection", "service", `servers: ["nats://demo.servers.svc:4222"]`) +
		manifest("NatsConnection", "login", `servers: ["nats://`+address+`:1"], token: {secretKeyRef: {name: a}}`)))

	f.become(&rbacv1.Role{ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace}, Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"list"}},
		{
			APIGroups: []string{"nats.mikluko.io", "jetstream.nats.mikluko.io"},
			Resources: []string{"*"},
			Verbs:     []string{"get", "list", "create", "patch"},
		},
	}})
	for connection, permission := range map[string]string{
		"pod":                        "pods/portforward in namespace " + f.Namespace,
		"service":                    "get services in namespace servers",
		"login":                      "get secrets in namespace " + f.Namespace,
		"shared, namespace: servers": "list natsreferencegrants in namespace servers",
	} {
		text := numbered(3, "NatsStream", "s", "connectionRef: {name: "+connection+"}")
		r := f.expect("plan -f "+f.file(text), cli.ExitUnknown, "Create s0", "Create s2", permission)
		f.Expect(strings.Count(r.stdout, "Unknown")).To(gomega.Equal(1))
		f.Expect(r.String()).NotTo(gomega.ContainSubstring("not ready"))
	}
}

func TestPlanOfATeamsScheduleNamesTheTeamsMissingPermission(t *testing.T) {
	f := newFixture(t)
	f.become(&rbacv1.Role{ObjectMeta: metav1.ObjectMeta{Namespace: f.Namespace}, Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"list"}},
		{APIGroups: []string{"backup.holdfast.dev"}, Resources: []string{"*"}, Verbs: []string{"get", "create", "patch"}},
	}})
	schedule := manifest("HoldfastBackupSchedule", "daily", `schedule: "0 2 * * *",
		destination: {persistentVolumeClaim: {claimName: backups}},
		sources: {garage: [{clusterRef: {name: garage, namespace: platform}}]}`)

	r := f.expect("plan -f "+f.file(schedule), cli.ExitUnknown, "list garagereferencegrants in namespace platform")

	f.Expect(r.String()).NotTo(gomega.ContainSubstring("watchNamespaces"))
}

func TestDocumentedCIJobRunsWithItsRole(t *testing.T) {
	f := newFixture(t)
	orders := f.startOrders()
	const page = "plan-in-ci.md"
	text, err := os.ReadFile("../../../docs/how-to/" + page)
	f.Must(err)
	var pipeline struct {
		Plan struct {
			Script       []string `json:"script"`
			AllowFailure struct {
				ExitCodes []int `json:"exit_codes"`
			} `json:"allow_failure"`
		} `json:"plan"`
	}
	f.Must(yaml.UnmarshalStrict(regexp.MustCompile("(?s)```yaml\n(plan:.*?)```").FindSubmatch(text)[1], &pipeline))
	f.Expect(pipeline.Plan.AllowFailure.ExitCodes).To(gomega.ConsistOf(cli.ExitUnknown))

	role := env.Pages(t)[page][0]
	role.SetNamespace(f.Namespace)
	dir := t.TempDir()
	f.Must(os.Mkdir(filepath.Join(dir, "manifests"), 0o700))
	shell := f.newShell(dir, env.Kubeconfig(t, f.Env.UserWithRole(t, role), "default"))
	script := "set -e\n" + strings.Join(pipeline.Plan.Script, "\n") // as GitLab runs it
	job := func(manifests string) string {
		f.Must(os.WriteFile(filepath.Join(dir, "manifests", "all.yaml"), []byte(manifests), 0o600))
		return shell(strings.ReplaceAll(script, "team-a", f.Namespace)).String()
	}

	f.Eventually(job).WithArguments(orders).Should(exitWith(0, "1 unchanged"))
	f.Expect(job(withSpec(orders, "maxMsgs: 10"))).To(exitWith(cli.ExitLoss))
	f.Expect(job(withSpec(orders, "maxAge: 1h"))).To(exitWith(1, "maxAge may delete data", "AtRisk"))
	f.Expect(job(withSpec(orders, "duplicates: 1m"))).To(exitWith(cli.ExitUnknown, "Update"))
	f.Expect(job(strings.Replace(orders, "counted", "renamed", 1))).To(exitWith(0, "Update"))
	f.Expect(job(manifest("GarageBucket", "site", "clusterRef: {name: garage}, website: {enabled: true}"))).
		To(exitWith(1, "becomes public"))
	f.Expect(job(withSpec(orders, "maxMessages: 10"))).To(exitWith(cli.ExitNo, "Rejected"))
	f.Expect(job(orders + manifest("GarageBucket", "data", "clusterRef: {name: garage}"))).
		To(exitWith(cli.ExitUnknown, fmt.Sprintf("GarageBucket %s/data Create", f.Namespace)))
}
