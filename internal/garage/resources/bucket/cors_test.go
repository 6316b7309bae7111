package bucket

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
)

func TestBlockedEditOnlyNarrowsCORSRules(t *testing.T) {
	rule := func(origins, methods string) []adminapi.CORSRule {
		return []adminapi.CORSRule{{AllowedOrigins: strings.Fields(origins), AllowedMethods: strings.Fields(methods)}}
	}
	for name, c := range map[string]struct {
		live, spec, want []adminapi.CORSRule
		removes          bool
	}{
		"added":          {live: rule("a", "GET"), spec: rule("a b", "GET PUT"), want: rule("a", "GET")},
		"widened":        {live: rule("x.a", "GET"), spec: rule("*.a", "GET"), want: rule("x.a", "GET")},
		"rule removed":   {live: rule("a", "GET"), removes: true},
		"origin swapped": {live: rule("a b", "GET"), spec: rule("a c", "GET"), want: rule("a", "GET"), removes: true},
		"method removed": {live: rule("a", "GET PUT"), spec: rule("a", "GET"), want: rule("a", "GET"), removes: true},
		"no wildcard":    {live: rule("*", "GET"), spec: rule("a", "GET"), want: rule("a", "GET"), removes: true},
	} {
		got, removes := narrowCORS(c.live, c.spec)

		if diff := cmp.Diff(c.want, got, cmpopts.EquateEmpty()); diff != "" || removes != c.removes {
			t.Errorf("%s: removes = %t, want %t; rules (-want +got)\n%s", name, removes, c.removes, diff)
		}
		if _, again := narrowCORS(got, c.spec); again {
			t.Errorf("%s: the narrowed rules are narrowed again", name)
		}
	}
}
