// Package view formats the kubectl plugin's output for terminals.
package view

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"golang.org/x/term"
	"k8s.io/apimachinery/pkg/util/duration"
)

// A Color is an ANSI text attribute.
type Color string

// The colors in use.
const (
	Plain  Color = ""
	Bold   Color = "1"
	Red    Color = "1;31"
	Green  Color = "32"
	Yellow Color = "33"
	Cyan   Color = "36"
)

const (
	maxWidth   = 110
	labelWidth = 17
	eraseLine  = "\x1b[K"
)

// A Printer writes headings, labelled text and tables. Every method escapes its arguments, so text from a manifest or
// a server can neither control the terminal nor start a line.
type Printer struct {
	out             io.Writer
	width           int
	terminal, color bool
	started         bool
	hasProgress     bool
}

// New returns a printer. It uses color on a terminal, unless NO_COLOR is set.
func New(out io.Writer) *Printer {
	p := &Printer{out: out, width: maxWidth}
	if file, ok := out.(*os.File); ok && os.Getenv("TERM") != "dumb" {
		if width, _, err := term.GetSize(int(file.Fd())); err == nil {
			p.terminal = true
			p.color = os.Getenv("NO_COLOR") == ""
			p.width = min(cmp.Or(width, maxWidth), maxWidth)
		}
	}
	return p
}

// Clear empties a terminal. It does nothing to other outputs.
func (p *Printer) Clear() {
	if p.terminal {
		fmt.Fprint(p.out, "\x1b[H\x1b[2J")
		p.started = false
	}
}

func (p *Printer) paint(color Color, text string) string {
	if !p.color || color == Plain {
		return text
	}
	return "\x1b[" + string(color) + "m" + text + "\x1b[0m"
}

// Line writes one line.
func (p *Printer) Line(text string) { p.write(Escape(text)) }

// write writes a line whose text is escaped already.
func (p *Printer) write(line string) {
	p.EndProgress()
	p.started = true
	fmt.Fprintln(p.out, line)
}

// Progress shows a bar on a terminal, until the next output replaces it. It does nothing to other outputs.
func (p *Printer) Progress(activity string, done, total int) {
	if p.terminal {
		fmt.Fprint(p.out, eraseLine+Escape(activity)+" "+Bar(done, total)+"\r")
		p.hasProgress = true
	}
}

// EndProgress removes the bar.
func (p *Printer) EndProgress() {
	if p.hasProgress {
		fmt.Fprint(p.out, eraseLine)
		p.hasProgress = false
	}
}

// Prompt starts a paragraph with a question, and leaves the cursor behind it.
func (p *Printer) Prompt(question string) { fmt.Fprint(p.out, "\n"+Escape(question)+" ") }

// Heading starts a section.
func (p *Printer) Heading(text string) {
	if p.started {
		p.Line("")
	}
	p.write(p.paint(Bold, Escape(text)))
}

// words matches one word, or a command up to the end of its sentence, which must stay on one line to be copied.
var words = regexp.MustCompile(`kubectl\s.*?(?:[.;] |$)|\S+`)

// Field writes a label and wrapped text. It writes nothing if the text is empty.
func (p *Printer) Field(color Color, label, text string) {
	const indent = "  "
	const prefixWidth = labelWidth - 1 // each word brings its own leading space
	prefix := indent + p.paint(color, fmt.Sprintf("%-*s", prefixWidth-len(indent), Escape(label)))

	line := ""
	for _, word := range words.FindAllString(Printable(text), -1) {
		if line != "" && labelWidth+len(line)+len(word) > p.width {
			p.write(prefix + line)
			prefix = strings.Repeat(" ", prefixWidth)
			line = ""
		}
		line += " " + strings.TrimSpace(word)
	}

	if line != "" {
		p.write(prefix + line)
	}
}

// Command writes a command below the text of a field, on one line so that it can be copied.
func (p *Printer) Command(command string) {
	if command != "" {
		p.Line(strings.Repeat(" ", labelWidth) + Printable(command))
	}
}

// Manifest writes YAML without indentation, so that it can be pasted. It writes nothing if the text is empty.
func (p *Printer) Manifest(text string) {
	if text == "" {
		return
	}

	p.Line("")
	for line := range strings.Lines(text) {
		p.Line(strings.TrimSuffix(line, "\n"))
	}
}

// Table writes a header and rows. It omits empty columns.
func (p *Printer) Table(rows [][]string) {
	table := tabwriter.NewWriter(p.out, 0, 0, 3, ' ', 0)
	for _, row := range rows {
		var cells []string
		for i, cell := range row {
			isColumnUsed := slices.ContainsFunc(rows[1:], func(other []string) bool { return other[i] != "" })
			if isColumnUsed {
				cells = append(cells, cmp.Or(Printable(cell), "-"))
			}
		}
		fmt.Fprintln(table, "  "+strings.Join(cells, "\t"))
	}
	_ = table.Flush()
}

// Bar returns a progress bar with its numbers. total must be positive.
func Bar(done, total int) string {
	const width = 12
	return fmt.Sprintf("%s %d/%d", bar(width*done/total, width), done, total)
}

// Meter returns a bar with a percentage.
func Meter(percent int) string {
	const width = 10
	return fmt.Sprintf("%s %d%%", bar(width*percent/100, width), percent)
}

func bar(filled, width int) string {
	filled = min(max(filled, 0), width)
	return "[" + strings.Repeat("#", filled) + strings.Repeat("-", width-filled) + "]"
}

// Age returns the time since t as kubectl prints it, or "" for the zero time.
func Age(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return duration.HumanDuration(max(time.Since(t), 0))
}
