package storecheck

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/onsi/gomega"
)

func TestRequestsMoveOnlyTheirFilesOnce(t *testing.T) {
	g, dir := gomega.NewWithT(t), t.TempDir()
	const raft, block = "jetstream/$SYS/_js_/S", "jetstream/A/streams/o/msgs/1.blk"
	others := []string{"jetstream/A/streams/o/obs/c/o.dat", "jetstream/A/streams/p/msgs/1.blk", raft + "2/tav.idx"}
	at := func(path ...string) string { return filepath.Join(dir, filepath.Join(path...)) }
	write := func(path, text string) {
		g.Expect(os.MkdirAll(filepath.Dir(at(path)), 0o700)).To(gomega.Succeed())
		g.Expect(os.WriteFile(at(path), []byte(text), 0o600)).To(gomega.Succeed())
	}
	run := func(action, group string) error {
		write(RequestKey, `{"id":"1","action":"`+action+`","raftGroups":["`+group+`"],"streams":[["A","o"]]}`)
		return repair(dir, at(RequestKey), dir, DefaultAccount)
	}
	for _, path := range append(others, raft+"/tav.idx", block, ReceiptFile) {
		write(path, "old")
	}
	for _, group := range []string{"", ".", "..", "S/../S2", "/"} {
		g.Expect(run("Rebuild", group)).NotTo(gomega.Succeed(), group)
	}
	g.Expect(run("Future", "S")).NotTo(gomega.Succeed())
	g.Expect(at(block)).To(gomega.BeARegularFile())

	for range 2 {
		g.Expect(run("Suspend", "S")).To(gomega.Succeed())
		g.Expect(at(raft)).To(gomega.BeARegularFile())
		g.Expect(at(block)).NotTo(gomega.BeAnExistingFile())
	}
	g.Expect(repair(dir, at("cancelled"), dir, DefaultAccount)).To(gomega.Succeed())
	g.Expect(at(raft)).NotTo(gomega.BeAnExistingFile())

	write(block, "new")
	g.Expect(run("Rebuild", "S")).To(gomega.Succeed())
	g.Expect(os.ReadFile(at(ReceiptFile))).To(gomega.BeEquivalentTo("6 1/Rebuild\n"))
	g.Expect(os.ReadFile(at(AsideDir, "1", block))).To(gomega.BeEquivalentTo("old"))
	for _, action := range []string{"Clean", "Rebuild"} {
		g.Expect(run(action, "S")).To(gomega.Succeed())
		g.Expect(at(AsideDir, "1", block)).NotTo(gomega.BeAnExistingFile())
	}
	for _, path := range append(others, block) {
		g.Expect(at(path)).To(gomega.BeARegularFile())
	}
}
