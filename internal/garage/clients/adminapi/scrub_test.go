package adminapi

import "testing"

func TestBlockDeletedDuringAScrubIsNoReadError(t *testing.T) {
	for message, want := range map[string]bool{
		"block 0123456789abcdef not found on node":         false,
		"IO error: No such file or directory (os error 2)": false,
		"IO error: Input/output error (os error 5)":        true,
		"IO error: Is a directory (os error 21)":           true,
	} {
		scrub := ScrubOf([]Worker{{Name: ScrubWorker, LastError: &WorkerError{Message: message}}})
		if got := scrub.ReadError != nil; got != want {
			t.Errorf("%q is a read error: %t, want %t", message, got, want)
		}
	}
}
