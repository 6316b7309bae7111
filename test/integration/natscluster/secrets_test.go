//go:build integration

package natscluster

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/test/integration/env"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

const canary = "Canary7"

// expectNoCanary checks the objects that the controller writes, its events and its log.
func (l *lab) expectNoCanary() {
	l.Helper()
	public := []any{l.cluster("demo").Status, l.log.summary()}
	for _, list := range []client.ObjectList{
		&corev1.ConfigMapList{}, &appsv1.StatefulSetList{}, &corev1.PersistentVolumeClaimList{}, &eventsv1.EventList{},
	} {
		l.Expect(l.Client.List(l.Context(), list, client.InNamespace(l.Namespace))).To(gomega.Succeed())
		public = append(public, list)
	}

	text, err := json.Marshal(public)
	l.Expect(err).NotTo(gomega.HaveOccurred())
	l.Expect(string(text)).NotTo(gomega.Or(
		gomega.ContainSubstring(canary), gomega.ContainSubstring(fmt.Sprintf(`\\x%x\\x%x`, canary[0], canary[1]))))
}

func keySecret() *corev1.Secret {
	secret := secretNamed("keys")
	secret.Data = map[string][]byte{"old": []byte(canary + "old"), "new": []byte(canary + "\"$\x00\xff\n")}
	return secret
}

func encrypting(key, previous string) func(*v1beta1.NatsClusterSpec) {
	return func(spec *v1beta1.NatsClusterSpec) {
		spec.ExtraConfig.Inline = nil
		spec.JetStream.Encryption = &v1beta1.JetStreamEncryption{
			KeySecretRef: v1beta1.SecretKeyReference{Name: "keys", Key: key},
		}
		if previous != "" {
			spec.JetStream.Encryption.PreviousKeySecretRef = v1beta1.SecretKeyReference{Name: "keys", Key: previous}
		}
	}
}

func (l *lab) expectKeyRefused(want string) {
	l.Helper()
	l.until("demo", "refused with "+want, func(c *v1beta1.NatsCluster) bool {
		progress := condition(c, v1beta1.ConditionProgressing)
		return progress.Reason == v1beta1.ReasonEncryptionKeyChanged && strings.Contains(progress.Message, want)
	})
}

// Secrets reach the server and no other place, whether it accepts them or not.
func TestSecretsStayInSecrets(t *testing.T) {
	t.Parallel()
	l := start(t)
	cluster := withJetStream("demo", 1)
	encrypting("new", "old")(&cluster.Spec)
	cluster.Spec.WebSocket = &v1beta1.AdvertisedListener{}
	cluster.Spec.ExtraConfig.Inline = &runtime.RawExtension{
		Raw: []byte(`{"websocket": {"authorization": {"timeout": 60, "token": "` + canary + `"}}}`),
	}
	extra := extraConfigSecret(cluster, `authorization: {users: [{user: a, password: a, `+canary+`: x}]}`)
	l.Add(keySecret(), extra, cluster)

	l.untilProgress("the error may quote a Secret")
	l.expectNoCanary()

	l.edit(extra, func(client.Object) {
		extra.Data["config.yaml"] = []byte(`authorization: {timeout: 60, user: app, password: ` + canary + `}`)
	})
	l.poke("demo")
	l.untilSteady("demo")
	l.expectEcho(endpoint{"ws://" + l.kubelet.Addr("demo-0-0") + ":8080", nats.Token(canary)},
		endpoint{l.clientURL("demo-0"), nats.UserInfo("app", canary)}, 10)

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.JetStream.Encryption = nil })
	l.expectKeyRefused("cannot decrypt")
	l.expectNoCanary()
}

// A single server keeps its messages while its key moves from the inline configuration to a Secret and is rotated.
func TestEncryptionKeyRotation(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	cluster := withJetStream("demo", 1)
	cluster.Spec.ExtraConfig.Inline = &runtime.RawExtension{Raw: []byte(`{"jetstream": {"key": "` + canary + `old"}}`)}
	l.Add(keySecret(), cluster)
	l.untilSteady("demo")

	fill(t, l.clientURL("demo-0"), 1)
	l.change("demo", encrypting("old", ""))
	l.untilSteady("demo")

	js, end := connect(t, l.clientURL("demo-0"))
	l.Expect(js.CreateConsumer(t.Context(), "KEEP", jetstream.ConsumerConfig{Durable: "C"})).NotTo(gomega.BeNil())

	l.change("demo", encrypting("new", ""))
	l.expectKeyRefused("previousKeySecretRef")

	l.change("demo", encrypting("new", "old"))
	l.expectKeyRefused("consumer $G/KEEP/C")

	l.Expect(js.DeleteConsumer(t.Context(), "KEEP", "C")).To(gomega.Succeed())
	end()
	l.untilSteady("demo")

	l.change("demo", encrypting("new", ""))
	l.untilSteady("demo")
	expectStoredMessages(t, l.clientURL("demo-0"))
	l.expectNoCanary()

	// The PVC remembers the key.
	l.edit(l.cluster("demo"), func(o client.Object) {
		o.SetAnnotations(map[string]string{v1beta1.AnnotationForceDelete: "true"})
	})

	l.delete(l.cluster("demo"))
	l.Eventually(func() []string { return l.labelled(&corev1.PodList{}) }).Should(gomega.BeEmpty())

	l.Add(withJetStream("demo", 1))
	l.expectKeyRefused("cannot decrypt")

	l.change("demo", encrypting("new", ""))
	l.untilSteady("demo")
	expectStoredMessages(t, l.clientURL("demo-0"))
}

