//go:build integration

package plugin

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	natsjetstream "github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/cli"
	"github.com/holdfast-dev/holdfast/internal/cli/kube"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// nackObjects has the server's side of testdata/nack.yaml, by NACK's documentation. Each entry is the stream of a
// consumer, or "", and a configuration.
var nackObjects = [][2]string{
	{"", `{"name":"PLAIN","storage":"memory"}`},
	{"", `{"name":"ORDERS","description":"text","subjects":["orders.>"],"retention":"interest","storage":"file",
	 "placement":{"cluster":"east","tags":["ssd"]},"max_consumers":9,"max_msgs":1000,"max_msgs_per_subject":10,
	 "max_bytes":1000000,"max_msg_size":2000,"max_age":86400000000000,"discard":"new","discard_new_per_subject":true,
	 "duplicate_window":60000000000,"compression":"s2","first_seq":7,"deny_delete":true,"allow_rollup_hdrs":true,
	 "subject_transform":{"src":"orders.>","dest":"orders.in.>"},"republish":{"src":">","dest":"audit.>"},
	 "allow_direct":true,"allow_msg_ttl":true,"subject_delete_marker_ttl":3600000000000,"allow_atomic":true,
	 "consumer_limits":{"inactive_threshold":7200000000000,"max_ack_pending":50},"metadata":{"team":"shop"}}`},
	{"", `{"name":"COPY","storage":"memory","mirror_direct":true,"mirror":{"name":"PLAIN","filter_subject":"a",
	 "opt_start_time":"2026-01-02T04:04:05+01:00","external":{"api":"$JS.hub.API","deliver":"hub"}}}`},
	{"", `{"name":"MERGED","storage":"memory","no_ack":true,
	 "sources":[{"name":"PLAIN","opt_start_seq":1,"subject_transforms":[{"src":"PLAIN"}]}]}`},
	{"", `{"name":"COUNTERS","storage":"file","allow_msg_counter":true,"persist_mode":"async","deny_purge":true}`},
	{"", `{"name":"TIMERS","storage":"memory","allow_msg_schedules":true}`},
	{"", `{"name":"ARCHIVE","storage":"memory","sealed":true,"discard":"old","max_age":3600000000000}`},
	{"PLAIN", `{"durable_name":"plain","ack_policy":"none","ack_wait":1}`},
	{"PLAIN", `{"durable_name":"push","deliver_policy":"by_start_time","opt_start_time":"2026-01-02T03:04:05Z",
	 "deliver_subject":"out","deliver_group":"workers","ack_policy":"all","ack_wait":5000000000,"filter_subject":"PLAIN",
	 "replay_policy":"original","rate_limit_bps":8000,"flow_control":true,"idle_heartbeat":2000000000}`},
	{"ORDERS", `{"durable_name":"pull","description":"text","deliver_policy":"by_start_sequence","opt_start_seq":7,
	 "ack_policy":"explicit","ack_wait":1,"backoff":[1000000000,60000000000],"max_deliver":5,"sample_freq":"50%",
	 "filter_subjects":["orders.in.a","orders.in.b"],"max_waiting":20,"max_ack_pending":30,"headers_only":true,
	 "max_batch":40,"max_expires":10000000000,"max_bytes":5000,"inactive_threshold":3600000000000,"num_replicas":1,
	 "pause_until":"2100-01-01T00:00:00Z","priority_policy":"pinned_client","priority_groups":["g"],
	 "priority_timeout":30000000000,"mem_storage":true,"metadata":{"team":"shop"}}`},
}

func (f *fixture) createNACKObjects(js jetstream.JetStream) {
	for _, object := range nackObjects {
		var info jsapi.Info
		f.Must(json.Unmarshal([]byte(object[1]), &info.Config))
		api := jsapi.Client{Transport: jswire.Over(js.Conn()), Stream: object[0]}
		f.ok(api.Create(f.Context(), info.Name(), info.Config.With(config.Config{"name": info.Name()})))
	}

	f.ok(js.CreateKeyValue(f.Context(), jetstream.KeyValueConfig{
		Bucket: "sessions", History: 5, TTL: time.Hour, LimitMarkerTTL: time.Minute, MaxValueSize: 100, Compression: true,
		Sources: []*jetstream.StreamSource{{Name: "other"}},
	}))
	f.ok(js.CreateObjectStore(f.Context(), jetstream.ObjectStoreConfig{
		Bucket: "files", TTL: 48 * time.Hour, MaxBytes: 4096, Storage: jetstream.MemoryStorage,
		Metadata: map[string]string{"team": "shop"},
	}))
}

