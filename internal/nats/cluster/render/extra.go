package render

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kjson "k8s.io/apimachinery/pkg/util/json"
	strictjson "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/kit/podspec"
	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// object is a decoded JSON object.
type object = map[string]any

const (
	volumeExtra = "extra-config"
	dirExtra    = storecheck.KeyDir
	// fileExtra holds the secret settings and includes nats.conf.
	fileExtra = storecheck.KeyFile

	pathInline = "spec.extraConfig.inline"
	pathSecret = "spec.extraConfig.secretKeyRef"
)

// The following lists include the aliases that nats-server accepts.
var (
	// managedKeys are the top-level keys that the controller sets or depends on.
	managedKeys = strings.Fields(`server_name server_tags server_metadata listen host net port include
		http https http_port https_port monitor_port http_base_path pid_file pidfile max_payload store_dir storedir
		lame_duck_duration lame_duck_grace_period operator operators root roots root_operator root_operators
		trusted trusted_keys resolver account_resolver accounts_resolver resolver_preload
		system system_account no_system no_system_account no_sys_acc no_header_support leaf ws`)
	// specFields maps those of them that the spec can set to their fields.
	specFields = map[string]string{
		"max_payload": "spec.maxPayload", "lame_duck_duration": "spec.lameDuck", "lame_duck_grace_period": "spec.lameDuck",
		"operator": "spec.auth", "resolver": "spec.auth",
	}
	// logKeys send the log to another place than the container's output.
	logKeys = []string{"log_file", "logfile", "syslog", "remote_syslog"}
	// sections can be extended, but only the spec enables them.
	sections = []string{"tls", "cluster", "jetstream", Gateway, Leafnodes, WebSocket, MQTT}
	// managedSectionKeys are managed in every section.
	managedSectionKeys = strings.Fields(`name listen host net port tls no_tls routes gateways remotes advertise
		leafnode_advertise reject_unknown reject_unknown_cluster cert_file key_file certs certificates enable enabled
		domain store store_dir storedir max_mem max_mem_store max_memory_store max_file max_file_store sync sync_interval`)
)

// IsManaged reports whether spec.extraConfig must not set the key of a section. The section "" is the top level.
func IsManaged(section, key string) bool {
	if section == "" {
		return slices.Contains(managedKeys, key)
	}
	return slices.Contains(managedKeys, section) || slices.Contains(managedSectionKeys, strings.ToLower(key))
}

// planSections sets the configuration that is merged over config, and the file with the secret settings.
func (p *plan) planSections(in Input) error {
	spec := p.cluster.Spec
	p.sections = object{}
	p.planClientCAs(in.ClientCAs)
	for _, l := range p.listeners {
		p.sections[l.Name] = l.section(p.cluster, p.listenerTLSAt(l.Name, l.dir()))
	}

	p.planAdvertising()

	if len(spec.LeafRemotes) > 0 {
		remotes, names, files := leafRemotes(in.LeafRemotes, hasOwnRoots(spec.PodTemplate.Spec))
		p.remotes = strings.Join(names, " ")
		p.leafLogins = in.usesLeafLogins()
		mergeInto(p.sections, object{Leafnodes: object{"remotes": remotes}})
		p.secrets = append(p.secrets, Secret(p.cluster, LeafSecretName(p.cluster), files))
	}

	var inline object
	if spec.ExtraConfig.Inline != nil {
		var err error
		inline, err = p.parseExtra(pathInline, spec.ExtraConfig.Inline.Raw)
		if err != nil {
			return err
		}
	}

	if err := p.planEncryption(in.Keys, inline); err != nil {
		return err
	}

	secret := takeSecrets(inline)
	mergeInto(p.sections, inline)
	if spec.ExtraConfig.SecretKeyRef.Name != "" {
		if err := p.addSecretConfig(secret, in.SecretConfig); err != nil {
			return err
		}
	}

	p.logsElsewhere = slices.ContainsFunc(logKeys, func(key string) bool {
		return isEnabled(inline[key]) || isEnabled(secret[key])
	})

	p.planSystemUsers(in.SystemUsers, secret)
	if err := checkExtraTLS(spec, inline, secret); err != nil {
		return err
	}
	if err := p.planAccounts(in, secret); err != nil {
		return err
	}

	p.secretSettings = secret
	if spec.ExtraConfig.SecretKeyRef.Name != "" || len(secret) > 0 || p.keys != (Keys{}) {
		p.planSecretFile(secret)
	}
	return nil
}

