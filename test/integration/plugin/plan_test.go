//go:build integration

package plugin

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	natscluster "github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/cli/plan"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/preview"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// An edit replaces text in the last accepted manifest.
type edit struct {
	from, to string
	// actions are the predicted actions, without Wait.
	actions string
	// done, if set, must become true after the edit is applied. It covers effects that the Pods do not show.
	done func() bool
}

// expectEdits plans each edit, applies it, and compares the prediction with the operator's response.
func (f *fixture) expectEdits(name, current string, edits ...edit) {
	for _, e := range edits {
		f.Expect(current).To(gomega.ContainSubstring(e.from))
		next := strings.Replace(current, e.from, e.to, 1)
		before := f.pods()

		steps := f.plan(next, e.actions)
		var predicted []string
		switch err := f.apply(next); {
		case steps.Has(preview.Rejected):
			f.Expect(err).To(gomega.HaveOccurred())
		case steps.Has(preview.Blocked):
			f.Must(err)
			sentences := strings.Split(strings.TrimSuffix(steps[0].Reason, "."), ". ") // the cause and the remedies
			f.await("status "+name, cli.ExitNo, append(sentences, "Action needed")...)
			f.Must(f.apply(current))
		default:
			f.Must(err)
			current = next
			predicted = podSteps(steps)
		}

		if e.done != nil {
			f.Eventually(e.done).Should(gomega.BeTrue(), e.to)
		}
		f.Eventually(f.podChanges).WithArguments(before).Should(gomega.ContainElements(predicted), e.to)
		f.awaitIdle(name)
		f.Expect(f.podChanges(before)).To(gomega.ConsistOf(predicted), e.to)
	}
}

func podSteps(steps preview.Steps) (found []string) {
	for _, step := range steps {
		if slices.Contains([]preview.Action{preview.Create, preview.Restart, preview.Drain}, step.Action) {
			for _, target := range step.Targets {
				found = append(found, string(step.Action)+" "+target)
			}
		}
	}
	return found
}

// plan checks the actions and the exit code for a manifest, and that planning changes no spec.
func (f *fixture) plan(text, actions string) preview.Steps {
	f.Helper()
	code := map[string]int{"Blocked": cli.ExitNo, "Rejected": cli.ExitNo, "Unknown": cli.ExitUnknown}[actions]
	before := f.specs()
	var parsed plan.Result
	f.Must(yaml.Unmarshal([]byte(f.expect("plan -o yaml -f "+f.file(text), code).stdout), &parsed))

	f.Expect(f.specs()).To(gomega.Equal(before))
	var got []string
	for _, step := range parsed.Objects[0].Steps {
		if step.Action != preview.Wait {
			got = append(got, string(step.Action))
		}
	}

	f.Expect(strings.Join(got, " ")).To(gomega.Equal(actions))
	return parsed.Objects[0].Steps
}

// specs returns the specs that plan submits in a dry run.
func (f *fixture) specs() (found []any) {
	for _, kind := range append(kube.Kinds(), corev1.SchemeGroupVersion.WithKind("PersistentVolumeClaim")) {
		objects, err := kube.List(f.Context(), f.Client, kind, client.InNamespace(f.Namespace))
		f.Must(err)
		for _, object := range objects {
			found = append(found, object.Object["spec"])
		}
	}
	return found
}

func (f *fixture) hasSize(pvc, size string) bool {
	return env.Get(f, pvc, &corev1.PersistentVolumeClaim{}).Status.Capacity.Storage().String() == size
}

func TestPlanPredictsNATS(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	current := f.startNATS(3, f.withSystemAccount()+", serverTags: {rack: a}")

	hasTags := func(tags ...string) func() bool {
		return func() bool {
			varz, err := monitorapi.Client{}.Varz(f.Context(), "http://"+f.kubelet.Addr("demo-0-0")+":8222")
			return err == nil && slices.Equal(varz.Tags, tags)
		}
	}

	f.expectEdits("demo", current,
		edit{from: "", actions: "None"},
		edit{from: "rack: a", to: "rack: b", actions: "Reload", done: hasTags("rack:b")},
		edit{from: ", serverTags: {rack: b}", actions: "Reload", done: hasTags()},
		edit{
			from:    "storage: 1Gi",
			to:      "storage: 2Gi",
			actions: "Expand Reload",
			done: func() bool {
				jsz, _ := monitorapi.Client{}.Jsz(f.Context(), "http://"+f.kubelet.Addr("demo-0-0")+":8222", 0, 1)
				return f.hasSize("data-demo-2-0", "2Gi") && jsz.Config.MaxStorage > 1<<30
			},
		},
		edit{from: "replicas: 3", to: "replicas: 1", actions: "Rejected"},
		edit{from: "replicas: 3", to: "replicas: 3, replikas: 3", actions: "Rejected"},
		edit{from: "replicas: 3", to: "replicas: 3, extraConfig: {inline: {server_name: x}}", actions: "Blocked"},
		edit{from: "replicas: 3", to: "replicas: 3, resources: {requests: {cpu: 10m}}", actions: "Restart"},
		edit{from: "replicas: 3", to: "replicas: 4", actions: "Create Reload"},
	)

	f.await("status demo", 0, "Warning demo-0, demo-3 share Node "+f.node(0))
	f.await("check-node "+f.node(0), cli.ExitNo, "Loses quorum with 2 of 4 replicas: the JetStream meta group")

	current = env.Get(f, "demo", &natscluster.NatsCluster{}).Annotations[corev1.LastAppliedConfigAnnotation]
	f.expectEdits("demo", current, edit{
		from:    `"replicas":4`,
		to:      `"replicas":3`,
		actions: "Reload Drain Caution",
		done: func() bool {
			return !strings.Contains(env.Get(f, "demo-0-config", &corev1.ConfigMap{}).Data["nats.conf"], "demo-3")
		},
	})

	f.Expect(f.await("status demo", 0).stdout).NotTo(gomega.ContainSubstring("share Node"))
}

