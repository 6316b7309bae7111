package ceph

import (
	"encoding/json"
	"regexp"
)

// stringOrNonFinite matches a JSON string, or a word that Ceph prints for a number that is not finite.
var stringOrNonFinite = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|-?(?i:infinity|inf|nan)`)

// quoteNonFinite turns each bare inf and nan into a string. Some versions of Ceph print them, for example as the read
// balance of a pool, although JSON has no such numbers. A field that nothing reads is then ignored. Any other remains
// an error, whereas null would be read as zero.
func quoteNonFinite(output []byte) []byte {
	if json.Valid(output) {
		return output
	}

	return stringOrNonFinite.ReplaceAllFunc(output, func(match []byte) []byte {
		if match[0] == '"' {
			return match
		}
		return []byte(`"` + string(match) + `"`)
	})
}
