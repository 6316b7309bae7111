package diskscan

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
)

func unwatched() error { return nil }

func TestSampleHasTheNewestFilesFromBeforeTheOutage(t *testing.T) {
	g, disks := gomega.NewWithT(t), []string{t.TempDir(), t.TempDir()}
	for second := range int64(10) {
		name := []string{"00/00/%064d", "00/00/%064d.zst"}[second%2]
		for _, format := range []string{name, name + ".corrupted", "snapshots/" + name} {
			path := filepath.Join(disks[second%2], fmt.Sprintf(format, second))
			g.Expect(os.MkdirAll(filepath.Dir(path), 0o700)).To(gomega.Succeed())
			g.Expect(os.WriteFile(path, nil, 0o600)).To(gomega.Succeed())
			g.Expect(os.Chtimes(path, time.Time{}, time.Unix(second+1, 0))).To(gomega.Succeed())
		}
	}
	for outage, want := range map[string]string{
		"20000-30000": "9 8 7 6 5 4 3 2 0", // idle when it stopped
		"99999-5000":  "4 3 2 1 0",         // later writes
		"12000-30000": "8 7 6 5 4 3 2 1",   // one upload was interrupted
		"0-30000":     "6 5 4 3 2 1 0",     // a power cut
		"0-1":         "",
	} {
		got, err := Run(t.Context(), Request{Kind: Sample, Outage: outage}.Args(disks))
		g.Expect(strings.ReplaceAll(got, strings.Repeat("0", 63), ""), err).To(gomega.Equal(want), outage)
	}
	g.Expect(Run(t.Context(), []string{Sample, "0-1", disks[0] + "/missing"})).Error().To(gomega.HaveOccurred())
}

func TestSampleOfALargeDiskNeedsFewFiles(t *testing.T) {
	const files, batch, outage = 50, 5, 1_000_000
	for deletions, examined := range map[int64]int{0: batch, 12: 3 * batch} {
		g, disk := gomega.NewWithT(t), t.TempDir()
		for i := range int64(files) {
			path := filepath.Join(disk, fmt.Sprintf("00/%02x/%064d", i, i))
			g.Expect(os.MkdirAll(filepath.Dir(path), 0o700)).To(gomega.Succeed())
			g.Expect(os.WriteFile(path, nil, 0o600)).To(gomega.Succeed())
			g.Expect(os.Chtimes(path, time.Time{}, time.Unix(i+1, 0))).To(gomega.Succeed())
			if i >= deletions { // the directories of the oldest files have changed since
				g.Expect(os.Chtimes(filepath.Dir(path), time.Time{}, time.Unix(i+1, 0))).To(gomega.Succeed())
			}
		}

		leaves, err := leafDirectories([]string{disk}, unwatched)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		found, err := newestBefore(outage, outage, leaves, batch, unwatched)
		g.Expect(slices.DeleteFunc(slices.Clone(found), blockFile.isUnopened), err).To(gomega.HaveLen(examined))
		g.Expect(found[0].written).To(gomega.BeEquivalentTo(files * 1000))

		all, err := newestBefore(outage, outage, leaves, files, unwatched)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		want, _ := choose(all, 0, unwatched)
		g.Expect(choose(found, files, unwatched)).To(gomega.Equal(want), "the sample differs from that of a full walk")

		withoutBudget, _ := choose(found, 0, unwatched)
		g.Expect(len(withoutBudget)).To(gomega.BeNumerically("<", len(want)))
	}
}
