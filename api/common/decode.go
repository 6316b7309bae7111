package common

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
)

// maxValues limits the values in a text. Each can allocate a struct of several hundred bytes, even if it is mistyped.
const maxValues = 10_000

var costlyNumber = regexp.MustCompile(`\d{65}|[eE][+-]?\d{4}`)

// CheckDecodingCost returns an error if the JSON text has too many values, or if decoding it as a T would parse a
// quantity such as 1e-999999999, which takes gigabytes. Call it before decoding anything that no schema has checked.
func CheckDecodingCost[T any](text []byte) error {
	values := bytes.Count(text, []byte(",")) + bytes.Count(text, []byte("{"))
	if values > maxValues {
		return fmt.Errorf("it has more than %d values", maxValues)
	}
	if !costlyNumber.Match(text) {
		return nil
	}
	// The suffix makes a quantity invalid, and leaves every other string valid.
	return json.Unmarshal(costlyNumber.ReplaceAll(text, []byte("${0}x")), new(T))
}
