package common

import (
	"strings"
	"testing"
)

func TestCheckQuantities(t *testing.T) {
	for text, valid := range map[string]bool{
		`{"env":[{"value":"1e234567"}],"limits":{"intel.com/e1000":"1e3","x/e1000":1}}`: true,

		`{"containers":[{"resources":{"limits":{"cpu":"1e-999999999"}}}]}`: false,
		`{"sizeLimit":" 1E999999999"}`:                                     false,
		`{"divisor":1e-999999999}`:                                         false,
		`{"overhead":{"cpu":"1` + strings.Repeat("0", 64) + `"}}`:          false,
	} {
		if err := CheckQuantities([]byte(text)); (err == nil) != valid {
			t.Errorf("%s: got %v", text, err)
		}
	}
}
