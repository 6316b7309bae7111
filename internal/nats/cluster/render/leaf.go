package render

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kjson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// A LeafRemote is a resolved entry of spec.leafRemotes.
type LeafRemote struct {
	// Connection identifies the NatsConnection.
	Connection client.ObjectKey
	// Denied explains why no grant admits the NatsConnection. Such a remote is not rendered.
	Denied string
	// URLs are the hub's addresses. CA and Credentials are optional file contents.
	URLs            []string
	CA, Credentials []byte
	// Certificate and PrivateKey are the optional client certificate, in PEM format.
	Certificate, PrivateKey []byte
	// Login has the settings with a password or NKey, or is nil. LoginKey is its key in the leaf remotes Secret.
	Login    []byte
	LoginKey string
	// TLS requires TLS, and HandshakeFirst starts it before the hub's INFO message.
	TLS, HandshakeFirst bool
	// ServerName is the NatsConnection's tls.serverName. It is not rendered, because nats-server has no such setting.
	ServerName string
	// LocalAccount is a public key or a static name, or "" for the global account.
	LocalAccount string
}

// SameConnection reports whether both remotes use one NatsConnection.
func (r LeafRemote) SameConnection(other LeafRemote) bool { return r.Connection == other.Connection }

// CredentialsSuffix ends each key of the leaf remotes Secret that holds credentials.
const CredentialsSuffix = ".creds"

func (r LeafRemote) key() string { return r.Connection.Namespace + "_" + r.Connection.Name }

// caKey depends on the CA, so that a new CA changes the configuration. Credentials need no reload, because servers read
// them for each connection.
func (r LeafRemote) caKey() string {
	return r.key() + "." + digest.Of(r.CA)[:digestLength] + "." + KeyCA
}

// clientCertificateSuffix ends each key of the leaf remotes Secret that holds a certificate and its private key.
const clientCertificateSuffix = ".client.pem"

// HoldsLogin reports whether a key of the leaf remotes Secret lets a server log in to a hub.
func HoldsLogin(key string) bool {
	return strings.HasSuffix(key, CredentialsSuffix) || strings.HasSuffix(key, clientCertificateSuffix) ||
		strings.HasSuffix(key, loginSuffix)
}

const (
	// loginSuffix ends each key of the leaf remotes Secret that holds a LeafRemote.Login.
	loginSuffix = ".login"
	// loginSetting names that file in a remote of nats.conf. It sorts after urls, which the file can replace.
	loginSetting = "with_login"
	// leafKey is the ConfigMap's key for the result of leafConfig.
	leafKey = "leaf.conf"
)

// NewLoginKey returns a LoginKey. ConfigMaps show it, so unique must not derive from the password.
func (r LeafRemote) NewLoginKey(unique string) string {
	return r.key() + "." + digest.Of(unique)[:digestLength] + loginSuffix
}

// leafConfig returns a file that starts with the line include, and replaces the leafnodes section with one that
// includes the logins. nats.conf cannot do that, because it is JSON.
func leafConfig(include string, settings object) string {
	section := string(natsconf.Encode(settings[Leafnodes]))
	section = strings.ReplaceAll(section, `"`+loginSetting+`": "`, `include "../..`)
	return include + "\n" + Leafnodes + ": " + section
}

// ReadsLeafLogins reports whether the Pod's server can reload a leaf remote with a password or NKey.
func ReadsLeafLogins(pod corev1.PodSpec) bool {
	return slices.Contains(podspec.Container(pod.Containers, containerNATS).Command, dirConfig+"/"+leafKey)
}

// usesLeafLogins reports whether the servers start with the file leafKey. It stays true after the last login is removed
// or withdrawn, which therefore needs no restart.
func (in Input) usesLeafLogins() bool {
	return in.LeafLogins || slices.ContainsFunc(in.LeafRemotes, func(r LeafRemote) bool { return r.Login != nil })
}

// tlsSettings returns the tls block of the remote, which can be empty, and adds the files that it names.
func (r LeafRemote) tlsSettings(files map[string][]byte, ownRoots bool) object {
	settings := object{}
	switch {
	case r.CA != nil:
		key := r.caKey()
		settings["ca_file"] = dirConfig + "/" + key
		files[key] = r.CA
	case r.requiresTLS() && !ownRoots:
		settings["ca_file"] = dirConfig + "/" + publicRootsKey
		files[publicRootsKey] = publicRoots()
	}

	if r.Certificate != nil {
		key := r.key() + "." + digest.Of(r.Certificate)[:digestLength] + clientCertificateSuffix
		settings["cert_file"] = dirConfig + "/" + key
		settings["key_file"] = dirConfig + "/" + key
		files[key] = slices.Concat(r.Certificate, []byte("\n"), r.PrivateKey)
	}

	if r.HandshakeFirst || (r.TLS && len(settings) == 0) { // any tls block requires TLS
		settings["handshake_first"] = r.HandshakeFirst
	}
	return settings
}

// CredentialsKey returns the key of the remote's credentials in the leaf remotes Secret.
func (r LeafRemote) CredentialsKey() string { return r.key() + CredentialsSuffix }

// LeafSecretName returns the name of the Secret with the credentials and CAs of the leaf remotes.
func LeafSecretName(cluster *v1beta1.NatsCluster) string { return cluster.Name + "-leaf-remotes" }

