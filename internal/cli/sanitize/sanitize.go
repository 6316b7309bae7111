// Package sanitize removes the values that can be secret from Kubernetes objects.
package sanitize

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/kit/redact"
)

// sensitiveFields hold credentials or free-form configuration.
var sensitiveFields = []string{
	"secretAccessKey", "additionalData", "inline", "args", "command", "httpHeaders", "volumeAttributes", "mountOptions",
	"gmsaCredentialSpec", "cephConfig", "connectionDetails", "jwt", "operatorJWT", "systemAccountJWT",
}

var (
	// urlField matches the fields whose whole value is a URL, which is then redacted even if it is malformed.
	urlField = regexp.MustCompile(`(?i)(servers|urls?|endpoints?|addr|address)$`)
	// Other annotations can contain anything, including a copy of the object.
	knownAnnotation = regexp.MustCompile(`^(\w+\.)*(rajsingh\.info|mikluko\.io|rook\.io|holdfast\.dev)/|` +
		`^(pv|volume|deployment)\.kubernetes\.io/|^kubectl\.kubernetes\.io/restartedAt$`)
)

// Object returns a redacted copy of an unstructured object.
func Object(object map[string]any) map[string]any { return redactFields("", object) }

func redactFields(parent string, object map[string]any) map[string]any {
	out := map[string]any{}
	for key, field := range object {
		switch {
		case key == "managedFields":
			continue
		case isSensitive(parent, key, field):
			out[key] = redact.Placeholder
		default:
			out[key] = redactValue(key, field)
		}
	}
	return out
}

// isSensitive reports whether a whole field must be redacted. parent is the key of the enclosing field.
func isSensitive(parent, key string, field any) bool {
	switch {
	case slices.Contains(sensitiveFields, key):
		return true
	case parent == "env":
		return key == "value"
	case parent == "terminated":
		return key == "message" // the end of the container's log
	case strings.HasSuffix(strings.ToLower(parent), "annotations"):
		mayBeJSON := strings.Contains(fmt.Sprint(field), "{")
		return mayBeJSON || !knownAnnotation.MatchString(key)
	}
	return false
}

func redactValue(key string, field any) any {
	switch field := field.(type) {
	case map[string]any:
		return redactFields(key, field)
	case []any:
		items := make([]any, len(field))
		for i, item := range field {
			items[i] = redactValue(key, item)
		}
		return items
	case string:
		if urlField.MatchString(key) {
			field = redact.URL(field)
		}
		return redact.Text(field)
	}
	return field
}
