package common

import (
	"bytes"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
)

var (
	// quantityFields are the fields of a Pod spec that have a quantity, or a map of them.
	quantityFields = []string{"limits", "requests", "overhead", "sizeLimit", "divisor"}
	// costlyQuantity matches many digits, or a long exponent outside the keys of a JSON object.
	costlyQuantity = regexp.MustCompile(`[\d.]{64}|(^|:)[^:,{]*[eE][+-]?\d{4}`)
)

// CheckQuantities returns an error if a part of a Pod spec, as JSON, has a quantity that is too costly to parse. One
// such as 1e-999999999 takes gigabytes. Call it before decoding a field that has no schema.
func CheckQuantities(text []byte) error {
	var value any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if decoder.Decode(&value) == nil && hasCostlyQuantity(value) {
		return errors.New("a quantity has more than 63 digits, or more than 3 in its exponent")
	}
	return nil
}

func hasCostlyQuantity(value any) bool {
	fields, _ := value.(map[string]any)
	for name, field := range fields {
		if slices.Contains(quantityFields, name) {
			if text, _ := json.Marshal(field); costlyQuantity.Match(text) {
				return true
			}
		} else if hasCostlyQuantity(field) {
			return true
		}
	}
	items, _ := value.([]any)
	return slices.ContainsFunc(items, hasCostlyQuantity)
}
