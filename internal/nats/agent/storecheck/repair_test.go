package storecheck

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/onsi/gomega"
)

func TestRequestsMoveOnlyTheirFilesOnce(t *testing.T) {
	g := gomega.NewWithT(t)
	dir := t.TempDir()
	const raft, block = "jetstream/$SYS/_js_/S", "jetstream/A/streams/o/msgs/1.blk"
	others := []string{"jetstream/A/streams/o/obs/c/o.dat", "jetstream/A/streams/p/msgs/1.blk", raft + "2/tav.idx"}
	at := func(path ...string) string { return filepath.Join(dir, filepath.Join(path...)) }
	write := func(path, text string) {
		g.Expect(os.MkdirAll(filepath.Dir(at(path)), 0o700)).To(gomega.Succeed())
		g.Expect(os.WriteFile(at(path), []byte(text), 0o600)).To(gomega.Succeed())
	}
	run := func(action, group string) error {
		write(RequestKey, `{"id":"1","action":"`+action+`","raftGroups":["`+group+`"],"streams":[["A","o"]]}`)
		return Check(t.Context(), dir, "/nats.conf")
	}
	write("nats.conf", `{"jetstream":{"store_dir":"/"}}`)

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
	g.Expect(repair(t.Context(), at("cancelled"), dir, DefaultAccount)).To(gomega.BeZero())
	g.Expect(at(raft)).NotTo(gomega.BeAnExistingFile())

	write(block, "new")
	g.Expect(run("Rebuild", "S")).To(gomega.Succeed())
	g.Expect(os.ReadFile(at(ReceiptFile))).To(gomega.BeEquivalentTo("6 1/Rebuild disk=\n"))
	g.Expect(os.ReadFile(at(AsideDir, "1", block))).To(gomega.BeEquivalentTo("old"))

	others = append(others, filepath.Join(AsideDir, "cancelled", block))
	write(others[len(others)-1], "old")
	for _, action := range []string{"Clean", "Rebuild"} {
		g.Expect(run(action, "S")).To(gomega.Succeed())
		g.Expect(at(AsideDir, "1", block)).NotTo(gomega.BeAnExistingFile())
	}

	for _, path := range append(others, block) {
		g.Expect(at(path)).To(gomega.BeARegularFile())
	}
}

func TestTrimAndRebuildInPlaceHappenOnce(t *testing.T) {
	const block = "jetstream/A/streams/o/msgs/1.blk"
	for action, saved := range map[Action]int{Trim: 1, Rebuild: 0} {
		g := gomega.NewWithT(t)
		dir := t.TempDir()
		request := Request{ID: "1", Action: action, Streams: [][2]string{{"A", "o"}}, InPlace: true}
		path := filepath.Join(dir, block)

		for remaining := range 2 {
			g.Expect(os.MkdirAll(filepath.Dir(path), 0o700)).To(gomega.Succeed())
			g.Expect(os.WriteFile(path, []byte("corrupt"), 0o600)).To(gomega.Succeed())
			g.Expect(request.run(t.Context(), dir, DefaultAccount)).To(gomega.Succeed())
			g.Expect(filepath.Glob(path)).To(gomega.HaveLen(remaining))
			g.Expect(filepath.Glob(filepath.Join(dir, AsideDir, "1", block))).To(gomega.HaveLen(saved))
		}
	}
}
