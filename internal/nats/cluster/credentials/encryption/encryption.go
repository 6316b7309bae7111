// Package encryption reads the JetStream encryption keys, and blocks a change of key that would lose stored data.
//
// nats-server encrypts plain data and converts between ciphers when it starts. It cannot decrypt, and its conversion
// to a new key is incomplete: it loses every consumer, and a clustered server then fails to start. It also skips
// the accounts that it cannot load. A key can therefore change only on a standalone server without spec.auth and
// without consumers.
//
// # Safety
//
// A fingerprint of each key that may have been used is recorded on the PVC, so the check outlives the NatsCluster. The
// Pod and its template also count, which covers the time before the record is written. Servers read a copy of the keys
// that is named after its content, so an edit of the user's Secret reaches no server while it is blocked.
package encryption

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
)

var (
	// gateReadable waits for an encryption key with which every server keeps all its data.
	gateReadable = wait.Gate{Name: "EncryptionKeyUsable", Reason: v1beta1.ReasonEncryptionKeyChanged}
	// gateConsumers waits for a server to report its consumers before it gets a new encryption key.
	gateConsumers = wait.Gate{
		Name: "ConsumersReported", Patience: wait.Startup, Reason: v1beta1.ReasonEncryptionKeyChanged,
	}
)

// ReadKeys returns the keys that spec.jetstream.encryption selects. secrets must bypass the cache.
func ReadKeys(
	ctx context.Context, secrets client.Reader, cluster *v1beta1.NatsCluster,
) (render.Keys, wait.Wait) {
	js := cluster.Spec.JetStream
	if js == nil || js.Encryption == nil {
		return render.Keys{}, wait.Wait{}
	}

	var keys [2]string
	for i, ref := range []v1beta1.SecretKeyReference{js.Encryption.KeySecretRef, js.Encryption.PreviousKeySecretRef} {
		if ref.Name == "" {
			continue
		}

		var secret corev1.Secret
		err := secrets.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: ref.Name}, &secret)
		if err == nil && len(bytes.TrimSpace(secret.Data[ref.Key])) == 0 {
			err = errors.New("it is missing or empty")
		}
		if err != nil {
			return render.Keys{}, step.GateSecrets.Closedf("Cannot read key %s of Secret %s: %v", ref.Key, ref.Name, err).With(
				wait.EditSpec("Create it, or correct spec.jetstream.encryption"))
		}
		keys[i] = string(secret.Data[ref.Key])
	}
	return render.Keys{Current: keys[0], Previous: keys[1]}, wait.Wait{}
}

// Check blocks if a server could not read all its data with the rendered keys. If neverReady is true, a Pod
// that has not started can still get another key.
func Check(out render.Output, servers observe.Servers, verdict settled.Verdict, neverReady bool) wait.Wait {
	for _, server := range servers {
		if _, planned := out.Server(server.Name); !planned || server.PVC == nil {
			continue
		}
		used := usedKeys(server)
		if server.StatefulSet != nil && !neverReady {
			used = withKey(used, server.StatefulSet.Spec.Template.Annotations[v1beta1.AnnotationEncryptionKey])
		}
		if w := checkServer(out, server, used, verdict); w.Blocks() {
			return w
		}
	}
	return wait.Wait{}
}

// checkServer blocks if the server cannot go from the keys that it has used to the rendered ones without losing data.
func checkServer(out render.Output, server observe.Server, used []string, verdict settled.Verdict) wait.Wait {
	migrate := wait.Do("Restore the key. To change it, create a new NatsCluster and mirror or restore the streams")
	wanted := out.KeyFingerprints
	name := server.Name
	unreadable := slices.ContainsFunc(used, func(k string) bool { return k != wanted.Current && k != wanted.Previous })
	consumers := verdict.Servers[name].StandaloneConsumers
	neverEncrypted := len(used) == 0
	alreadyUsesKey := !unreadable && slices.Contains(used, wanted.Current)

	switch {
	case neverEncrypted || alreadyUsesKey:
		return wait.Wait{}
	case wanted.Current == "":
		return gateReadable.Closedf("The data of %s is encrypted, and nats-server cannot decrypt it", name).With(migrate)
	case len(out.Servers) > 1:
		return gateReadable.Closedf("The data of %s has another encryption key, which a clustered server cannot change",
			name).With(migrate)
	case out.Authenticated:
		return gateReadable.Closedf("The data of %s has another encryption key. With spec.auth, the server would not "+
			"convert the streams of expired or deleted accounts", name).With(migrate)
	case unreadable:
		return gateReadable.Closedf("The data of %s has another encryption key", name).With(wait.Do("Restore that key, or " +
			"select it with spec.jetstream.encryption.previousKeySecretRef until the server has restarted and is Settled"))
	case !verdict.Settled || verdict.Servers[name].Health.Unlisted != "":
		return gateConsumers.Closedf("A new encryption key would discard every consumer, and %s has not reported its "+
			"consumers", name).With(wait.Do("Run it with the previous key until it is Settled and has loaded every stream"))
	case len(consumers) > 0:
		return gateReadable.Closedf("A new encryption key would discard %s, which nats-server cannot convert",
			consumers.Objects()).With(wait.Do("Restore the key"), wait.Do("Or delete the consumers").Discarding(consumers...))
	}
	return wait.Wait{}
}

// usedKeys returns the fingerprints of the keys with which the server may have written to its PVC, sorted.
func usedKeys(server observe.Server) []string {
	used := strings.Fields(server.PVC.Annotations[v1beta1.AnnotationEncryptionKey])
	if server.HasRun() {
		used = withKey(used, server.Pod.Annotations[v1beta1.AnnotationEncryptionKey])
	}
	return withKey(used, render.InlineKeyFingerprint(server.ConfigMap))
}

// withKey returns the sorted fingerprints together with key, unless that is empty.
func withKey(keys []string, key string) []string {
	if key == "" {
		return keys
	}
	return lists.Unique(append(slices.Clone(keys), key))
}

// Record updates the fingerprints on the PVCs. It forgets an earlier key once the server has converted its data.
func Record(
	ctx context.Context, c client.Client, owner string, servers observe.Servers, verdict settled.Verdict,
) error {
	var errs []error
	for _, server := range servers {
		if server.PVC == nil || server.PVCTerminating() {
			continue
		}
		if record := recordFor(server, verdict); record != server.PVC.Annotations[v1beta1.AnnotationEncryptionKey] {
			err := apply.Edit(ctx, c, server.PVC, func(pvc *corev1.PersistentVolumeClaim) {
				metav1.SetMetaDataAnnotation(&pvc.ObjectMeta, v1beta1.AnnotationEncryptionKey, record)
			}, client.FieldOwner(owner+"-encryption"))
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// recordFor returns the value of AnnotationEncryptionKey for the server's PVC.
func recordFor(server observe.Server, verdict settled.Verdict) string {
	hasLoadedAll := server.IsReady() && verdict.Settled && verdict.Servers[server.Name].Health.Unlisted == ""
	if hasLoadedAll {
		if key := server.Pod.Annotations[v1beta1.AnnotationEncryptionKey]; key != "" {
			return key
		}
	}
	return strings.Join(usedKeys(server), " ")
}
