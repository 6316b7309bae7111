package main

import (
	"io"
	"slices"
	"testing"
)

func TestLeftOutTestsAreSelectedByTheirParents(t *testing.T) {
	record := rootModule + "/test/a TestOne/first\n" + rootModule + "/test/a TestOne/second\n" +
		rootModule + "/test/b TestTwo\n"

	got := leftOutFlags(record)

	want := []string{"-tiers=unit,integration", "-garage=source", "-package=./test/a ./test/b", "-run=^(TestOne|TestTwo)$"}
	if !slices.Equal(got, want) {
		t.Errorf("flags = %q, want %q", got, want)
	}
}

func TestOnlyAPlainRunLeavesOutExhaustiveTests(t *testing.T) {
	for name, c := range map[string]struct {
		options testOptions
		want    string
	}{
		"make test":      {options: testOptions{quick: true}, want: "HOLDFAST_QUICK=1"},
		"another target": {want: "HOLDFAST_QUICK=0"},
		"RUN":            {options: testOptions{quick: true, pattern: "TestOne"}, want: "HOLDFAST_QUICK=0"},
		"FULL":           {options: testOptions{quick: true, full: true}, want: "HOLDFAST_QUICK=0"},
		"GARAGE":         {options: testOptions{quick: true, compileGarage: true}, want: "HOLDFAST_QUICK=0"},
	} {
		if env, _ := c.options.settings(tier{}); !slices.Contains(env, c.want) {
			t.Errorf("%s: env = %q, want %s", name, env, c.want)
		}
	}
}

func TestBothReasonsToLeaveOutATestAreRecorded(t *testing.T) {
	for _, message := range []string{exhaustiveMessage, testGarageMessage} {
		events := newReader(io.Discard, false /* each */)

		events.take(event{Action: "output", Package: "p", Test: "T", Output: message})
		events.take(event{Action: "skip", Package: "p", Test: "T"})

		if want := []testID{{pkg: "p", test: "T"}}; !slices.Equal(events.tally.leftOut, want) {
			t.Errorf("%s: left out = %v, want %v", message, events.tally.leftOut, want)
		}
	}
}
