//go:build linux && integration

package volumecheck

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
)

// A scenario changes a correct request, or the volume at its root.
type scenario func(t *testing.T, r *Request)

func subPaths(metadata, data string) scenario {
	return func(_ *testing.T, r *Request) {
		r.Disks[0].SubPath = metadata
		r.Disks[1].SubPath = data
	}
}

func written(name, content string) scenario {
	return func(t *testing.T, r *Request) {
		t.Helper()
		must.Succeed(t, os.WriteFile(filepath.Join(r.metadata().Root, "garage", name), []byte(content), 0o600))
	}
}

func removed(name string) scenario {
	return func(t *testing.T, r *Request) {
		t.Helper()
		must.Succeed(t, os.RemoveAll(filepath.Join(r.metadata().Root, "garage", name)))
	}
}

// copyOf returns a correct request for a PVC with a copy of the server's files.
func copyOf(t *testing.T, server *realgarage.Server, engine string) Request {
	t.Helper()
	root := t.TempDir()
	request := Request{Engine: engine, Factor: 1, Writable: true, Disks: []Disk{
		{Field: "metadata", PVC: "old", Root: root, SubPath: "garage/meta"},
		{Field: "data", PVC: "old", Root: root, SubPath: "garage/data"},
	}}
	must.Succeed(t, os.CopyFS(request.Disks[0].path("."), os.DirFS(server.MetadataDir)))
	must.Succeed(t, os.CopyFS(request.Disks[1].path("."), os.DirFS(server.DataDir)))
	return request
}

func TestConvertedDatabaseMustBeCurrent(t *testing.T) {
	program, err := realgarage.Default()
	must.Succeed(t, err)
	server := realgarage.StartSingle(t, program, map[string]any{"db_engine": "sqlite"})
	must.Succeed(t, server.Stop())

	convert := func(t *testing.T, r *Request) {
		t.Helper()
		must.Succeed(t, program.ConvertToLMDB(t.Context(), r.metadata().path(".")))
	}
	usedSince := func(t *testing.T, r *Request) {
		t.Helper()
		convert(t, r)
		earlier := time.Now().Add(-time.Hour)
		must.Succeed(t, os.Chtimes(r.metadata().path("db.lmdb/data.mdb"), earlier, earlier))
	}

	for name, c := range map[string]struct {
		change scenario
		want   string
	}{
		"converted":         {change: convert, want: "^$"},
		"not converted":     {change: func(*testing.T, *Request) {}, want: "has no db.lmdb"},
		"SQLite used since": {change: usedSince, want: "as new as its db.sqlite"},
		"no database":       {change: removed("meta/db.sqlite"), want: "has no database"},
	} {
		t.Run(name, func(t *testing.T) {
			request := copyOf(t, server, "lmdb")
			request.Converted = true
			c.change(t, &request)

			got, err := request.Check()

			gomega.NewWithT(t).Expect(got.Cause, err).To(gomega.MatchRegexp(c.want))
		})
	}
}

func TestVolumesOfARealServer(t *testing.T) {
	const (
		passes       = "^$"
		findMetadata = "Set metadata to {existingClaim: old, subPath: garage/meta}"
		findData     = "data to {existingClaim: old, subPath: garage/data}"
	)
	program, err := realgarage.Default()
	must.Succeed(t, err)

	for _, engine := range []string{"lmdb", "sqlite"} {
		server := realgarage.StartSingle(t, program, map[string]any{"db_engine": engine})
		running, err := Request{Disks: []Disk{{Root: server.MetadataDir}}}.Check()
		gomega.NewWithT(t).Expect(running.Cause, err).To(gomega.ContainSubstring("another process"), engine)
		must.Succeed(t, server.Stop())

		for name, c := range map[string]struct {
			change scenario
			want   string
		}{
			"correct":        {change: func(*testing.T, *Request) {}, want: passes},
			"empty PVC":      {change: removed("."), want: passes},
			"another engine": {change: func(_ *testing.T, r *Request) { r.Engine = "fjall" }, want: "engine .* to " + engine},
			"another factor": {change: func(_ *testing.T, r *Request) { r.Factor = 3 }, want: "factor .* to 1"},
			"as a gateway":   {change: func(_ *testing.T, r *Request) { r.Gateway = true }, want: "a storage node"},
			"no subPath":     {change: subPaths("", "garage/data"), want: findMetadata},
			"both wrong":     {change: subPaths("meta", "data"), want: findMetadata},
			"swapped":        {change: subPaths("garage/data", "garage/meta"), want: findMetadata},
			"wrong data":     {change: subPaths("garage/meta", "data"), want: findData},
			"new data":       {change: removed("data"), want: "lacks the blocks"},
			"new metadata":   {change: removed("meta"), want: "has the blocks of one"},
			"a peer's data":  {change: written("data/garage-marker", "peer"), want: "lacks the blocks"},
			"two databases":  {change: written("meta/db.fjall", ""), want: "several databases"},
			"no database":    {change: removed("meta/db." + engine), want: "without a database"},
			"no key":         {change: removed("meta/node_key"), want: "but no node_key"},
			"Garage 0.9":     {change: written("meta/cluster_layout", "G09layout"), want: "Upgrade an older Garage"},
			"data given up":  {change: removed("meta/data_layout"), want: passes},
			"added disk":     {change: func(_ *testing.T, r *Request) { r.Disks = append(r.Disks, Disk{}) }, want: passes},
			"two candidates": {
				change: func(t *testing.T, r *Request) {
					t.Helper()
					written("data/node_key", "a peer")(t, r)
					r.Disks[0].SubPath = "wrong"
				},
				want: "old Pod used, among .*garage/data.*garage/meta",
			},
			"new node beside it": {
				change: func(t *testing.T, r *Request) {
					t.Helper()
					subPaths("new-meta", "new-data")(t, r)
					must.Succeed(t, os.Mkdir(r.Disks[0].path("."), 0o700))
					must.Succeed(t, os.Mkdir(r.Disks[1].path("."), 0o700))
				},
				want: passes,
			},
			"discarded key": {
				change: func(t *testing.T, r *Request) {
					t.Helper()
					for _, name := range []string{keyFile, layoutFile, dataLayoutFile} {
						removed("meta/"+name)(t, r)
					}
				},
				want: passes,
			},
			"hidden directory": {
				change: func(t *testing.T, r *Request) {
					t.Helper()
					must.Succeed(t, os.Rename(r.metadata().Root+"/garage", r.metadata().Root+"/.garage"))
				},
				want: "has other contents",
			},
		} {
			t.Run(engine+", "+name, func(t *testing.T) {
				request := copyOf(t, server, engine)
				c.change(t, &request)

				got, err := request.Check()

				gomega.NewWithT(t).Expect(got.Cause+got.Edit+got.Repair, err).To(gomega.MatchRegexp(c.want))
			})
		}
	}
}
