package metadatadir

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"
)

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
		got, err := Run(append([]string{TaskSampleBlocks, "", outage}, disks...))
		g.Expect(strings.ReplaceAll(got, strings.Repeat("0", 63), ""), err).To(gomega.Equal(want), outage)
	}
	g.Expect(Run([]string{TaskSampleBlocks, "", "0-1", disks[0] + "/missing"})).Error().To(gomega.HaveOccurred())
}
