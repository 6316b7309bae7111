package config

import (
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
)

// The prefixes of the streams that implement buckets.
const (
	keyValuePrefix    = "KV_"
	objectStorePrefix = "OBJ_"
)

var (
	objectName = regexp.MustCompile(`^[^.*>/\\\s[:cntrl:]]+$`)
	bucketName = regexp.MustCompile(`^[a-zA-Z0-9_-]+$`)
)

// A Spec is the configuration part of a resource's spec.
type Spec struct {
	// Name is the name of the stream, consumer or bucket.
	Name string
	// Fields points to a StreamConfig, ConsumerConfig, KeyValueConfig or ObjectStoreConfig.
	Fields any
}

// ServerName returns the name of the stream or consumer that implements the resource.
func (s Spec) ServerName() string {
	switch s.Fields.(type) {
	case *v1beta1.KeyValueConfig:
		return keyValuePrefix + s.Name
	case *v1beta1.ObjectStoreConfig:
		return objectStorePrefix + s.Name
	}
	return s.Name
}

func (s Spec) isBucket() bool { return s.ServerName() != s.Name }

// CheckName returns an error if the name is invalid. Names become part of request subjects, so call it first.
func (s Spec) CheckName() error {
	if s.isBucket() && !bucketName.MatchString(s.Name) {
		return fmt.Errorf("bucket name %q can contain only letters, digits, hyphens and underscores", s.Name)
	}
	if !objectName.MatchString(s.Name) {
		return fmt.Errorf("name %q cannot contain whitespace, dots, wildcards or slashes", s.Name)
	}
	return nil
}

// Defaults returns the configuration of a new object before the declared fields are applied. For buckets, it is the
// stream layout that NATS clients expect.
func (s Spec) Defaults() Config {
	base := Config{"name": s.ServerName()}
	bucket := base.With(Config{"discard": "new", "allow_rollup_hdrs": true, "allow_direct": true})
	switch fields := s.Fields.(type) {
	case *v1beta1.ConsumerConfig:
		return base.With(Config{"durable_name": s.Name, "ack_policy": "explicit", "deliver_policy": "all"})
	case *v1beta1.ObjectStoreConfig:
		return bucket.With(Config{"subjects": []any{"$O." + s.Name + ".C.>", "$O." + s.Name + ".M.>"}})
	case *v1beta1.KeyValueConfig:
		bucket = bucket.With(Config{
			"deny_delete": true, "max_msgs_per_subject": number(1), "duplicate_window": number(int64(2 * time.Minute)),
		})
		if fields.Mirror.Name != "" {
			return bucket.With(Config{"mirror_direct": true})
		}
		return bucket.With(Config{"subjects": []any{keySubjects(s.Name)}})
	}
	return base
}

func keySubjects(bucket string) string { return "$KV." + bucket + ".>" }

// Fits reports whether an existing object has the layout of this kind. Only buckets have requirements.
func (s Spec) Fits(current Config) bool {
	subjects := current.Texts("subjects")
	stores := func(subject string) bool { return slices.Contains(subjects, subject) }
	switch s.Fields.(type) {
	case *v1beta1.KeyValueConfig:
		return current.Int("max_msgs_per_subject") > 0 && (len(subjects) == 0 || stores(keySubjects(s.Name)))
	case *v1beta1.ObjectStoreConfig:
		return stores("$O."+s.Name+".C.>") && stores("$O."+s.Name+".M.>")
	}
	return true
}

// Declared returns the fields that the spec sets, or an error if a value is out of range.
func (s Spec) Declared() (Config, error) {
	declared, err := encodeStruct(reflect.ValueOf(s.Fields).Elem())
	if err != nil {
		return declared, err
	}
	if !s.isBucket() {
		return declared, nil
	}
	if enabled, set := declared["compression"].(bool); set {
		declared["compression"] = "none"
		if enabled {
			declared["compression"] = "s2"
		}
	}
	return s.expandOrigins(declared), nil
}

