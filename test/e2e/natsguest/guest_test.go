//go:build linux && e2e

// Package natsguest_test runs a one-node local cluster in a QEMU guest, which provides cgroup v2 and the nftables
// queue that kube-network-policies needs. It needs root, an x86-64 host and HOLDFAST_FULL=1.
package natsguest_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/e2e/guest"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// TestCgroupV2AndEnforcedNetworkPolicies checks that a Pod gets its limits on cgroup v2. With NetworkPolicies
// enforced, a NatsCluster then settles, and each port is reachable from exactly the documented namespaces.
// The cluster's policy does not open what a default-deny policy closes.
func TestCgroupV2AndEnforcedNetworkPolicies(t *testing.T) {
	tier.FullOnly(t)
	if !guest.Inside() {
		startGuest(t)
		return
	}
	f := startCluster(t)
	f.kubectl("apply -f testdata/enforcer.yaml")
	for _, namespace := range []string{"holdfast", "monitoring", "messaging"} {
		f.kubectl("create namespace " + namespace)
		f.kubectl("wait --for=create serviceaccount/default --timeout=5m -n " + namespace)
		f.kubectl("apply -f testdata/client.yaml -n " + namespace)
	}
	f.kubectl("wait pods --all --all-namespaces --for=condition=Ready --timeout=10m")

	// This file exists only on cgroup v2.
	if got := f.kubectl("exec -n messaging client -- testbox read /sys/fs/cgroup/memory.max"); got != "67108864" {
		t.Errorf("memory.max is %s, want 64 MiB", got)
	}

	f.installChart()
	f.kubectl("apply -n messaging -f testdata/cluster.yaml")
	// Settled needs the routes between the servers, and the controller's access to their monitoring ports.
	f.kubectl("wait -n messaging natscluster/demo --for=condition=Settled --timeout=15m")

	server := f.kubectl("get pod -n messaging demo-0-0 -o jsonpath={.status.podIP}")
	controller := f.kubectl("get pod -n holdfast -l app.kubernetes.io/name -o jsonpath={.items[0].status.podIP}")
	f.ports = map[string]string{
		"client": server + ":4222", "route": server + ":6222", "monitor": server + ":8222", "exporter": server + ":7777",
		"controller metrics": controller + ":8080", "controller health": controller + ":8081",
	}

	f.expectOpen("messaging", "client", "controller health")
	f.expectOpen("monitoring", "client", "controller health", "controller metrics", "exporter")
	f.expectOpen("holdfast", "client", "controller health", "exporter", "monitor")

	f.kubectl("apply -n messaging -f testdata/default-deny.yaml")
	f.expectOpen("monitoring", "controller health", "controller metrics", "exporter")
	f.expectOpen("messaging", "controller health")
	f.expectOpen("holdfast", "client", "controller health", "exporter", "monitor")

	// A restart needs new connections between the servers, and from the controller.
	f.restartServer("demo-2")

	f.patchSpec(`{"clientsFrom":[{"namespaceSelector":{"matchLabels":{"kubernetes.io/metadata.name":"monitoring"}}}]}`)
	f.expectOpen("monitoring", "client", "controller health", "controller metrics", "exporter")
	f.expectOpen("messaging", "controller health")

	f.patchSpec(`{"clientsFrom":null}`)
	f.expectOpen("monitoring", "controller health", "controller metrics", "exporter")
	f.kubectl("delete -n messaging -f testdata/default-deny.yaml")
	f.expectOpen("monitoring", "client", "controller health", "controller metrics", "exporter")

	// Every port of the server opens without the policy, so it was the policy that blocked them.
	f.patchSpec(`{"monitor":{"networkPolicy":false}}`)
	f.kubectl("wait -n messaging --for=delete networkpolicy/demo --timeout=5m")
	f.expectOpen("messaging", "client", "controller health", "exporter", "monitor", "route")
}

type fixture struct {
	*testing.T
	cluster *cluster.Cluster
	// ports maps the names of the tested ports to their addresses.
	ports map[string]string
}

