package render

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
)

func TestCostlyPodTemplatesAreNotDecoded(t *testing.T) {
	for _, text := range []string{
		`{"overhead":{"cpu":"1e-9999"}}`, `{"overhead":{"$x":"1e-9999"}}`,
		`{"containers":[` + strings.Repeat("{},", 10_000) + `{}]}`,
	} {
		if _, _, err := patchOf(&runtime.RawExtension{Raw: []byte(text)}); err == nil {
			t.Errorf("accepted %.40s", text)
		}
	}
}
