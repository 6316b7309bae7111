package replace

import (
	"testing"

	"github.com/holdfast-dev/holdfast/internal/rook/rookapi"
)

func TestRawOSDNeedsACephThatKeepsItsID(t *testing.T) {
	for name, tc := range map[string]struct {
		mode, image, lastRun string
		resumed              bool
		want                 string
	}{
		"ignores the ID":      {mode: "raw", image: "19.2.0-0", want: "Upgrade to Ceph 19.2.1"},
		"lacks the option":    {mode: "raw", image: "18.2.0-0", want: "Upgrade to Ceph 18.2.1"},
		"no label":            {mode: "raw", lastRun: "19.2.0", want: "Upgrade to Ceph 19.2.1"},
		"upgraded while dead": {mode: "raw", image: "19.2.1-0", lastRun: "19.2.0"},
		"a later release":     {mode: "raw", image: "20.2.0-0"},
		"LVM":                 {mode: "lvm", image: "19.2.0-0"},
		"already under way":   {mode: "raw", image: "19.2.0-0", resumed: true},
	} {
		d := rookapi.Ref("ns", 5)
		d.Labels["ceph-version"] = tc.image
		osd := rookapi.Describe(d)
		osd.UUID = "u"
		osd.Mode = tc.mode
		h := hardware()
		h.Metadata.Version = tc.lastRun
		h.Resumed = tc.resumed

		_, rejection := Inspect(Record{OSD: 5, FSID: "f"}, osd, h)

		expectRejection(t, name, rejection, tc.want)
	}
}