func startCluster(t *testing.T) *fixture {
	t.Helper()
	encoded, err := os.ReadFile(configFile)
	must.Succeed(t, err)
	var config cluster.Config
	must.Succeed(t, json.Unmarshal(encoded, &config))
	config.Progress = t.Output()
	config.NodeMonitorGrace = 5 * time.Minute
	t.Cleanup(func() {
		if t.Failed() {
			logs, _ := exec.Command("find", "/var/lib/holdfast/clusters/holdfast/logs", "-name", "*.log",
				"-exec", "tail", "--verbose", "--lines=15", "{}", "+").Output()
			t.Logf("%s", logs)
		}

		must.Succeed(t, framework.Down(cluster.DefaultName))
		if left, _ := filepath.Glob("/sys/fs/cgroup/holdfast.*"); len(left) > 0 {
			t.Errorf("cgroups remain after the cluster was removed: %v", left)
		}
	})
	c, err := cluster.Up(t.Context(), config)
	must.Succeed(t, err)
	f := &fixture{T: t, cluster: c}
	t.Cleanup(func() {
		if t.Failed() {
			f.kubectl("get pods,events --all-namespaces")
			f.kubectl("logs -n kube-system enforcer --tail=30")
		}
	})
	return f
}

// kubectl runs kubectl with space-separated arguments, and logs and returns its output. It also works during cleanup.
func (f *fixture) kubectl(args string) string {
	f.Helper()
	cmd := exec.CommandContext(context.WithoutCancel(f.Context()), f.cluster.Kubectl(), strings.Fields(args)...)
	cmd.Env = append(cmd.Environ(), "KUBECONFIG="+f.cluster.Kubeconfig())
	cmd.Stderr = f.Output()
	start := time.Now()
	out, err := cmd.Output()
	f.Logf("kubectl %s (%s)\n%s", args, time.Since(start).Round(time.Second), out)
	must.Succeed(f.T, err)
	return strings.TrimSpace(string(out))
}

func (f *fixture) installChart() {
	f.Helper()
	apiServer := f.kubectl("get endpointslice kubernetes -o jsonpath={.endpoints[0].addresses[0]}")
	chart, err := os.ReadFile(chartFile)
	must.Succeed(f.T, err)
	must.Succeed(f.T, os.WriteFile(chartFile, bytes.ReplaceAll(chart, []byte("192.0.2.10"), []byte(apiServer)), 0o600))
	f.kubectl("create --validate=false -f " + chartFile)
	f.kubectl("wait -n holdfast deployments --all --for=condition=Available --timeout=10m")
}

// patchSpec merges JSON without spaces into the spec of the NatsCluster.
func (f *fixture) patchSpec(spec string) {
	f.Helper()
	f.kubectl(`patch -n messaging natscluster/demo --type=merge -p {"spec":` + spec + "}")
}

// restartServer has the controller restart a server, and waits until the cluster has settled again.
func (f *fixture) restartServer(name string) {
	f.Helper()
	podUID := "get pod -n messaging " + name + "-0 --ignore-not-found -o jsonpath={.metadata.uid}"
	before := f.kubectl(podUID)

	f.kubectl("rollout restart -n messaging statefulset/" + name)
	what := "a new Pod of " + name
	must.Succeed(f.T, framework.Until(f.Context(), 10*time.Minute, what, func(context.Context) (bool, string) {
		uid := f.kubectl(podUID)
		return uid != "" && uid != before, uid
	}))

	f.kubectl("wait -n messaging pod/" + name + "-0 --for=condition=Ready --timeout=10m")
	f.kubectl("wait -n messaging natscluster/demo --for=condition=Progressing=False --timeout=10m")
	f.kubectl("wait -n messaging natscluster/demo --for=condition=Settled --timeout=10m")
}

// expectOpen waits until a Pod in the namespace reaches exactly the named ports, which must be sorted.
func (f *fixture) expectOpen(namespace string, want ...string) {
	f.Helper()
	dial := "exec -n " + namespace + " client -- testbox dial"
	for _, address := range f.ports {
		dial += " " + address
	}

	what := fmt.Sprintf("namespace %s to reach only %q", namespace, want)
	must.Succeed(f.T, framework.Until(f.Context(), 0, what, func(context.Context) (bool, string) {
		reached := strings.Fields(f.kubectl(dial))
		var open []string
		for name, address := range f.ports {
			if slices.Contains(reached, address) {
				open = append(open, name)
			}
		}
		slices.Sort(open)
		return slices.Equal(open, want), fmt.Sprintf("%q", open)
	}))
}