func isEnabled(setting any) bool { return setting != nil && setting != false && setting != "" }

// addSecretConfig adds the settings from the user's Secret to secret.
func (p *plan) addSecretConfig(secret object, text []byte) error {
	extra, err := p.parseExtra(pathSecret, text)
	if err != nil {
		return err
	}

	generated := p.merged(configFor(*p, 0))
	for _, key := range slices.Sorted(maps.Keys(extra)) {
		if generated[key] != nil || secret[key] != nil {
			return refuse(pathSecret, "%s is already set, and a Secret can only add top-level keys", key)
		}
		secret[key] = extra[key]
	}
	return nil
}

// planSecretFile copies the secret settings to a Secret key that is named after its content. An edit therefore changes
// the Pod template, and a server that restarts before its turn keeps the previous settings.
func (p *plan) planSecretFile(secret object) {
	file := fmt.Appendf(nil, "include %q\n", "../.."+p.baseFile())
	for _, key := range slices.Sorted(maps.Keys(secret)) {
		file = fmt.Appendf(file, "%q: %s", key, natsconf.Encode(secret[key]))
	}

	file = append(file, p.keys.encode()...)
	p.extraKey = digest.Of([]any{p.cluster.UID, file})[:digestLength] + ".conf"
	for _, key := range slices.Sorted(maps.Keys(p.extraFiles)) { // an earlier NatsCluster had another UID
		if bytes.Equal(withoutPresets(p.extraFiles[key]), withoutPresets(file)) {
			p.extraKey = key
			break
		}
	}
	p.secrets = append(p.secrets, Secret(p.cluster, ExtraSecretName(p.cluster.Name), map[string][]byte{p.extraKey: file}))
}

// configFile returns the file that nats-server is started with.
func (p plan) configFile() string {
	if p.leafLogins {
		return dirConfig + "/" + leafKey
	}
	return p.settingsFile()
}

// settingsFile returns the file that has or includes everything except the logins of leaf remotes.
func (p plan) settingsFile() string {
	if p.extraKey != "" {
		return dirExtra + "/" + fileExtra
	}
	return p.baseFile()
}

// baseFile returns the file that has or includes everything except the secret part of the extra configuration.
func (p plan) baseFile() string {
	if p.cluster.Spec.StaticAuth != nil {
		return dirAccounts + "/" + AccountsKey
	}
	return dirConfig + "/" + ConfigKey
}

// ExtraConfigKey returns the key of the extra configuration Secret that the Pod mounts, or "".
func ExtraConfigKey(pod corev1.PodSpec) string {
	if secret := podspec.Volume(pod, volumeExtra).Secret; secret != nil && len(secret.Items) > 0 {
		return secret.Items[0].Key
	}
	return ""
}

// parseExtra decodes and checks a YAML or JSON mapping. Errors quote no values, which may be passwords.
func (p plan) parseExtra(path string, text []byte) (object, error) {
	const notAMapping = "must be a YAML or JSON mapping without duplicate keys"
	var err error
	if !json.Valid(text) { // a YAML parser would change or refuse some characters that a JSON string can have
		text, err = yaml.YAMLToJSONStrict(text)
	}
	if err != nil {
		return nil, refuse(path, notAMapping)
	}

	var extra object
	duplicates, err := strictjson.UnmarshalStrict(text, &extra, strictjson.DisallowDuplicateFields)
	if err != nil || len(duplicates) > 0 {
		return nil, refuse(path, notAMapping)
	}

	generated := p.merged(configFor(p, 0))
	for _, key := range slices.Sorted(maps.Keys(extra)) {
		if problem := extraProblem(path, key, extra[key], generated); problem != "" {
			return nil, refuse(path, "%s", problem)
		}
	}
	return extra, nil
}

