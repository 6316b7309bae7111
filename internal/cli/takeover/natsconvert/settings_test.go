package natsconvert

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
)

func TestNoSettingOfASpecFieldGoesToExtraConfig(t *testing.T) {
	for section, keys := range unchanged {
		for key := range strings.FieldsSeq(keys) {
			if render.IsManaged(section, key) {
				t.Errorf("the operator would refuse %s of section %q in spec.extraConfig: "+
					"remove it from unchanged, and convert it to its spec field", key, section)
			}
		}
	}
}
