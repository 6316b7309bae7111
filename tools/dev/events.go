package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"regexp"
	"strings"
	"time"
)

// fullOnlyMessage is the skip message of FullOnly in test/support/tier.
const fullOnlyMessage = "runs only in make test-full"

// testGarageMessage is the skip message of NeedsTestBuild in test/support/realgarage.
const testGarageMessage = "needs the test build of Garage"

// exhaustiveMessage is the skip message of Exhaustive in test/support/tier.
const exhaustiveMessage = "left to make test-left-out"

// needsMessage matches the skip message of Needs in test/support/tier.
var needsMessage = regexp.MustCompile(`not run without .*`)

// event is a line of `go test -json` (cmd/test2json); build events carry ImportPath instead of Package.
type event struct {
	Action      string
	Package     string
	ImportPath  string
	Test        string
	Output      string
	FailedBuild string
	Elapsed     float64 // seconds
}

// testID names a test in its package; an empty test is the package itself.
type testID struct{ pkg, test string }

func (id testID) String() string {
	if id.test == "" {
		return id.pkg
	}
	return id.pkg + " " + id.test
}

// A tally counts test results. Only leaf tests count, except for a parent that failed while its subtests passed. A
// package that fails without a failed test, such as one that does not compile, counts as one failure.
type tally struct {
	passed, failed, skipped []testID
	// fullOnly are the tests that were skipped because they run only in make test-full.
	fullOnly []testID
	// leftOut are the tests that were skipped because they are exhaustive, or cannot run on the prebuilt Garage.
	leftOut []testID
	// messages holds the first line of each message that a failed test logged.
	messages map[testID][]string
	// timings has an entry for each top-level test.
	timings []timing
}

// A timing is the duration of a test, without the time that it waited to run in parallel.
type timing struct {
	id      testID
	seconds float64
}

// messagePrefix matches the file name and line number that start a test's log message.
var messagePrefix = regexp.MustCompile(`^\s*\w+\.go:\d+: `)

// maxMessageBytes limits the length of a message in the summary.
const maxMessageBytes = 1500

func (t *tally) recordMessages(id testID, output string) {
	if t.messages == nil {
		t.messages = map[testID][]string{}
	}

	var messages []string
	continued := false // Gomega starts its message on the line after the prefix
	for line := range strings.Lines(output) {
		if prefix := messagePrefix.FindString(line); prefix != "" {
			continued = strings.TrimSpace(line[len(prefix):]) == ""
			messages = append(messages, strings.TrimSpace(line))
			continue
		}
		continued = continued && strings.HasPrefix(line, " ")
		if continued {
			messages[len(messages)-1] += " " + strings.TrimSpace(line)
		}
	}

	for _, message := range messages {
		t.messages[id] = append(t.messages[id], message[:min(len(message), maxMessageBytes)])
	}
}

func (t *tally) add(other tally) {
	t.fullOnly = append(t.fullOnly, other.fullOnly...)
	t.leftOut = append(t.leftOut, other.leftOut...)
	t.passed = append(t.passed, other.passed...)
	t.failed = append(t.failed, other.failed...)
	t.skipped = append(t.skipped, other.skipped...)
	if t.messages == nil {
		t.messages = map[testID][]string{}
	}
	maps.Copy(t.messages, other.messages)
}

// reader turns events into a tally. It prints the output of failed tests, and one line per package or slow test.
type reader struct {
	out  io.Writer
	each bool
	show *regexp.Regexp // lines of test output to print; nil for none

	tally    tally
	output   map[testID]*strings.Builder
	parents  map[testID]bool // has subtests
	broken   map[testID]bool // a subtest, or a test of the package, failed
	inPkg    map[string]int  // leaves that passed
	building map[string]*strings.Builder
}

func newReader(out io.Writer, each bool) *reader {
	return &reader{
		out: out, each: each, output: map[testID]*strings.Builder{}, parents: map[testID]bool{},
		broken: map[testID]bool{}, inPkg: map[string]int{}, building: map[string]*strings.Builder{},
	}
}