// extraProblem returns why a top-level setting cannot be added to the generated configuration, or "".
func extraProblem(path, key string, value any, generated object) string {
	const managed = " is managed by the controller; remove it"
	name := key
	if path == pathSecret { // a misplaced password can parse as a key
		name = "a top-level key"
	}

	section, isObject := value.(object)
	switch {
	case key != strings.ToLower(key): // nats-server ignores case, so two spellings would compete
		return name + " must be in lower case"
	case specFields[key] != "":
		return key + " is managed by the controller; set " + specFields[key] + " instead"
	case IsManaged("", key):
		return key + managed
	case !natsconf.IsKey(key) || hasUnreadableKey(value):
		return name + " has a key with a quote, a backslash or a control character, which nats-server cannot read"
	case hasNull(value):
		return name + " contains null, which nats-server would read as a string"
	case !slices.Contains(sections, key):
		return pendingProblem(key, value, generated)
	case !isObject || generated[key] == nil:
		return key + " must be enabled in the spec, and can then be extended with a mapping"
	}

	for _, inner := range slices.Sorted(maps.Keys(section)) {
		if IsManaged(key, inner) {
			return key + "." + inner + managed
		}
		if strings.EqualFold(inner, "unique_tag") {
			return key + ".unique_tag needs a tag that differs between the servers; remove it and use spec.zones"
		}
	}
	return ""
}

// defaultMaxPayload is the max_payload of nats-server if the spec sets none: 1Mi.
const defaultMaxPayload = 1 << 20

// pendingProblem rejects a max_pending below the largest message, with which nats-server does not start.
func pendingProblem(key string, value any, generated object) string {
	payload, _ := generated["max_payload"].(int64)
	pending, _ := value.(int64)
	if key == "max_pending" && pending > 0 && pending < cmp.Or(payload, defaultMaxPayload) {
		return "max_pending must be at least spec.maxPayload, which defaults to 1Mi"
	}
	return ""
}

func hasUnreadableKey(value any) bool {
	switch v := value.(type) {
	case object:
		for key, inner := range v {
			if !natsconf.IsKey(key) || hasUnreadableKey(inner) {
				return true
			}
		}
	case []any:
		return slices.ContainsFunc(v, hasUnreadableKey)
	}
	return false
}

func hasNull(value any) bool {
	switch v := value.(type) {
	case object:
		return hasNull(slices.Collect(maps.Values(v)))
	case []any:
		return slices.ContainsFunc(v, hasNull)
	}
	return value == nil
}

// mergeInto copies from into base, combining the top-level objects that both have.
func mergeInto(base, from object) {
	for key, value := range from {
		section, exists := base[key].(object)
		if more, isObject := value.(object); exists && isObject {
			maps.Copy(section, more)
		} else {
			base[key] = value
		}
	}
}

// merged returns the configuration with the optional sections.
func (p plan) merged(c config) object {
	var out object
	_ = kjson.Unmarshal(natsconf.JSON(natsconf.Encode(c)), &out) // the input is valid
	mergeInto(out, p.sections)
	return out
}

// encode returns nats.conf.
func (p plan) encode(c config) []byte {
	if len(p.sections) == 0 {
		return natsconf.Encode(c)
	}
	return natsconf.Encode(p.merged(c))
}

// Secret returns a Secret with the cluster's labels.
func Secret(cluster *v1beta1.NatsCluster, name string, data map[string][]byte) *corev1.Secret {
	return &corev1.Secret{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"}, ObjectMeta: meta(cluster, name), Data: data,
	}
}