func TestPlanPredictsGarage(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	current := f.startGarage(3, 3)
	f.expectEdits("garage", current,
		edit{from: "", actions: "None"},
		edit{
			from:    "replication:",
			to:      "workers: {resyncTranquility: 0}, replication:",
			actions: "Reload",
			done: func() bool {
				answer, _ := f.admin().GetWorkerVariable(f.Context(), adminapi.ResyncTranquility)
				return answer.Value == "0"
			},
		},
		edit{from: "replicas: 3", to: "replicas: 2", actions: "Blocked"},
		edit{from: "replication:", to: "database: {engine: sqlite}, replication:", actions: "Rejected"},
		edit{from: "replication:", to: "logging: {level: warn}, replication:", actions: "Restart"},
		edit{
			from:    "size: 2Gi",
			to:      "size: 3Gi",
			actions: "Expand Rebalance",
			done: func() bool {
				layout, err := f.admin().GetClusterLayout(f.Context())
				return err == nil && f.hasSize("data-garage-storage-2-0", "3Gi") && !slices.ContainsFunc(layout.Roles,
					func(role adminapi.NodeRole) bool { return role.Capacity != adminapi.Bytes(3<<30) })
			},
		},
		edit{from: "replicas: 3", to: "replicas: 4", actions: "Create"},
	)

	f.await("status garage", 0, "Warning garage-storage-0, garage-storage-3 share Node "+f.node(0))
	f.await("check-node "+f.node(0), cli.ExitNo, "Can lose quorum with 1 of 3 replicas: object data",
		"Loses quorum with 2 of 4 replicas: buckets and access keys")
	f.await("check-node "+f.node(1), 0, "Stays available with 2 of 3 replicas")

	current = env.Get(f, "garage", &v1beta2.GarageCluster{}).Annotations[corev1.LastAppliedConfigAnnotation]
	f.expectEdits("garage", current, edit{from: `"replicas":4`, to: `"replicas":3`, actions: "Drain Caution"})
	f.Expect(f.await("status garage", 0).stdout).NotTo(gomega.ContainSubstring("share Node"))
}

func TestPlanStatesWhatAPowerCutCanLose(t *testing.T) {
	f := newFixture(t)
	f.install("holdfast-garage", "controller.image.repository=a")
	f.install("holdfast-nats", "cluster.image.repository=a,auth.image.repository=a,jetstream.image.repository=a")

	for _, c := range []struct{ kind, spec, faster, want string }{
		{
			kind: "NatsCluster",
			spec: `version: 2.15.4, replicas: 3,
			jetstream: {volumeClaimTemplate: {spec: {resources: {requests: {storage: 1Gi}}}}, MORE}`,
			faster: "syncInterval: 2m",
			want:   "jetstream.syncInterval",
		},
		{
			kind:   "NatsStream",
			spec:   "connectionRef: {name: a}, MORE",
			faster: "persistMode: Async",
			want:   "persistMode Async",
		},
		{
			kind:   "GarageCluster",
			spec:   "storage: {metadata: {size: 1Gi}, data: {size: 1Gi}, MORE}",
			faster: "dataFsync: false",
			want:   "storage.data",
		},
	} {
		for _, namespace := range []string{f.Namespace, "not-created-yet"} {
			output := func(more string) string {
				text := manifest(c.kind, "a, namespace: "+namespace, strings.Replace(c.spec, "MORE", more, 1))
				return f.run("plan -f " + f.file(text)).String()
			}
			f.Expect(output("")).NotTo(gomega.ContainSubstring("Risk"))
			f.Expect(output(c.faster)).To(gomega.MatchRegexp(`Risk\W+With ` + c.want))
		}
	}
}

func TestPlanNamesTheAddressesThatStopWorking(t *testing.T) {
	f := newFixture(t)
	internal := f.startGarage(1, 1)
	public := strings.Replace(internal, "network: {", "network: {service: {type: LoadBalancer}, ", 1)
	ports := func(service string) []corev1.ServicePort { return env.Get(f, service, &corev1.Service{}).Spec.Ports }
	haveAdminPort := gomega.ContainElement(gomega.HaveField("Port", int32(3903)))
	domain := "." + f.Namespace + ".svc"

	f.plan(internal, "None")
	f.expect("plan -f "+f.file(public), 0,
		"Lose garage"+domain+":3903: will stop working; use garage-headless"+domain+":3903")

	f.Must(f.apply(public))
	f.Eventually(ports).WithArguments("garage").ShouldNot(haveAdminPort)
	f.Expect(ports("garage-headless")).To(haveAdminPort)

	f.plan(public, "None")
	f.expect("plan -f "+f.file(internal), 0, fmt.Sprint("NODE:", ports("garage")[0].NodePort),
		"only clients inside Kubernetes can use garage"+domain+":3900")
}