// read consumes the stream. Lines that are not events are printed unchanged.
func (r *reader) read(stream io.Reader) error {
	lines := bufio.NewReader(stream)
	for {
		line, err := lines.ReadBytes('\n')
		if len(line) > 0 {
			var e event
			if json.Unmarshal(line, &e) == nil && e.Action != "" {
				r.take(e)
			} else {
				fmt.Fprint(r.out, string(line))
			}
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return fmt.Errorf("reading the tests' events: %w", err)
		}
	}
}

func (r *reader) take(e event) {
	id := testID{e.Package, e.Test}
	switch e.Action {
	case "build-output":
		buffer(r.building, e.ImportPath).WriteString(e.Output)
	case "run":
		if parent, ok := id.parent(); ok {
			r.parents[parent] = true
		}
	case "output":
		buffer(r.output, id).WriteString(e.Output)
		if r.show != nil && r.show.MatchString(e.Output) {
			fmt.Fprint(r.out, e.Output)
		}
	case "pass", "fail", "skip":
		r.end(id, e)
		delete(r.output, id)
	}
}

func (r *reader) end(id testID, e event) {
	if id.test == "" {
		r.endPackage(id, e)
		return
	}
	if _, nested := id.parent(); !nested {
		r.tally.timings = append(r.tally.timings, timing{id, e.Elapsed})
	}
	leaf := !r.parents[id]
	delete(r.parents, id) // with -count, the name occurs again

	switch {
	case e.Action == "fail":
		r.fail(id)
	case e.Action == "skip":
		r.skip(id)
	case leaf:
		r.tally.passed = append(r.tally.passed, id)
		r.inPkg[id.pkg]++
	}

	if r.each && e.Action == "pass" && e.Elapsed >= 1 {
		fmt.Fprintf(r.out, "%-4s %s %s\n", e.Action, id.test, seconds(e.Elapsed))
	}
}

func (r *reader) skip(id testID) {
	switch text := r.text(id); {
	case strings.Contains(text, fullOnlyMessage):
		r.tally.fullOnly = append(r.tally.fullOnly, id)
	case strings.Contains(text, testGarageMessage), strings.Contains(text, exhaustiveMessage):
		r.tally.leftOut = append(r.tally.leftOut, id)
	case needsMessage.MatchString(text):
		fmt.Fprintf(r.out, "skip %s: %s\n", id, needsMessage.FindString(text))
	default:
		r.tally.skipped = append(r.tally.skipped, id)
	}
}

func (r *reader) fail(id testID) {
	if !r.broken[id] {
		r.tally.failed = append(r.tally.failed, id)
	}
	delete(r.broken, id)
	if parent, ok := id.parent(); ok {
		r.broken[parent] = true
	}
	r.broken[testID{pkg: id.pkg}] = true
	r.tally.recordMessages(id, r.text(id))
	fmt.Fprintf(r.out, "FAIL %s\n%s", id, r.text(id))
}

func (r *reader) endPackage(id testID, e event) {
	if e.Action == "skip" { // no test files
		return
	}
	if e.Action == "fail" {
		if build := r.building[e.FailedBuild]; build != nil {
			fmt.Fprint(r.out, build)
		}
		if !r.broken[id] {
			r.tally.failed = append(r.tally.failed, id)
			fmt.Fprint(r.out, r.text(id))
		}
	}
	fmt.Fprintf(r.out, "%-4s %s: %d passed, %s\n", e.Action, id.pkg, r.inPkg[id.pkg], seconds(e.Elapsed))
}

func (r *reader) text(id testID) string { return buffer(r.output, id).String() }

// parent returns the enclosing test of a subtest.
func (id testID) parent() (testID, bool) {
	i := strings.LastIndexByte(id.test, '/')
	if i < 0 {
		return testID{}, false
	}
	return testID{id.pkg, id.test[:i]}, true
}

func buffer[K comparable](m map[K]*strings.Builder, key K) *strings.Builder {
	if m[key] == nil {
		m[key] = &strings.Builder{}
	}
	return m[key]
}

func seconds(s float64) string {
	return time.Duration(s * float64(time.Second)).Round(100 * time.Millisecond).String()
}
