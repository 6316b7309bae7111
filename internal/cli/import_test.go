package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"k8s.io/cli-runtime/pkg/genericiooptions"
)

func TestImportReportsBadInputInOneLineWithoutQuotingIt(t *testing.T) {
	file := filepath.Join(t.TempDir(), "in.yaml")
	for content, want := range map[string]string{
		"":                                "no objects",
		"password: CANARY":                "in.yaml:1: each document",
		"a: b\nCANARY: [\nb":              `in.yaml:1: invalid YAML near line \d`,
		"{[CANARY]: b}":                   "each document",
		"CANARY":                          "each document",
		`{"kind": "Secret", "a": CANARY}`: "no objects|each document",

		"{apiVersion: v1, kind: List, items: [{password: CANARY}]}":                  "no objects|each document",
		"apiVersion: v1\nkind: Secret\nstringData: {a: CANARY}":                      "no objects of API group",
		"apiVersion: jetstream.nats.io/v1beta2\nkind: Stream\nmetadata: {name: s}\n": "Stream s: spec must be a mapping",
	} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		streams, _, out, errOut := genericiooptions.NewTestIOStreams()
		code := Run(t.Context(), []string{"import", "nack", "-f", file}, streams)

		printed := out.String() + errOut.String()
		if code != ExitError {
			t.Errorf("%q: code = %v, want %v", content, code, ExitError)
		}
		if strings.Contains(printed, "CANARY") {
			t.Errorf(`%q: printed = %q, want it not to contain "CANARY"`, content, printed)
		}
		if !regexp.MustCompile(`^error: .*(` + want + `).*\n$`).MatchString(printed) {
			t.Errorf("%q: MatchString(...) = false, want true; printed = %s", content, printed)
		}
	}
}
