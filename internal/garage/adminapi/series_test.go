package adminapi

import "testing"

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