// serverObjects returns every stream and consumer without its marker, and the number of markers.
func (f *fixture) serverObjects(js jetstream.JetStream) (all map[string]*jsapi.Info, marked int) {
	all = map[string]*jsapi.Info{}
	for _, stream := range []string{"", "PLAIN", "ORDERS"} {
		api := jsapi.Client{Transport: jswire.Over(js.Conn()), Stream: stream}
		f.Must(api.List(f.Context(), func(name string, info *jsapi.Info) {
			if info.Config.Owner().UID != "" {
				marked++
			}
			metadata, _ := info.Config["metadata"].(map[string]any)
			maps.DeleteFunc(metadata, func(key string, _ any) bool {
				return strings.HasPrefix(key, natsjetstream.GroupVersion.Group)
			})
			if stream == "" || info.Config["durable_name"] != nil {
				all[stream+"/"+name] = &jsapi.Info{Config: info.Config, Created: info.Created}
			}
		}))
	}
	return all, marked
}

// applyAndAwaitSynced applies manifests and waits until every JetStream resource in the namespace matches its spec.
func (f *fixture) applyAndAwaitSynced(manifests string) {
	f.Helper()
	f.Must(f.apply(manifests))

	f.Eventually(func(g gomega.Gomega) {
		for _, manifest := range env.Decode(f.TB, []byte(manifests)) {
			if manifest.GetKind() == "NatsConnection" {
				continue
			}
			object, _ := kube.Scheme.New(manifest.GroupVersionKind())
			conditions := managed.View(env.Get(f, manifest.GetName(), object.(client.Object))).Status.Conditions
			f.Expect(meta.FindStatusCondition(conditions, natsjetstream.ConditionTerminal)).To(gomega.BeNil())
			g.Expect(conditions).To(gomega.ContainElement(gomega.HaveField("Reason", natsjetstream.ReasonMatchesSpec)))
		}
	}).WithTimeout(2 * time.Minute).Should(gomega.Succeed())
}

// installNACK stores the objects in the cluster, under CRDs without a schema.
func (f *fixture) installNACK(manifests []byte) {
	for _, object := range env.Decode(f.TB, manifests) {
		crd := fmt.Appendf(nil, `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: %[1]ss.jetstream.nats.io}
spec: {group: jetstream.nats.io, scope: Namespaced, names: {plural: %[1]ss, kind: %[2]s}, versions: [{name: v1beta2,
  served: true, storage: true,
  schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}`,
			strings.ToLower(object.GetKind()), object.GetKind())

		f.Must(client.IgnoreAlreadyExists(f.Client.Create(f.Context(), env.Decode(f.TB, crd)[0])))
		object.SetNamespace(f.Namespace)
		f.Eventually(func() error { return f.Client.Create(f.Context(), object) }).Should(gomega.Succeed())
	}
}

func TestImportedNACKObjectsAreAdoptedUnchanged(t *testing.T) {
	tier.FullOnly(t)
	f := newFixture(t)
	js := f.connectToExternalNATS()
	f.createNACKObjects(js)
	f.ok(js.Publish(t.Context(), "orders.a", nil))
	before, _ := f.serverObjects(js)

	const file = "testdata/nack.yaml"
	command := "import nack --nats-url " + js.Conn().ConnectedUrl()
	f.expect(command, cli.ExitError, "found no objects of NACK")

	manifests, err := os.ReadFile(file)
	f.Must(err)
	f.installNACK(manifests)
	converted := f.expect(command, 0, "preventDelete is not set on 11").stdout
	f.Expect(f.run(command + " -n " + f.Namespace + " -f " + file).stdout).To(gomega.Equal(converted))

	f.applyAndAwaitSynced(converted)
	after, marked := f.serverObjects(js)
	f.Expect(after).To(gomega.BeComparableTo(before))
	f.Expect(marked).To(gomega.Equal(len(nackObjects) + 2))
	orders, err := js.Stream(t.Context(), "ORDERS")
	f.Must(err)
	f.Expect(orders.CachedInfo().State.Msgs).To(gomega.BeEquivalentTo(1))
}

// TestImportedNACKObjectsCreateTheSameConfiguration shows that no field is lost, which an adoption would fill in.
func TestImportedNACKObjectsCreateTheSameConfiguration(t *testing.T) {
	f := newFixture(t)
	js := f.connectToExternalNATS()
	f.createNACKObjects(js)
	want, _ := f.serverObjects(js)
	for key := range want {
		if name, isStream := strings.CutPrefix(key, "/"); isStream {
			f.Must(js.DeleteStream(t.Context(), name))
		}
	}
	converted := f.expect("import nack -f testdata/nack.yaml --create-missing --nats-url "+js.Conn().ConnectedUrl(), 0)
	streams, _, _ := strings.Cut(converted.stdout, "---\napiVersion: "+natsjetstream.GroupVersion.String()+
		"\nkind: NatsConsumer")
	f.applyAndAwaitSynced(streams) // a consumer would otherwise wait 30 seconds for its stream
	f.applyAndAwaitSynced(converted.stdout[len(streams):])

	got, _ := f.serverObjects(js)
	for key := range want {
		f.Expect(config.Diff(got[key].Config, want[key].Config)).To(gomega.BeEmpty(), key)
	}
}
