package claims

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/nats-io/jwt/v2"
)

var ignoreName = cmpopts.IgnoreFields(jwt.Import{}, "Name")

// importsOf parses a list of subjects, each with an optional local subject after "=".
func importsOf(list string) (imports jwt.Imports) {
	for entry := range strings.FieldsSeq(list) {
		subject, local, _ := strings.Cut(entry, "=")
		imports.Add(&jwt.Import{
			Name: entry, Account: "A", Type: jwt.Service,
			Subject: jwt.Subject(subject), LocalSubject: jwt.RenamingSubject(local),
		})
	}
	return imports
}

func TestRetainImportsKeepsWhatBothAllow(t *testing.T) {
	for name, tc := range map[string]struct{ previous, allowed, want string }{
		"removed":                  {"a.> b", "b", "b"},
		"wider":                    {"a.b.>", "a.>", "a.b.>"},
		"narrower":                 {"a.>", "a.b.>", "a.b.>"},
		"split":                    {"a.>", "a.b a.c", "a.b a.c"},
		"overlapping":              {"a.*.c", "a.b.*", "a.b.c"},
		"renamed":                  {"a.*=x.*", "a.*=y.*", "a.*=x.*"},
		"renamed and wider":        {"a.b.>=x.b.>", "a.>=x.>", "a.b.>=x.b.>"},
		"renamed and narrower":     {"a.*.*=x.$2.$1", "a.b.*=x.$1.b", "a.b.*=x.*.b"},
		"renamed and overlapping":  {"a.*.c=x.*.c", "a.b.*=x.b.*", "a.b.c=x.b.c"},
		"narrower with new names":  {"a.>=x.>", "a.b.>=x.>", ""},
		"narrower at another name": {"a.>", "a.b.>=x.>", ""},
		"removed beside a wider":   {"a.b=x a.*", "a.*", "a.*"},
		"removed beside a partial": {"a.*.c a.b.*", "a.b.*", "a.b.*"},
	} {
		previous := importsOf(tc.previous)

		got := RetainImports(previous, importsOf(tc.allowed))

		if diff := cmp.Diff(importsOf(tc.want), got, ignoreName); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", name, diff)
		}
		if narrows := NarrowsImports(previous, got); narrows != (tc.want != tc.previous) {
			t.Errorf("%s: NarrowsImports = %t", name, narrows)
		}
	}
}

func TestWorkingImport(t *testing.T) {
	for name, tc := range map[string]struct{ previous, signed, wanted, want string }{
		"signed":                {"a.b", "a.*", "a.*", "a.*"},
		"narrower":              {"a.*", "a.*", "a.b", "a.b"},
		"wider":                 {"a.b.>=x.b.>", "a.b.>", "a.>=x.>", "a.b.>=x.b.>"},
		"overlapping":           {"a.*.c", "a.b.c", "a.b.*", "a.b.c"},
		"moved":                 {"secret", "secret", "public", "public"},
		"split":                 {"a.>", "a.eu a.us", "a.us", "a.us"},
		"invalid":               {"a.b=x", "a.b", "a..b=x", "a.b=x"},
		"invalid and new":       {"", "secret", "a..b", "a..b"},
		"wider and new":         {"", "a.b", "a.*", "a.*"},
		"narrower than local":   {"a.*=in.*", "a.eu", "a.eu=in.*", "a.eu=in.eu"},
		"invalid local subject": {"a.b=x", "a.*", "a.*=x", "a.b=x"},
	} {
		previous := append(importsOf(tc.previous), &jwt.Import{})[0]
		var signed jwt.Exports
		for _, export := range importsOf(tc.signed) {
			signed.Add(&jwt.Export{Type: jwt.Service, Subject: export.Subject})
		}

		wanted := importsOf(tc.wanted)[0]
		previous.Name = wanted.Name

		got := WorkingImport(wanted, previous, signed)

		if diff := cmp.Diff(importsOf(tc.want)[0], got, ignoreName); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", name, diff)
		}
	}
}