// leafRemotes returns the value of leafnodes.remotes, the NatsConnection of each entry, and the files that they name.
func leafRemotes(remotes []LeafRemote, ownRoots bool) (entries []object, names []string, files map[string][]byte) {
	entries = []object{}
	files = map[string][]byte{}
	for _, remote := range remotes {
		if remote.Denied != "" {
			continue
		}

		entry := object{"urls": remote.URLs}
		if remote.LocalAccount != "" {
			entry["account"] = remote.LocalAccount
		}
		if remote.Credentials != nil {
			key := remote.CredentialsKey()
			entry["credentials"] = dirConfig + "/" + key
			files[key] = remote.Credentials
		}

		if remote.Login != nil {
			key := remote.LoginKey
			entry[loginSetting] = dirConfig + "/" + key
			files[key] = remote.Login
		}

		if settings := remote.tlsSettings(files, ownRoots); len(settings) > 0 {
			entry["tls"] = settings
		}

		entries = append(entries, entry)
		names = append(names, remote.Connection.String())
	}
	return entries, names, files
}

// leafFile matches the keys of the leaf remotes Secret, and captures the NatsConnection's namespace and name.
var leafFile = regexp.MustCompile(`^([^_]+)_(.+)(\.creds|\.[0-9a-f]+\.(?:ca\.crt|client\.pem|login))$`)

// ConnectionOfFile returns the NatsConnection that a key of the leaf remotes Secret was copied from, if any.
func ConnectionOfFile(key string) client.ObjectKey {
	if match := leafFile.FindStringSubmatch(key); match != nil {
		return client.ObjectKey{Namespace: match[1], Name: match[2]}
	}
	return client.ObjectKey{}
}

// WithoutRemotes returns a live ConfigMap without the leaf remotes whose NatsConnection drop selects, and their names.
// The result has its own revision, which the server reports once it has loaded it. It is nil if no remote is selected.
func WithoutRemotes(from *corev1.ConfigMap, drop func(client.ObjectKey) bool) (*corev1.ConfigMap, []string) {
	var settings object
	_ = kjson.Unmarshal(natsconf.JSON(from.Data[ConfigKey]), &settings) // invalid JSON has no remotes
	section, _ := settings[Leafnodes].(object)
	entries, _ := section["remotes"].([]any)
	recorded := strings.Fields(from.Annotations[v1beta1.AnnotationLeafRemotes])
	remaining := []any{}
	var kept, dropped []string
	for i, entry := range entries {
		connection := connectionOfEntry(entry)
		if connection.Name == "" && len(recorded) == len(entries) {
			connection.Namespace, connection.Name, _ = strings.Cut(recorded[i], "/")
		}
		if connection.Name != "" && drop(connection) {
			dropped = append(dropped, connection.String())
		} else {
			remaining = append(remaining, entry)
			kept = append(kept, connection.String())
		}
	}

	if len(dropped) == 0 {
		return nil, nil
	}

	section["remotes"] = remaining
	revision := digest.Of(settings)[:digestLength]
	settings["server_metadata"] = object{metadataRevision: revision}
	next := withSettings(from, settings)
	metav1.SetMetaDataAnnotation(&next.ObjectMeta, v1beta1.AnnotationConfigRevision, revision)
	next.Annotations[v1beta1.AnnotationLeafRemotes] = strings.Join(kept, " ")
	return next, dropped
}

// connectionOfEntry returns the NatsConnection whose files an entry of leafnodes.remotes uses, if any.
func connectionOfEntry(entry any) client.ObjectKey {
	var files struct {
		Credentials string    `json:"credentials"`
		Login       string    `json:"with_login"`
		TLS         tlsConfig `json:"tls"`
	}
	_ = kjson.Unmarshal(natsconf.JSON(natsconf.Encode(entry)), &files) // a manually edited field stays empty
	anyFile := cmp.Or(files.Credentials, files.Login, files.TLS.CertFile, files.TLS.CAFile)
	return ConnectionOfFile(path.Base(anyFile))
}

// configVolume returns the volume with nats.conf. A leaf node's credentials share it, so that the kubelet updates both
// together.
func configVolume(p plan, server string) corev1.VolumeSource {
	config := corev1.LocalObjectReference{Name: configMapName(server)}
	if len(p.cluster.Spec.LeafRemotes) == 0 {
		return corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: config}}
	}
	secret := corev1.LocalObjectReference{Name: LeafSecretName(p.cluster)}
	return corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{
		{ConfigMap: &corev1.ConfigMapProjection{LocalObjectReference: config}},
		{Secret: &corev1.SecretProjection{LocalObjectReference: secret}},
	}}}
}

// resolverKind applies the default of spec.auth.resolver.
func (p plan) resolverKind() v1beta1.ResolverKind {
	if len(p.cluster.Spec.LeafRemotes) > 0 && len(p.preloads) == 0 {
		return cmp.Or(p.cluster.Spec.Auth.Resolver, v1beta1.ResolverCache)
	}
	return cmp.Or(p.cluster.Spec.Auth.Resolver, v1beta1.ResolverFull)
}

func (p plan) checkPreloads() error {
	isPreloadingLeaf := len(p.cluster.Spec.LeafRemotes) > 0 && len(p.preloads) > 0
	if isPreloadingLeaf && p.pvc() == nil && p.resolverKind() == v1beta1.ResolverFull {
		return refuse("spec.jetstream.volumeClaimTemplate", "is required on a leaf node that "+
			"preloads accounts, which would lose their updates with each restart; add it, or set auth.resolver to Cache")
	}
	return nil
}
