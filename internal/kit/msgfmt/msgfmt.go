// Package msgfmt formats lists and external text for messages and status fields of limited length.
package msgfmt

import (
	"fmt"
	"strings"
)

const (
	maxNames   = 5
	maxReasons = 3
)

// Names joins at most five names, and counts the rest: "a, b and 2 more".
func Names(names []string) string { return joinLimited(names, maxNames, ", ", " ") }

// Reasons joins at most three reasons, each a sentence without a full stop, and counts the rest: "a; b; and 2 more".
func Reasons(reasons []string) string { return joinLimited(reasons, maxReasons, "; ", "; ") }

// Clauses joins at most five clauses, which may have commas of their own, and counts the rest: "a; b; and 2 more".
func Clauses(clauses []string) string { return joinLimited(clauses, maxNames, "; ", "; ") }

// Within joins as many names as fit in the byte limit, but at least one, and counts the rest: "a, b and 2 more".
func Within(names []string, bytes int) string { return joinWithin(names, len(names), bytes, ", ", " ") }

// ReasonsWithin is like Reasons, but joins only as many as fit in the byte limit, and at least one.
func ReasonsWithin(reasons []string, bytes int) string {
	return joinWithin(reasons, maxReasons, bytes, "; ", "; ")
}

func joinWithin(list []string, limit, bytes int, separator, last string) string {
	for limit > 1 && len(joinLimited(list, limit, separator, last)) > bytes {
		limit--
	}
	return joinLimited(list, limit, separator, last)
}

func joinLimited(list []string, limit int, separator, last string) string {
	if more := len(list) - limit; more > 0 {
		return fmt.Sprintf("%s%sand %d more", strings.Join(list[:limit], separator), last, more)
	}
	return strings.Join(list, separator)
}

// Truncate shortens text to the byte limit and drops invalid UTF-8. Use it for external text, because one oversized
// field makes the API server reject the whole object.
func Truncate(text string, bytes int) string {
	return strings.ToValidUTF8(text[:min(len(text), bytes)], "")
}

// Because returns "what: reason", or only what if reason is empty.
func Because(what, reason string) string {
	if reason == "" {
		return what
	}
	return what + ": " + reason
}

// Size formats a number of bytes with a binary unit, such as "1.5 GiB".
func Size(bytes int64) string {
	text := fmt.Sprintf("%d B", bytes)
	size := float64(bytes)
	for _, unit := range []string{"KiB", "MiB", "GiB", "TiB", "PiB"} {
		size /= 1024
		if size >= 1 {
			text = fmt.Sprintf("%.1f %s", size, unit)
		}
	}
	return text
}
