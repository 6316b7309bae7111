package storecheck

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

const anID = "ABCDEFGH234567AB"

func TestParseReport(t *testing.T) {
	for name, tc := range map[string]struct {
		exitCode int32
		message  string
		want     Report
	}{
		"no message": {want: Report{IsAccepted: true}},
		"no ID":      {message: "0 / disk=\n", want: Report{IsAccepted: true, Receipt: "/"}},
		"a word from another image": {
			message: "6 1/Rebuild extended disk=" + anID + "\n[used-disk][complete]\n[bound]\n",
			want: Report{
				IsAccepted: true, AsideBytes: 6, Receipt: "1/Rebuild",
				DiskID: anID, IsUsed: true, Comparison: CompleteRecord, IsBound: true,
			},
		},
		"retired":       {exitCode: 1, message: "program: text [retired-disk]\n", want: Report{IsRetired: true}},
		"standalone":    {exitCode: 1, message: "text [store-account=]\n", want: Report{Refusal: &RefusalError{}}},
		"other failure": {exitCode: 1, message: "cannot read disk=" + anID},
	} {
		if diff := cmp.Diff(tc.want, ParseReport(tc.exitCode, tc.message)); diff != "" {
			t.Errorf("%s: ParseReport() differs (-want +got):\n%s", name, diff)
		}
	}
}

func TestReportSurvivesItsEncoding(t *testing.T) {
	want := Report{
		IsAccepted: true, AsideBytes: 6, Receipt: "1/Trim",
		DiskID: anID, IsUsed: true, Comparison: PartialRecord, IsBound: true,
	}

	got := ParseReport(0, string(want.encode()))

	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("ParseReport() differs (-want +got):\n%s", diff)
	}
}
