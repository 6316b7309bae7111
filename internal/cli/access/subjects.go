package access

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

// unnamed stands for a token that no permission names. No subject can contain it.
const unnamed = "\t"

// A filter is the subjects that match an entry of allow and none of deny. The zero value has no subjects.
type filter struct{ allow, deny []string }

// filterOf converts a permission, in which an empty allow list allows everything. A client can choose its queue group,
// so a subject that is allowed for one is allowed, and a subject that is denied for one is not denied.
func filterOf(permission jwt.Permission) filter {
	f := filter{deny: lists.Filter(permission.Deny, func(entry string) bool { return !strings.Contains(entry, " ") })}
	for _, entry := range permission.Allow {
		subject, _, _ := strings.Cut(entry, " ")
		f.allow = append(f.allow, subject)
	}
	if len(f.allow) == 0 {
		f.allow = []string{">"}
	}
	return f
}

// within returns the parts of the patterns in which the filter has at least one subject.
func (f filter) within(patterns ...string) []string {
	var parts []string
	for _, pattern := range patterns {
		for _, allowed := range f.allow {
			if part, overlaps := wildcard.Intersect(pattern, allowed); overlaps {
				parts = append(parts, part)
			}
		}
	}

	parts = lists.Unique(parts)
	return lists.Filter(parts, func(part string) bool {
		isWider := func(other string) bool { return other != part && wildcard.Covers(other, part) }
		return f.leavesAny(part) && !slices.ContainsFunc(parts, isWider)
	})
}

// hasAny reports whether the filter has a subject that matches any of the patterns.
func (f filter) hasAny(patterns ...string) bool { return len(f.within(patterns...)) > 0 }

// restriction describes the part of the patterns that the filter has, or returns "" if it has all or nothing.
func (f filter) restriction(patterns []string) string {
	parts := f.within(patterns...)
	denied := lists.Filter(f.deny, func(subject string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return wildcard.Overlap(part, subject) })
	})
	if len(denied) > 0 {
		return strings.Join(parts, " ") + " except " + strings.Join(denied, " ")
	}
	if lists.All(patterns, func(pattern string) bool { return slices.Contains(parts, pattern) }) {
		return ""
	}
	return strings.Join(parts, " ")
}

// beyond describes the subjects that the filter has and the other lacks, or returns "" if there are none.
func (f filter) beyond(other filter) string {
	var found []string
	notAllowed := filter{allow: f.allow, deny: slices.Concat(f.deny, other.allow)}
	if notAllowed.hasAny(">") {
		found = append(found, cmp.Or(notAllowed.restriction([]string{">"}), ">"))
	}
	for _, denied := range f.within(other.deny...) {
		if (filter{allow: other.allow, deny: f.deny}).hasAny(denied) {
			found = append(found, denied)
		}
	}
	return strings.Join(found, ", ")
}

// leavesAny reports whether a subject of the pattern is not denied. If any is, so is one with unnamed tokens in place
// of the wildcards. For a final >, every length counts up to one more than that of the longest denied subject.
func (f filter) leavesAny(pattern string) bool {
	tokens := strings.Split(pattern, ".")
	longest := len(tokens)
	for _, denied := range f.deny {
		if strings.HasSuffix("."+pattern, ".>") {
			longest = max(longest, len(strings.Split(denied, "."))+1)
		}
	}
	for i, token := range tokens {
		if token == "*" || token == ">" {
			tokens[i] = unnamed
		}
	}

	for ; len(tokens) <= longest; tokens = append(tokens, unnamed) {
		subject := strings.Join(tokens, ".")
		if !slices.ContainsFunc(f.deny, func(denied string) bool { return wildcard.Covers(denied, subject) }) {
			return true
		}
	}
	return false
}
