// Package verdict compares the exit code of kubectl holdfast plan with what happened when the edit was applied.
package verdict

import (
	"fmt"
	"testing"
)

// The documented exit codes of plan.
const (
	Works   = 0
	Refused = 2
	Unknown = 3
	Loses   = 4
)

// An Outcome is what a test has observed after an edit, without the help of plan.
type Outcome struct {
	// Refusal is the message with which the API server or the operator refused the edit, or "".
	Refusal string
	// Loss describes the data or credentials that are gone, or is "".
	Loss string
}

// Compare returns an error unless the exit code has predicted the outcome. Unknown predicts nothing, so it is accepted
// only if nothing was lost.
func Compare(code int, outcome Outcome) error {
	switch {
	case code != Works && code != Refused && code != Unknown && code != Loses:
		return fmt.Errorf("plan failed with exit %d", code)
	case code != Loses && outcome.Loss != "":
		return fmt.Errorf("exit %d was followed by a loss: %s", code, outcome.Loss)
	case code == Loses && outcome.Loss == "":
		return fmt.Errorf("exit %d was followed by no loss (refusal: %q)", code, outcome.Refusal)
	case code == Works && outcome.Refusal != "":
		return fmt.Errorf("exit %d was followed by a refusal: %s", code, outcome.Refusal)
	case code == Refused && outcome.Refusal == "":
		return fmt.Errorf("exit %d was followed by success", code)
	}
	return nil
}

// A Tally counts the edits of one test by their exit code.
type Tally map[int]int

// Check counts an edit, and fails the test if Compare does. output is what plan has printed. The test goes on, so that
// one run shows every wrong verdict.
func (t Tally) Check(tb testing.TB, edit string, code int, output string, outcome Outcome) {
	tb.Helper()
	t[code]++
	if err := Compare(code, outcome); err != nil {
		tb.Errorf("%s: %v\n%s", edit, err, output)
	}
}

// Require logs the counts, and fails the test unless each of the exit codes has occurred.
func (t Tally) Require(tb testing.TB, codes ...int) {
	tb.Helper()
	tb.Logf("edits by exit code: %v", t)
	for _, code := range codes {
		if t[code] == 0 {
			tb.Errorf("no edit had exit %d", code)
		}
	}
}
