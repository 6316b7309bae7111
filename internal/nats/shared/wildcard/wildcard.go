// Package wildcard compares NATS subjects that may contain wildcards.
package wildcard

import (
	"regexp"
	"strings"
)

var reference = regexp.MustCompile(`(^|\.)\$[+-]?\d`)

// HasReference reports whether subject has a token such as $1, which nats-server reads as the position of a wildcard.
func HasReference[S ~string](subject S) bool { return reference.MatchString(string(subject)) }

// Covers reports whether pattern matches everything that subject matches.
func Covers[S ~string](pattern, subject S) bool {
	want, patternRest, patternGoesOn := strings.Cut(string(pattern), ".")
	token, rest, goesOn := strings.Cut(string(subject), ".")
	tokenMatches := token != ">" && (want == "*" || want == token)
	switch {
	case want == ">":
		return true
	case !tokenMatches || goesOn != patternGoesOn:
		return false
	}
	return !goesOn || Covers(patternRest, rest)
}

// Overlap reports whether some subject matches both a and b.
func Overlap[S ~string](a, b S) bool {
	_, overlaps := Intersect(a, b)
	return overlaps
}

// Intersect returns the pattern of the subjects that match both a and b, and whether there are any.
func Intersect[S ~string](a, b S) (both S, overlaps bool) {
	first, restA, goesOnA := strings.Cut(string(a), ".")
	second, restB, goesOnB := strings.Cut(string(b), ".")
	switch {
	case first == ">":
		return b, true
	case second == ">":
		return a, true
	case first == "*":
		first = second
	}

	if goesOnA != goesOnB || (second != first && second != "*") {
		return "", false
	}
	if !goesOnA {
		return S(first), true
	}
	rest, overlaps := Intersect(restA, restB)
	if !overlaps {
		return "", false
	}
	return S(first + "." + rest), true
}
