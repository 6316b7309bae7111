package task

import (
	"bytes"
	"errors"
	"testing"
)

// FuzzReports reads data as a Job's log and as its Secret, both of which a tenant can write. Neither may panic.
func FuzzReports(f *testing.F) {
	var log bytes.Buffer
	result := Result{Items: []Item{{Run: "a"}}}
	secret, err := Encode(result)
	if err := errors.Join(err, Write(&log, Report{Progress: &Progress{Done: 1}, Result: &result})); err != nil {
		f.Fatal(err)
	}
	f.Add(log.Bytes())
	f.Add(secret)
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = Read(bytes.NewReader(data))
		_, _ = Decode[Result](t.Context(), data)
	})
}
