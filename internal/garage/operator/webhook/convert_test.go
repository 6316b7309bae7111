package webhook

import (
	"fmt"
	"testing"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	"github.com/holdfast-dev/holdfast/internal/garage/operator/conversion"
)

func TestConversionRejectsUndecodableAnnotations(t *testing.T) {
	for capacity, valid := range map[string]bool{"1Gi": true, "much": false, "1e-9999": false} {
		object := fmt.Appendf(nil, `{"apiVersion":%q,"kind":"GarageCluster","metadata":{"annotations":{%q:%q}},
			"spec":{"storage":{"data":{"size":"1Gi"}}}}`,
			v1beta1.GroupVersion, conversion.AnnotationPools, `[{"name":"e1000","capacity":"`+capacity+`"}]`)
		_, err := convert(object, v1beta2.GroupVersion.String())
		if succeeded := err == nil; succeeded != valid {
			t.Errorf("%s: convert() error = %v, want success: %t", capacity, err, valid)
		}
	}
}
