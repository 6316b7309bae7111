package diskscan

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
)

func unwatched() error { return nil }

func TestSampleHasTheNewestFilesFromBeforeTheOutage(t *testing.T) {
	g := gomega.NewWithT(t)
	disks := []string{t.TempDir(), t.TempDir()}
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
	const (
		files  = 50
		batch  = 5
		outage = 1_000_000
	)
	for deletions, examined := range map[int64]int{0: batch, 4: 4 + batch} {
		g := gomega.NewWithT(t)
		disk := t.TempDir()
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

func TestSampleIsBoundedAndFindsTheNewestFiles(t *testing.T) {
	const (
		leaves  = 200
		perLeaf = 4
		batch   = 64
	)
	const lastWrite, outage = leaves * perLeaf, 5000 // in seconds, as all times here
	for name, c := range map[string]struct {
		// The first changed leaves lose or gain a file, one per second from that time. The last have the newest files.
		changed, since int64
		gainFiles      bool
		// wantFirst is the earliest time for the first file of the sample.
		wantFirst int64
	}{
		"deletions before the outage":     {changed: 197, since: 1000, wantFirst: lastWrite},
		"few deletions before the outage": {changed: 40, since: 1000, wantFirst: lastWrite},
		"deletions after the outage":      {changed: 150, since: 6000, wantFirst: lastWrite},
		"writes after the outage":         {changed: 150, since: 6000, gainFiles: true, wantFirst: lastWrite},
		"mass deletion before the outage": {changed: leaves, since: 1000, wantFirst: lastWrite - leaves},
		"mass deletion after the outage":  {changed: leaves, since: 6000, wantFirst: lastWrite - leaves},
	} {
		g := gomega.NewWithT(t)
		disk := t.TempDir()
		for i := range int64(lastWrite) {
			writeBlock(g, disk, i%leaves, i+1)
		}

		for i := range c.changed {
			if c.gainFiles {
				writeBlock(g, disk, i, c.since+i)
			}
			g.Expect(os.Chtimes(leafPath(disk, i), time.Time{}, time.Unix(c.since+i, 0))).To(gomega.Succeed())
		}

		written, examined := sampleWithBatch(g, disk, outage, batch)
		g.Expect(examined).To(gomega.BeNumerically("<", 6*batch), name)
		g.Expect(written[0]).To(gomega.BeNumerically(">=", c.wantFirst), name)
		g.Expect(written).To(gomega.HaveEach(gomega.BeNumerically("<=", lastWrite)), name)
	}
}

func TestSampleHasNoInterruptedUploadOfAnUnexaminedLeaf(t *testing.T) {
	const outage = 500
	g := gomega.NewWithT(t)
	disk := t.TempDir()
	for i := range int64(50) {
		writeBlock(g, disk, i, i+1)
		g.Expect(os.Chtimes(leafPath(disk, i), time.Time{}, time.Unix(outage, 0))).To(gomega.Succeed())
	}
	writeBlock(g, disk, 50, outage-1)

	written, _ := sampleWithBatch(g, disk, outage, 5)
	g.Expect(written).To(gomega.HaveEach(gomega.BeNumerically("<=", 50)))
}

func TestLaterFilesDoNotEmptyTheSample(t *testing.T) {
	g := gomega.NewWithT(t)
	disk := t.TempDir()
	writeBlock(g, disk, 0, 1)
	for i := range int64(50) {
		writeBlock(g, disk, i, 1000+i)
	}

	written, _ := sampleWithBatch(g, disk, 500, 5)
	g.Expect(written).To(gomega.HaveExactElements(int64(1)))
}

func leafPath(disk string, leaf int64) string { return fmt.Sprintf("%s/00/%02x", disk, leaf) }

// writeBlock adds a file whose hash is the second at which it was written.
func writeBlock(g gomega.Gomega, disk string, leaf, second int64) {
	path := filepath.Join(leafPath(disk, leaf), fmt.Sprintf("%064d", second))
	g.Expect(os.MkdirAll(filepath.Dir(path), 0o700)).To(gomega.Succeed())
	g.Expect(os.WriteFile(path, nil, 0o600)).To(gomega.Succeed())
	g.Expect(os.Chtimes(path, time.Time{}, time.Unix(second, 0))).To(gomega.Succeed())
	g.Expect(os.Chtimes(filepath.Dir(path), time.Time{}, time.Unix(second, 0))).To(gomega.Succeed())
}

// sampleWithBatch returns the seconds of the sampled files from writeBlock, and the number of files that it examined.
func sampleWithBatch(g gomega.Gomega, disk string, outage int64, batch int) (written []int64, examined int) {
	count := func() error {
		examined++
		return nil
	}
	leaves, err := leafDirectories([]string{disk}, unwatched)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	found, err := newestBefore(outage*1000, outage*1000, leaves, batch, count)
	g.Expect(err).NotTo(gomega.HaveOccurred())
	hashes, err := choose(found, batch, count)
	g.Expect(err).NotTo(gomega.HaveOccurred())

	for _, hash := range hashes {
		second, err := strconv.ParseInt(hash, 10, 64)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		written = append(written, second)
	}
	return written, examined
}
