package adminapi

import (
	"testing"

	"github.com/holdfast-dev/holdfast/internal/kit/fact"
)

func TestSeriesIsTheMinorVersionOrTheCommit(t *testing.T) {
	for reported, want := range map[string]string{
		"v2.3.0":                 "2.3",
		"cargo:2.3.1":            "2.3",
		"git:v2.4.1-12-g0a1b2c3": "2.4",
		"git:23647ad-modified":   "git:23647ad-modified",
		"git:0a1b2c3":            "git:0a1b2c3",
		"git:":                   "",
		"unknown":                "",
		"":                       "",
	} {
		got, known := NodeInfo{GarageVersion: reported, Version: ParseVersion(reported)}.Series()
		if got != want || known != (want != "") {
			t.Errorf("%q: got %q, %t; want %q", reported, got, known, want)
		}
	}
}

func TestVersionsThatHideFailedWrites(t *testing.T) {
	for name, tc := range map[string]struct {
		version  string
		hostname fact.Fact[string]
		want     bool
	}{
		"2.2":                       {version: "v2.2.9", want: true},
		"2.3":                       {version: "v2.3.0", want: false},
		"a commit without hostname": {version: "git:23647ad-modified", want: true},
		"a commit with hostname":    {version: "git:23647ad", hostname: fact.Known("a"), want: false},
		"no response":               {version: "", want: false},
	} {
		info := NodeInfo{GarageVersion: tc.version, Version: ParseVersion(tc.version), Hostname: tc.hostname}
		if got := info.HidesFailedWrites(); got != tc.want {
			t.Errorf("%s: HidesFailedWrites() = %t, want %t", name, got, tc.want)
		}
	}
}
