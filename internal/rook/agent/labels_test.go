package agent

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

// The disk is a sparse file, which the real dd reads and writes.
func TestLabelCopiesAreFoundAndWiped(t *testing.T) {
	const uuid = "0b5e55ed-0000-4000-8000-000000000001"
	g := gomega.NewWithT(t)
	h := host{root: t.TempDir()}
	t.Chdir(h.root)

	h.exec = func(ctx context.Context, stdin []byte, argv ...string) ([]byte, error) {
		if argv[0] != "dd" {
			return []byte(map[string]string{
				"lsblk": `{"blockdevices":[{"kname":"sdz","type":"disk","size":214748364800}]}`, "lvs": "{}",
			}[argv[0]]), nil
		}
		argv[1] = argv[1][:len("if=")] + "." + argv[1][len("if="):]

		// Not every file system supports direct I/O.
		argv = slices.DeleteFunc(argv, func(arg string) bool { return arg == "iflag=direct" || arg == "oflag=direct" })
		return execute(ctx, stdin, argv...)
	}

	g.Expect(os.Mkdir("dev", 0o755)).To(gomega.Succeed())
	file, err := os.Create("dev/sdz")
	g.Expect(err).NotTo(gomega.HaveOccurred())
	defer file.Close()
	g.Expect(file.Truncate(200 << 30)).To(gomega.Succeed())

	expectDisk := func(field string, want any) {
		t.Helper()
		g.Expect(h.scan(t.Context())).To(gomega.HaveField("Disks", gomega.ConsistOf(gomega.HaveField(field, want))))
	}
	for _, offsets := range [][]int64{{1 << 30, 10 << 30, 100 << 30}, {100 << 30}, {10<<30 + 1<<20}} {
		for _, offset := range offsets {
			g.Expect(file.WriteAt([]byte("bluestore block device\n"+uuid+"\n"), offset)).Error().To(gomega.Succeed())
		}
		g.Expect(h.wipe(t.Context(), []string{"/dev/sdz", "other"})).To(gomega.MatchError(gomega.ContainSubstring("another")))
		expectDisk("Unavailable", "it has leftover BlueStore labels")
		expectDisk("OSDs", []string{uuid})

		g.Expect(h.wipe(t.Context(), []string{"/dev/sdz", uuid})).To(gomega.Succeed())
		expectDisk("Blank", true)
	}

	g.Expect(h.wipe(t.Context(), []string{"/dev/sdz", uuid})).
		To(gomega.MatchError(gomega.ContainSubstring("not a disk with")))
}

func TestWipeClosesTheOSDsOwnVolumesFirst(t *testing.T) {
	const volume = "vg-osd--block--u--1"
	const labelled = `{"report":[{"lv":[{"lv_tags":"ceph.type=block,ceph.osd_fsid=u-1","devices":"/dev/sdz(0)"}]}]}`
	const devices = `{"blockdevices":[{"kname":"sdz","type":"disk","size":6442450944,
		"children":[{"name":"` + volume + `"}]}]}`
	closed := []string{"dmsetup remove --retry crypt", "dmsetup remove --retry " + volume}

	for name, tc := range map[string]struct {
		lvs, uuid string
		want      []string
	}{
		"with LVM's label":          {lvs: labelled, uuid: "u-1", want: closed},
		"after wipefs":              {lvs: "{}", uuid: "u-1", want: closed},
		"another OSD":               {lvs: labelled, uuid: "u-2"},
		"another OSD, after wipefs": {lvs: "{}", uuid: "u-2"},
	} {
		g := gomega.NewWithT(t)
		n := &node{output: map[string]string{
			"lsblk":   devices,
			"lvs":     tc.lvs,
			"dmsetup": volume + "|LVM-a|253|1|8:0|1\ncrypt|CRYPT-a|253|2|253:1|0\n",
		}}

		var removed []string
		h := hostWithDisk(t, func(ctx context.Context, stdin []byte, argv ...string) ([]byte, error) {
			if slices.Contains(argv, "remove") && len(n.writes) == 0 {
				removed = append(removed, strings.Join(argv, " "))
			}
			return n.exec(ctx, stdin, argv...)
		})

		err := h.wipe(t.Context(), []string{"/dev/sdz", tc.uuid})

		g.Expect(removed).To(gomega.Equal(tc.want), name)
		g.Expect(err == nil).To(gomega.Equal(tc.want != nil), "%s: %v", name, err)
		g.Expect(len(n.writes) > 0).To(gomega.Equal(tc.want != nil), name)
	}
}

func TestScanStartsAgainIfADiskIsPulledMeanwhile(t *testing.T) {
	n := &node{output: map[string]string{
		"lsblk": `{"blockdevices":[{"kname":"sdz","type":"disk","size":6442450944}]}`, "lvs": "{}",
	}}
	h := hostWithDisk(t, func(ctx context.Context, stdin []byte, argv ...string) ([]byte, error) {
		if argv[0] == "dd" {
			n.output["lsblk"] = `{"blockdevices":[]}`
		}
		return n.exec(ctx, stdin, argv...)
	})

	gomega.NewWithT(t).Expect(h.scan(t.Context())).To(gomega.HaveField("Disks", gomega.BeEmpty()))
}

// hostWithDisk returns a host that has the device node /dev/sdz.
func hostWithDisk(t *testing.T, exec func(context.Context, []byte, ...string) ([]byte, error)) host {
	t.Helper()
	h := host{root: t.TempDir(), exec: exec}
	must.Succeed(t, os.Mkdir(h.path("dev"), 0o755))
	must.Succeed(t, os.WriteFile(h.path("dev/sdz"), nil, 0o644))
	return h
}
