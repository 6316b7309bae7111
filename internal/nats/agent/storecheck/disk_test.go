package storecheck_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

func TestDiskKeepsItsIDUntilItIsErasedAndIsRefusedOnceRetired(t *testing.T) {
	g := gomega.NewWithT(t)
	root := t.TempDir()
	store := filepath.Join(root, "data/jetstream")

	write := func(name, text string) {
		g.Expect(os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o700)).To(gomega.Succeed())
		g.Expect(os.WriteFile(filepath.Join(root, name), []byte(text), 0o600)).To(gomega.Succeed())
	}
	startServer := func() string {
		g.Expect(storecheck.Check(t.Context(), root, "/nats.conf")).To(gomega.Succeed())
		write("data/jetstream/jetstream/$SYS/_js_/_meta_/tav.idx", "")
		message, err := os.ReadFile(filepath.Join(root, storecheck.ReceiptFile))
		g.Expect(err).NotTo(gomega.HaveOccurred())
		return storecheck.ParseReport(0, string(message)).DiskID
	}

	write("nats.conf", `{"cluster":{},"jetstream":{"store_dir":"/data/jetstream"}}`)
	write(storecheck.ReceiptFile, "")

	g.Expect(startServer()).To(gomega.BeEmpty(), "a volume that cannot be written has no ID")
	first := startServer()
	g.Expect(first).NotTo(gomega.BeEmpty())
	g.Expect(startServer()).To(gomega.Equal(first))
	g.Expect(os.ReadFile(filepath.Join(root, storecheck.ReceiptFile))).To(gomega.ContainSubstring(storecheck.UsedRecord))

	g.Expect(os.RemoveAll(store)).To(gomega.Succeed())
	write(storecheck.RetiredKey, first)
	second := startServer()
	g.Expect(second).NotTo(gomega.BeElementOf("", first))
	g.Expect(os.ReadFile(filepath.Join(root, storecheck.ReceiptFile))).
		NotTo(gomega.ContainSubstring(storecheck.UsedRecord))

	write(storecheck.RetiredKey, first+","+second)
	g.Expect(storecheck.Check(t.Context(), root, "/nats.conf")).
		To(gomega.MatchError(gomega.ContainSubstring(storecheck.RetiredRecord)))
}

func TestPIDFileCanBeWrittenOnlyOnTheCheckedDisk(t *testing.T) {
	g := gomega.NewWithT(t)
	root := t.TempDir()
	at := func(name string) string { return filepath.Join(root, name) }
	config := `{"pid_file":"/run/nats.pid","jetstream":{"store_dir":"/data/jetstream"}}`
	g.Expect(os.WriteFile(at("nats.conf"), []byte(config), 0o600)).To(gomega.Succeed())
	g.Expect(os.Mkdir(at("run"), 0o700)).To(gomega.Succeed())
	g.Expect(os.Mkdir(at("dev"), 0o700)).To(gomega.Succeed())

	checkNewDisk := func() {
		g.Expect(os.Mkdir(at("data"), 0o700)).To(gomega.Succeed())
		g.Expect(os.Chmod(at("data"), 0o777)).To(gomega.Succeed())
		g.Expect(storecheck.Check(t.Context(), root, "/nats.conf")).To(gomega.Succeed())
	}
	writePID := func(target string) error { return os.WriteFile(root+target, nil, 0o600) } // as in a chroot

	checkNewDisk()
	first := must.Return(os.Readlink(at("run/nats.pid")))(t)
	g.Expect(writePID(first)).To(gomega.Succeed())
	g.Expect(os.ReadFile(at(storecheck.ReceiptFile))).To(gomega.ContainSubstring(storecheck.BoundRecord))
	g.Expect(at("run/nats.pid.bound")).To(gomega.BeARegularFile())
	g.Expect(os.Stat(at("data/jetstream"))).To(gomega.HaveField("Mode()", os.ModeDir|0o777))

	g.Expect(os.Rename(at("data"), at("earlier"))).To(gomega.Succeed())
	checkNewDisk()
	second := must.Return(os.Readlink(at("run/nats.pid")))(t)
	g.Expect(writePID(second)).To(gomega.Succeed())
	g.Expect(writePID(first)).To(gomega.MatchError(os.ErrNotExist))

	t.Log("A disk that cannot get an ID does not keep the server from starting")
	g.Expect(os.RemoveAll(at("data"))).To(gomega.Succeed())
	g.Expect(storecheck.Check(t.Context(), root, "/nats.conf")).To(gomega.Succeed())
	g.Expect(os.WriteFile(at("run/nats.pid"), nil, 0o600)).To(gomega.Succeed())
	g.Expect(os.ReadFile(at(storecheck.ReceiptFile))).NotTo(gomega.ContainSubstring(storecheck.BoundRecord))
}
