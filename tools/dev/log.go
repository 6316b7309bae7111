package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// logTailLines is how much of the log a failure shows, because a CI system may not keep the file.
const logTailLines = 15

// withLog sends the output of compilers and package managers to the file at path while run runs. If run fails, the
// error names that file.
func (r *repo) withLog(ctx context.Context, path string, run func() error) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	log, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	r.log = log
	r.box.Progress = log

	err = run()
	switch {
	case ctx.Err() != nil:
		return errors.New("interrupted")
	case err != nil:
		return fmt.Errorf("%w\nThe output of the tools is in %s%s", err, path, lastLines(path))
	}
	return nil
}

// lastLines returns the end of a log without the module downloads. Each line is indented and starts with a line break.
func lastLines(path string) string {
	content, _ := os.ReadFile(path) // the caller already has an error to report
	var lines []string
	for line := range strings.Lines(string(content)) {
		if !strings.HasPrefix(line, "go: downloading ") {
			lines = append(lines, "\n  "+strings.TrimRight(line, "\n"))
		}
	}
	return strings.Join(lines[max(0, len(lines)-logTailLines):], "")
}

// startedFlag defines the flag with the time at which make began to compile this program. It defaults to now.
func startedFlag(set *flag.FlagSet) *time.Time {
	started := time.Now()
	set.Func("started", "Unix time from which the elapsed time is counted", func(text string) error {
		seconds, err := strconv.ParseInt(text, 10, 64)
		started = time.Unix(seconds, 0)
		return err
	})
	return &started
}