// expandOrigins replaces the bucket names in a mirror and in sources with stream names, and maps the keys of each
// source into this bucket.
func (s Spec) expandOrigins(c Config) Config {
	bucketOf := func(origin Config) string { return strings.TrimPrefix(origin.Text("name"), keyValuePrefix) }
	if mirror, set := c["mirror"].(object); set {
		expanded := Config(mirror).With(Config{"name": keyValuePrefix + bucketOf(mirror)})
		c = c.With(Config{"mirror": object(expanded)})
	}

	sources, set := c["sources"].([]any)
	if !set {
		return c
	}

	sources = slices.Clone(sources)
	for i := range sources {
		source, _ := sources[i].(object)
		if !Same(source, nil, "subject_transforms") {
			continue
		}

		origin := bucketOf(source)
		expanded := Config(source).With(Config{"name": keyValuePrefix + origin})
		if origin != s.Name {
			expanded["subject_transforms"] = []any{object{"src": keySubjects(origin), "dest": keySubjects(s.Name)}}
		}
		sources[i] = object(expanded)
	}
	return c.With(Config{"sources": sources})
}

// Omittable returns the JetStream API names of the unset fields that contain one of the paths, such as
// spec.sources[0].name. It excludes deliverSubject, whose absence declares a pull consumer.
func (s Spec) Omittable(paths []string) (names []string) {
	fields := reflect.ValueOf(s.Fields).Elem()
	for _, field := range taggedFields(fields.Type()) {
		name := field.Tag.Get("nats")
		contains := func(path string) bool {
			path, _, _ = strings.Cut(path, "[")
			return strings.HasPrefix(path+".", "spec."+specName(field)+".")
		}
		if name != "deliver_subject" && fields.FieldByIndex(field.Index).IsZero() && slices.ContainsFunc(paths, contains) {
			names = append(names, name)
		}
	}
	return names
}

// Fill sets the unset fields to their values in current.
func (s Spec) Fill(current Config) {
	current = current.With(Config{"metadata": current.metadataWithout(serverPrefix, markerPrefix, restorePrefix)})
	if s.isBucket() {
		current["compression"] = current.Text("compression") == "s2"
		// Origins that a spec cannot express stay unmanaged, so that the next sync does not rewrite them.
		for _, field := range Diff(current, s.expandOrigins(current)) {
			delete(current, field)
		}
	}
	decodeStruct(current, reflect.ValueOf(s.Fields).Elem())
}

// FieldNames translates field names of the JetStream API to those of the spec, and joins them for a message.
func (s Spec) FieldNames(fields []string) string {
	names := slices.Clone(fields)
	for _, field := range taggedFields(reflect.TypeOf(s.Fields).Elem()) {
		if i := slices.Index(fields, field.Tag.Get("nats")); i >= 0 {
			names[i] = specName(field)
		}
	}
	return strings.Join(names, ", ")
}

// Compare describes the values that the spec and the server have for the given fields, for a message.
func (s Spec) Compare(fields []string, current Config) string {
	const (
		maxValue = 40  // bytes of one value
		maxText  = 600 // bytes of the result, above which it only names the fields
	)
	ours := reflect.ValueOf(s.Fields).Elem()
	theirs := reflect.New(ours.Type())
	Spec{Name: s.Name, Fields: theirs.Interface()}.Fill(current)
	show := func(value reflect.Value) string {
		text, _ := json.Marshal(value.Interface())
		if value.IsZero() {
			return "unset"
		}
		if len(text) > maxValue {
			return "a long value"
		}
		return strings.NewReplacer(`\u003e`, ">", `"`, "").Replace(string(text))
	}

	var parts []string
	for _, field := range taggedFields(ours.Type()) {
		if slices.Contains(fields, field.Tag.Get("nats")) {
			parts = append(parts, fmt.Sprintf("%s (spec: %s, server: %s)",
				specName(field), show(ours.FieldByIndex(field.Index)), show(theirs.Elem().FieldByIndex(field.Index))))
		}
	}

	if text := strings.Join(parts, ", "); len(text) <= maxText {
		return text
	}
	return s.FieldNames(fields)
}
