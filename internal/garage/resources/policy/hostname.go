package policy

import (
	"slices"
	"strings"
)

// CoversHost reports whether one of the patterns matches the host. A leading * stands for one or more labels.
func CoversHost(patterns []string, host string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		suffix, isWildcard := strings.CutPrefix(pattern, "*")
		return pattern == host || (isWildcard && strings.HasSuffix(host, suffix))
	})
}
