package storecheck_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/internal/nats/agent/storecheck"
)

func TestCheck(t *testing.T) {
	const (
		withA       = `"cluster":{},"system_account":"A"`
		withoutAuth = `"cluster":{}`
		alone       = `"system_account":"A"`
	)
	for name, tc := range map[string]struct {
		config string
		dirs   []string
		want   *storecheck.RefusalError
	}{
		"empty volume":       {config: withA},
		"same account":       {config: withA, dirs: []string{"A/_js_", "B/_js_", "C/streams/S"}, want: nil},
		"Raft state removed": {config: withA, dirs: []string{"A", "C/streams/S"}, want: nil},
		"same without auth":  {config: withoutAuth, dirs: []string{"$SYS/_js_", "$G/streams/S"}, want: nil},
		"other account":      {config: withA, dirs: []string{"B/_js_"}, want: &storecheck.RefusalError{SystemAccount: "B"}},
		"auth added": {
			config: withA,
			dirs:   []string{"$SYS/_js_"},
			want:   &storecheck.RefusalError{SystemAccount: "$SYS"},
		},
		"auth removed": {
			config: withoutAuth,
			dirs:   []string{"A/_js_"},
			want:   &storecheck.RefusalError{SystemAccount: "A"},
		},
		"was standalone":   {config: withA, dirs: []string{"C/streams/S"}, want: &storecheck.RefusalError{}},
		"stays standalone": {config: alone, dirs: []string{"C/streams/S"}, want: nil},
		"chart's volume": {
			config: withA,
			dirs:   []string{"../$SYS/_js_"},
			want:   &storecheck.RefusalError{SystemAccount: "$SYS"},
		},
		"chart, standalone":  {config: withA, dirs: []string{".", "../$G/streams/S"}, want: &storecheck.RefusalError{}},
		"chart, same":        {config: withA, dirs: []string{"../A/_js_", "../C/streams/S"}, want: nil},
		"chart, left behind": {config: withA, dirs: []string{"A/_js_", "../B/_js_"}, want: nil},
		"edited by hand":     {config: "debug: true", dirs: []string{"B/_js_"}, want: nil},
	} {
		root := t.TempDir()
		for _, dir := range tc.dirs {
			if err := os.MkdirAll(filepath.Join(root, "jetstream", dir), 0o700); err != nil {
				t.Fatal(err)
			}
		}

		file := filepath.Join(root, "nats.conf")
		config := fmt.Appendf(nil, `{%s,"jetstream":{"store_dir":"/"}}`, tc.config)
		if err := os.WriteFile(file, config, 0o600); err != nil {
			t.Fatal(err)
		}

		err := storecheck.Check(t.Context(), root, "/nats.conf")
		got := storecheck.ParseReport(1, fmt.Sprintln("program:", err)).Refusal
		if !cmp.Equal(got, tc.want) {
			t.Errorf("%s: refusal = %v, want %v", name, got, tc.want)
		}
		if succeeded := err == nil; succeeded != (got == nil) {
			t.Errorf("%s: err = %v, want success: %t", name, err, got == nil)
		}
	}
}

func TestAccountsOfTheHelmChartAreAllMoved(t *testing.T) {
	for name, dirs := range map[string][]string{
		"untouched":   {"A/_js_", "APP/streams/S"},
		"interrupted": {"jetstream.adopting/A/_js_", "APP/streams/S", "jetstream"},
		"all staged":  {"jetstream.adopting/A/_js_", "jetstream.adopting/APP/streams/S"},
	} {
		root := t.TempDir()
		for _, dir := range dirs {
			if err := os.MkdirAll(filepath.Join(root, dir), 0o700); err != nil {
				t.Fatal(err)
			}
		}

		config := []byte(`{"cluster":{},"system_account":"A","jetstream":{"store_dir":"/"}}`)
		if err := os.WriteFile(filepath.Join(root, "nats.conf"), config, 0o600); err != nil {
			t.Fatal(err)
		}

		err := storecheck.Check(t.Context(), root, "/nats.conf")
		got, _ := fs.Glob(os.DirFS(root), "*/*/*")
		if want := []string{"jetstream/A/_js_", "jetstream/APP/streams"}; err != nil || !cmp.Equal(got, want) {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}

// check creates the files on a volume, and checks it. It returns the streams that the volume then has.
func check(t *testing.T, config string, files ...string) ([]string, error) {
	t.Helper()
	root := t.TempDir()
	for _, file := range append(files, "nats.conf") {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(root, file)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, file), []byte(config), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	err := storecheck.Check(t.Context(), root, "/nats.conf")
	streams, _ := fs.Glob(os.DirFS(root), "jetstream/jetstream/*/streams/*")
	return streams, err
}

func TestStandaloneVolumeOfTheHelmChartIsMoved(t *testing.T) {
	got, err := check(t, `{"jetstream":{"store_dir":"/jetstream"}}`,
		"jetstream/APP/streams/S/meta.inf", "jetstream/jetstream/streams/T/meta.inf")
	want := []string{"jetstream/jetstream/APP/streams/S", "jetstream/jetstream/jetstream/streams/T"}
	if err != nil || !cmp.Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestMovedVolumeIsRefusedWithTheChartsStoreDir(t *testing.T) {
	const config = `{"cluster":{},"jetstream":{"store_dir":"/"}}`
	if _, err := check(t, config, "jetstream/jetstream/$SYS/_js_/_meta_/peers.idx"); err == nil {
		t.Error("the server would start on what looks like an empty volume")
	}
	if _, err := check(t, config, "jetstream/$SYS/_js_/_meta_/peers.idx"); err != nil {
		t.Error(err)
	}
}

func TestAccountJWTsOfTheHelmChartAreCopiedOncePerChange(t *testing.T) {
	root := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		file := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}

	expect := func(when string, want map[string]string) {
		t.Helper()
		if err := storecheck.Check(t.Context(), root, "/nats.conf"); err != nil {
			t.Fatal(err)
		}
		got := map[string]string{}
		files, _ := filepath.Glob(filepath.Join(root, "data/resolver/*"))
		for _, file := range files {
			text, _ := os.ReadFile(file)
			got[filepath.Base(file)] = string(text)
		}

		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s:\n%s", when, diff)
		}
	}

	write("nats.conf", `{"jetstream":{"store_dir":"/data"},"resolver":{"dir":"/data/resolver"}}`)
	write("data/resolver/A.jwt", "own")
	expect("without a takeover", map[string]string{"A.jwt": "own"})

	write(storecheck.ChartResolverDir+"/A.jwt", "first")
	write(storecheck.ChartResolverDir+"/lost+found/file", "")
	expect("at the first start", map[string]string{"A.jwt": "first"})

	write("data/resolver/A.jwt", "revoked")
	write("data/resolver/B.jwt", "new")
	expect("after a restart", map[string]string{"A.jwt": "revoked", "B.jwt": "new"})

	write(storecheck.ChartResolverDir+"/A.jwt", "second")
	expect("after a rollback and another takeover", map[string]string{"A.jwt": "second"})
}
