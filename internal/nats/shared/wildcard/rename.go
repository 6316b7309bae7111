package wildcard

import (
	"slices"
	"strconv"
	"strings"
)

// Rename returns the local subject of a part of an imported subject. local is the import's own, or empty if it keeps
// the names. The result has references such as $2 only if it reorders the part's wildcards.
func Rename[S, L ~string](subject S, local L, part S) L {
	if local == "" {
		return L(part)
	}

	tokens := strings.Split(string(part), ".")
	inOrder := numberWildcards(tokens)
	pattern := strings.Split(string(subject), ".")
	numberWildcards(pattern)

	renamed := strings.Split(string(local), ".")
	numberWildcards(renamed)
	for i, token := range renamed {
		switch at := slices.Index(pattern, token); {
		case at < 0 || at >= len(tokens): // a literal, or an invalid import
		case token == ">":
			renamed[i] = strings.Join(tokens[at:], ".")
		case HasReference(token):
			renamed[i] = tokens[at]
		}
	}

	result := strings.Split(strings.Join(renamed, "."), ".")
	references := slices.DeleteFunc(slices.Clone(result), func(token string) bool { return !HasReference(token) })
	if slices.Equal(references, inOrder) {
		for _, reference := range references {
			result[slices.Index(result, reference)] = "*"
		}
	}
	return L(strings.Join(result, "."))
}

// numberWildcards replaces each * with the reference to it, and returns those references.
func numberWildcards(tokens []string) (references []string) {
	for i, token := range tokens {
		if token == "*" {
			tokens[i] = "$" + strconv.Itoa(len(references)+1)
			references = append(references, tokens[i])
		}
	}
	return references
}
