package natsconvert

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A section is a block of nats.conf. Its values are sections, lists, secretTexts and scalars. Reading a setting removes
// it, unless its value has a form that the reader does not understand.
type section struct {
	// path names the section in messages. It is empty or ends with a dot.
	path   string
	values map[string]any
	// variables has the keys that the file uses as variables. nats-server ignores those that it does not know.
	variables map[string]bool
}

// A secretText is a string that is the whole value of a Secret key.
type secretText struct {
	text string
	ref  v1beta1.SecretKeyReference
}

// textOf returns a string value, or "".
func textOf(value any) string {
	text, _ := plain(value).(string)
	return text
}

// plain returns a value in the types of JSON.
func plain(value any) any {
	switch value := value.(type) {
	case secretText:
		return value.text
	case []any:
		return append([]any{}, lists.Map(value, plain)...)
	case *section:
		object := map[string]any{}
		for key, item := range value.values {
			object[key] = plain(item)
		}
		return object
	}
	return value
}

// open returns the value as a section whose remaining settings block the takeover. For nil, it returns an empty one.
func (c *conversion) open(path string, value any) *section {
	block, isBlock := value.(*section)
	if !isBlock {
		if value != nil {
			c.reject(strings.TrimSuffix(path, "."))
		}
		block = &section{}
	}

	block.path = path
	c.sections = append(c.sections, block)
	return block
}

// child removes and opens the section with one of the names.
func (c *conversion) child(parent *section, names ...string) *section {
	return c.open(parent.path+names[0]+".", parent.take(names...))
}

func (c *conversion) reject(setting string) {
	c.plan.Block("A NatsCluster cannot keep the setting %s as it is. Remove it with helm upgrade, or migrate by backup "+
		"and restore", setting)
}

// rejectOtherSettings runs after every setting with an equivalent has been taken.
func (c *conversion) rejectOtherSettings() {
	var settings []string
	for _, block := range c.sections {
		for key := range block.values {
			if !block.variables[key] {
				settings = append(settings, block.path+key)
			}
		}
	}

	for _, setting := range lists.Unique(settings) {
		c.reject(setting)
	}
}

func (s *section) exists() bool { return s.values != nil }

func (s *section) keys() []string { return slices.Sorted(maps.Keys(s.values)) }

// find returns the key that has one of the names, or "". Like nats-server, it ignores their case.
func (s *section) find(names ...string) string {
	matches := lists.Filter(s.keys(), func(key string) bool { return slices.Contains(names, strings.ToLower(key)) })
	if len(matches) == 0 {
		return ""
	}
	return matches[0]
}

// takeIf removes the setting with one of the names if convert accepts its value. A value that differs between the Pods
// is never accepted.
func (s *section) takeIf(convert func(value any) bool, names ...string) {
	key := s.find(names...)
	if key != "" && !differsByPod(s.values[key]) && convert(s.values[key]) {
		delete(s.values, key)
	}
}

// differsByPod reports whether a string, or one in a list, depends on the Pod. Sections are checked as they are read.
func differsByPod(value any) bool {
	list, _ := value.([]any)
	return strings.Contains(textOf(value), perPod) || slices.ContainsFunc(list, differsByPod)
}

// take removes and returns the setting with one of the names, or returns nil.
func (s *section) take(names ...string) (found any) {
	s.takeIf(func(value any) bool {
		found = value
		return true
	}, names...)
	return found
}

// discard removes a setting whatever its value, and reports whether it was set.
func (s *section) discard(names ...string) bool {
	key := s.find(names...)
	delete(s.values, key)
	return key != ""
}

// takeDefault removes a setting that has the given value.
func (s *section) takeDefault(wanted any, names ...string) {
	s.takeIf(func(value any) bool { return plain(value) == wanted }, names...)
}

// takeAs is like take for a value of one type.
func takeAs[T any](s *section, names ...string) (found T, isSet bool) {
	s.takeIf(func(value any) bool {
		found, isSet = plain(value).(T)
		return isSet
	}, names...)
	return found, isSet
}

func (s *section) text(names ...string) string {
	text, _ := takeAs[string](s, names...)
	return text
}

func (s *section) flag(names ...string) bool {
	flag, _ := takeAs[bool](s, names...)
	return flag
}

// list returns the items of a list. A single value counts as a list of one.
func (s *section) list(names ...string) []any {
	value := s.take(names...)
	if list, isList := value.([]any); isList || value == nil {
		return list
	}
	return []any{value}
}

// texts is like list for strings.
func texts[T ~string](s *section, names ...string) []T {
	return lists.Map(s.list(names...), func(value any) T { return T(textOf(value)) })
}

// duration returns a duration such as 30s, or 0.
func (s *section) duration(names ...string) (found time.Duration) {
	s.takeIf(func(value any) bool {
		var err error
		found, err = time.ParseDuration(textOf(value))
		return err == nil
	}, names...)
	return found
}

// copyTo moves the settings with the given space-separated names to an object, unchanged.
func (s *section) copyTo(object map[string]any, names string) {
	for name := range strings.FieldsSeq(names) {
		s.takeIf(func(value any) bool {
			text, _ := json.Marshal(plain(value)) // only a time could fail, and none has such a year
			object[name] = plain(value)
			return !strings.Contains(string(text), perPod)
		}, name)
	}
}
