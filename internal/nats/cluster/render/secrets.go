package render

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/digest"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// Keys are the JetStream encryption keys. An empty key is unset.
type Keys struct{ Current, Previous string }

// Fingerprints returns a hash of each key that is set.
func (k Keys) Fingerprints() Keys {
	hash := func(key string) string {
		if key == "" {
			return ""
		}
		return digest.Of([]any{v1beta1.AnnotationEncryptionKey, []byte(key)})[:digestLength]
	}
	return Keys{Current: hash(k.Current), Previous: hash(k.Previous)}
}

// The names of the keys in the jetstream section, with the aliases that nats-server accepts.
var (
	currentKeyNames  = []string{"key", "ek", "encryption_key"}
	previousKeyNames = []string{"prev_key", "prev_ek", "prev_encryption_key"}
)

// InlineKeyFingerprint returns the fingerprint of the encryption key in a ConfigMap, or "". A manual edit can put one
// there, and the server may then have encrypted data with it. config may be nil.
func InlineKeyFingerprint(config *corev1.ConfigMap) string {
	if config == nil {
		return ""
	}
	var parsed struct{ JetStream object }
	if err := json.Unmarshal(natsconf.JSON(config.Data[ConfigKey]), &parsed); err != nil {
		return ""
	}
	key, _ := takeKey(parsed.JetStream, currentKeyNames)
	return Keys{Current: key}.Fingerprints().Current
}

// takeKey removes the setting with one of the names from the section. It reports false unless there is at most one,
// and that is a string.
func takeKey(section object, names []string) (key string, valid bool) {
	valid = true
	for name, value := range section {
		if slices.Contains(names, strings.ToLower(name)) {
			text, isString := value.(string)
			if !isString || key != "" {
				valid = false
			}
			key = text
			delete(section, name)
		}
	}
	return key, valid
}

// planEncryption takes the keys from the Secrets that the spec selects, or out of the inline configuration.
func (p *plan) planEncryption(selected Keys, inline object) error {
	section, _ := inline["jetstream"].(object)
	current, validCurrent := takeKey(section, currentKeyNames)
	previous, validPrevious := takeKey(section, previousKeyNames)
	if !validCurrent || !validPrevious {
		return refuse(pathInline, "each jetstream encryption key must be one string")
	}

	p.keys = Keys{Current: current, Previous: previous}
	js := p.cluster.Spec.JetStream
	if js == nil || js.Encryption == nil {
		return nil
	}

	cipher, _ := takeKey(section, []string{"cipher"})
	if p.keys != (Keys{}) || cipher != "" {
		return refuse(pathInline, "spec.jetstream.encryption replaces the jetstream keys and cipher; remove them")
	}

	p.keys = selected
	if js.Encryption.Cipher == v1beta1.CipherAES {
		p.sections["jetstream"] = object{"cipher": "aes"}
	}
	return nil
}

// secretSetting matches the names of passwords and tokens, and URLs with a user, in JSON.
var secretSetting = regexp.MustCompile(`(?i)"(\w+_)?(pass|password|token|secret|seed)":|://[^/"]*@`)

func containsSecret(name string, value any) bool {
	return secretSetting.Match(natsconf.Encode(object{name: value}))
}

// takeSecrets moves the inline settings that contain a secret into a new object, for the file that includes nats.conf.
//
// A section in that file would replace the one in nats.conf. nats-server ignores the case of a section's name only
// after it has combined the files, so a name in upper case extends the section instead.
func takeSecrets(inline object) object {
	taken := object{}
	for key, value := range inline {
		if key == "tls" || !containsSecret(key, value) { // tls can only be set as a whole
			continue
		}

		if section, isObject := value.(object); isObject && slices.Contains(sections, key) {
			secret := maps.Clone(section)
			maps.DeleteFunc(secret, func(name string, v any) bool { return !containsSecret(name, v) })
			maps.DeleteFunc(section, func(name string, _ any) bool { return secret[name] != nil })
			taken[strings.ToUpper(key)] = secret
		} else {
			taken[key] = value
			delete(inline, key)
		}
	}
	return taken
}

// encode returns the settings for the keys, or nil. It escapes every byte, since JSON cannot carry a binary key.
func (k Keys) encode() []byte {
	if k == (Keys{}) {
		return nil
	}

	escape := func(key string) (escaped []byte) {
		for _, b := range []byte(key) {
			escaped = fmt.Appendf(escaped, `\x%02x`, b)
		}
		return escaped
	}
	return fmt.Appendf(nil, "JetStream: {key: \"%s\", prev_key: \"%s\"}\n", escape(k.Current), escape(k.Previous))
}
