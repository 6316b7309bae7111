package view

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"
)

const forged = "a\nFORGED\r\x1b[2J\u009b\x9b\u202e\u2028\x7f"

func TestEveryMethodPrintsItsArgumentsAsText(t *testing.T) {
	for name, write := range map[string]func(p *Printer){
		"Line":     func(p *Printer) { p.Line(forged) },
		"Heading":  func(p *Printer) { p.Heading(forged) },
		"Field":    func(p *Printer) { p.Field(Red, forged, forged) },
		"Command":  func(p *Printer) { p.Command(forged) },
		"Prompt":   func(p *Printer) { p.Prompt(forged) },
		"Table":    func(p *Printer) { p.Table([][]string{{forged}, {forged}}) },
		"Manifest": func(p *Printer) { p.Manifest("name: " + strings.ReplaceAll(forged, "\n", "")) },
	} {
		var out strings.Builder
		write(New(&out))
		got := out.String()
		if strings.ContainsAny(got, "\r\x1b\u009b\u202e\u2028\x7f") || !utf8.ValidString(got) ||
			strings.Contains(got, "\nFORGED") || !strings.Contains(got, `\x1b[2J`) {
			t.Errorf("%s printed %q", name, got)
		}
	}
}

func TestEscapeKeepsOrdinaryText(t *testing.T) {
	const text = `  größe 日本語 $'a\x0a' "b"`
	if got := Escape(text); got != text {
		t.Errorf("got %q", got)
	}
}

func TestEscapeJSONKeepsTheValue(t *testing.T) {
	want := strings.ToValidUTF8(forged, "")
	encoded, _ := json.Marshal(want)
	escaped := EscapeJSON(encoded)

	var got string
	if err := json.Unmarshal(escaped, &got); err != nil || got != want || strings.ContainsFunc(string(escaped), isUnsafe) {
		t.Errorf("%q decodes to %q, %v", escaped, got, err)
	}
}

func TestProgressAppearsOnlyOnATerminalAndYieldsToText(t *testing.T) {
	for isTerminal, want := range map[bool]string{
		false: "done\n",
		true:  "\x1b[KPlanning [######------] 1/2\r\x1b[Kdone\n",
	} {
		var out strings.Builder
		p := &Printer{out: &out, terminal: isTerminal}
		p.Progress("Planning", 1, 2)
		p.Line("done")
		p.EndProgress()
		if out.String() != want {
			t.Errorf("got %q, want %q", out.String(), want)
		}
	}
}
