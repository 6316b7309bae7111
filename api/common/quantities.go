package common

import (
	"encoding/json"
	"regexp"
)

var costlyNumber = regexp.MustCompile(`\d{65}|[eE][+-]?\d{4}`)

// CheckQuantities returns an error if decoding the JSON text as a T would parse a costly quantity. One such as
// 1e-999999999 takes gigabytes. Call it before decoding anything that no schema has checked.
func CheckQuantities[T any](text []byte) error {
	if !costlyNumber.Match(text) {
		return nil
	}
	// The suffix makes a quantity invalid, and leaves every other string valid.
	return json.Unmarshal(costlyNumber.ReplaceAll(text, []byte("${0}x")), new(T))
}
