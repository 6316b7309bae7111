package diskscan

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/onsi/gomega"
)

// A scan finds blocks at any depth, survives encoding, and fails on an unreadable directory.
func TestCount(t *testing.T) {
	first := t.TempDir()
	second := t.TempDir()
	hash := strings.Repeat("0a", 32)
	for _, file := range []string{
		first + "/0a/0a/" + hash, first + "/0b/" + hash + ".zst", second + "/" + hash,
		second + "/ff/" + hash + ".zst.corrupted",
		first + "/0a/" + hash + ".tmp0", first + "/garage-marker", first + "/lost+found/" + hash, first + "/0a/" + hash[:62],
	} {
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	g := gomega.NewWithT(t)
	output, err := Run(t.Context(), []string{Count, first, second})
	g.Expect(err).NotTo(gomega.HaveOccurred())
	g.Expect(ParseContents(output)).To(gomega.Equal(Contents{Blocks: 3, Corrupted: []string{hash + ".zst.corrupted"}}))
	for _, kind := range []string{Count, Trial} {
		for _, directory := range []string{first + "/none", first + "/garage-marker"} {
			g.Expect(Run(t.Context(), []string{kind, second, directory})).Error().To(gomega.HaveOccurred())
		}
	}
	for _, output := range []string{"", "panic", "{}", "null", `{"blocks":-2}`, `{"blocks":0,"corrupted":["x"]}`} {
		g.Expect(ParseContents(output)).Error().To(gomega.HaveOccurred(), output)
	}
}

func TestScansReportEachReadAndOnlyATrialStopsEarly(t *testing.T) {
	const files, directories = 2*readBatch + 1, 2
	g := gomega.NewWithT(t)
	disk := t.TempDir()
	g.Expect(os.MkdirAll(disk+"/00/00", 0o700)).To(gomega.Succeed())
	for i := range files {
		g.Expect(os.WriteFile(fmt.Sprintf("%s/00/00/%064d", disk, i), nil, 0o600)).To(gomega.Succeed())
	}

	g.Expect(Run(t.Context(), []string{Count, disk})).To(gomega.Equal(Contents{Blocks: files}.Encode()))
	for kind, want := range map[string]int{Count: files + directories, Sample: files + directories, Trial: trialEntries} {
		reads := 0
		_, err := scan(Request{Kind: kind, Outage: "0-1"}.Args([]string{disk}), func() error {
			reads++
			return nil
		})
		g.Expect(reads, err).To(gomega.Equal(want), kind)
	}
}