// A cluster encrypts its existing data and changes the cipher, but keeps its key if the Secret is edited.
func TestEncryptRunningCluster(t *testing.T) {
	tier.FullOnly(t)
	t.Parallel()

	l := start(t)
	keys := keySecret()
	l.Add(keys, withJetStream("demo", 3))
	l.untilSteady("demo")
	l.untilMeshed(trio...)

	fill(t, l.clientURL(trio...), 3)
	l.change("demo", encrypting("old", ""))
	l.untilSteady("demo")

	l.change("demo", func(s *v1beta1.NatsClusterSpec) { s.JetStream.Encryption.Cipher = v1beta1.CipherAES })
	l.untilSteady("demo")

	l.edit(keys, func(client.Object) { keys.Data["old"] = keys.Data["new"] })
	l.poke("demo")
	l.expectKeyRefused("clustered server")

	before := l.processes()["demo-0"]
	l.delete(env.Get(l, "demo-0-0", &corev1.Pod{}))
	l.Eventually(func() int { return l.processes()["demo-0"] }).ShouldNot(gomega.BeElementOf(0, before))
	l.untilPolled("demo", "settled", reason(v1beta1.ConditionSettled, v1beta1.ReasonAllGroupsCurrent))
	l.untilMeshed(trio...)
	expectStoredMessages(t, l.clientURL(trio...))
}

// One leaf node can be reloaded and one cannot. Both have a paused rollout and an invalid spec without the remote.
func TestWithdrawnGrantClosesLeafRemoteWhileBlocked(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	l := startLinked(t)
	certificate := pair(t, newAuthority(t), l.serviceHost("hub-leafnodes"), time.Hour)
	hub := preloading(plain("hub", 1))
	edge := trusting(plain("edge", 1))
	open := withoutSystemUser(withJetStream("open", 1))
	hub.Spec.Leafnodes = &v1beta1.AdvertisedListener{Listener: v1beta1.Listener{TLS: fromSecret("hub-tls")}}
	ref := l.hubConnection(l.other, "hub", l.app, certificate[render.KeyCA])
	open.Spec.JetStream.Domain = "open"
	open.Spec.LeafRemotes = []v1beta1.LeafRemote{{ConnectionRef: ref}}
	edge.Spec.LeafRemotes = []v1beta1.LeafRemote{{ConnectionRef: ref, LocalSystemAccount: new(true)}}
	grant := l.grant("NatsConnection")
	l.Add(tlsSecret("hub-tls", certificate), hub, edge, open)

	leafs := func() ([]monitorapi.Leaf, error) {
		reply, err := monitorapi.Client{}.Leafz(t.Context(), "http://"+l.kubelet.Addr("hub-0-0")+":8222")
		return reply.Leafs, err
	}
	l.Eventually(leafs).Should(gomega.HaveLen(2))

	for _, name := range []string{"edge", "open"} {
		l.untilSteady(name)
		l.change(name, func(s *v1beta1.NatsClusterSpec) {
			s.Rollout.Paused = new(true)
			s.ExtraConfig.Inline = &runtime.RawExtension{Raw: []byte(`{"port": 1}`)}
			s.LeafRemotes[0].ConnectionRef.Name = "another"
		})

		l.until(name, "blocked", func(c *v1beta1.NatsCluster) bool {
			return condition(c, v1beta1.ConditionProgressing).Reason != v1beta1.ReasonUpToDate
		})
	}

	fill(t, l.clientURL("open-0"), 1)
	from := l.mark()

	l.delete(grant)
	l.Eventually(leafs).Should(gomega.BeEmpty())

	for _, name := range []string{"edge", "open"} {
		l.Expect(env.Get(l.lab, name+"-leaf-remotes", &corev1.Secret{}).Data).NotTo(gomega.HaveKey(l.other + "_hub.creds"))
		l.Eventually(func() map[string]string { return env.Get(l.lab, name+"-0-config", &corev1.ConfigMap{}).Annotations }).
			ShouldNot(gomega.HaveKey(v1beta1.AnnotationWithdrawn))
	}

	l.until("open", "ready", reason(v1beta1.ConditionSettled, v1beta1.ReasonAllGroupsCurrent))
	expectStoredMessages(t, l.clientURL("open-0"))
	l.Expect(l.stops(from)).To(gomega.Equal([]string{"open-0"}))
	l.Expect(leafs()).To(gomega.BeEmpty())
}
