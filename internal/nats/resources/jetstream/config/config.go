// Package config converts between resource specs and the JSON configuration of the JetStream API, and merges the two.
// It also finds the fields that an older nats-server does not have.
//
// An update replaces the entire configuration on the server. Config is therefore untyped: fields that a newer server
// has, and that Holdfast does not know, pass through unchanged.
package config

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/kit/digest"
)

// Config is a stream or consumer configuration as decoded JSON. Numbers have the type json.Number.
type Config map[string]any

// object is a nested JSON object.
type object = map[string]any

const (
	serverPrefix = "_nats."
	markerPrefix = "jetstream.nats.mikluko.io/"
)

// UnmarshalJSON implements json.Unmarshaler without rounding 64-bit integers.
func (c *Config) UnmarshalJSON(data []byte) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	return decoder.Decode((*object)(c))
}

// Int returns the value of a numeric field, or 0.
func (c Config) Int(field string) int64 {
	number, _ := c[field].(json.Number)
	value, _ := number.Int64()
	return value
}

// Ints returns the value of a field that is a list of numbers.
func (c Config) Ints(field string) (values []int64) {
	items, _ := c[field].([]any)
	for _, item := range items {
		values = append(values, Config{field: item}.Int(field))
	}
	return values
}

// WithInt returns a copy of c in which a numeric field has the value.
func (c Config) WithInt(field string, value int64) Config {
	return c.With(Config{field: number(value)})
}

// Text returns the value of a string field, or "".
func (c Config) Text(field string) string {
	value, _ := c[field].(string)
	return value
}

// Texts returns the value of a field that is a list of strings.
func (c Config) Texts(field string) (texts []string) {
	items, _ := c[field].([]any)
	for _, item := range items {
		text, _ := item.(string)
		texts = append(texts, text)
	}
	return texts
}

// With returns a copy of c in which the given fields are replaced. A nil value removes a field.
func (c Config) With(fields Config) Config {
	next := Config{}
	maps.Copy(next, c)
	maps.Copy(next, fields)
	maps.DeleteFunc(next, func(_ string, value any) bool { return value == nil })
	return next
}

func (c Config) metadataWithout(prefixes ...string) object {
	all, _ := c["metadata"].(object)
	kept := object{}
	for key, value := range all {
		if !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) }) {
			kept[key] = value
		}
	}
	return kept
}

// Digest returns a hash of c that ignores the server's own metadata.
func (c Config) Digest() string {
	return digest.Of(c.With(Config{"metadata": c.metadataWithout(serverPrefix)}))
}

// Diff returns the sorted names of the fields that differ in meaning.
func Diff(a, b Config) []string {
	fields := slices.Sorted(maps.Keys(a.With(b)))
	return slices.DeleteFunc(fields, func(field string) bool { return Same(a, b, field) })
}

// Same reports whether a field has the same meaning in both configurations.
func Same(a, b Config, field string) bool {
	if field == "metadata" {
		return reflect.DeepEqual(a.metadataWithout(serverPrefix), b.metadataWithout(serverPrefix))
	}
	return reflect.DeepEqual(normalize(field, a[field]), normalize(field, b[field]))
}

const unlimited = json.Number("-1")

// implied lists the values that mean the same as an absent field.
var implied = map[string]any{
	"max_consumers": unlimited, "max_msgs": unlimited, "max_bytes": unlimited, "max_msgs_per_subject": unlimited,
	"max_msg_size": unlimited, "max_deliver": unlimited, "max_waiting": json.Number("512"),
	"compression": "none", "persist_mode": "default", "priority_policy": "none", "src": ">",
}

// normalize returns a comparable form of value, which is nil if it is empty or implied.
func normalize(field string, value any) any {
	switch value := value.(type) {
	case object:
		return normalizeObject(value)
	case []any:
		if len(value) == 0 {
			return nil
		}

		items := make([]any, len(value))
		for i, item := range value {
			items[i] = normalize("", item)
		}
		return items
	case string:
		if field == "opt_start_time" || field == "pause_until" {
			if at, err := time.Parse(time.RFC3339, value); err == nil {
				return at.UTC().String()
			}
		}
	}

	if slices.Contains([]any{false, "", json.Number("0"), implied[field]}, value) {
		return nil
	}
	return value
}

func normalizeObject(fields object) any {
	set := object{}
	for field, value := range fields {
		if value := normalize(field, value); value != nil {
			set[field] = value
		}
	}
	if len(set) == 0 {
		return nil
	}
	return set
}
