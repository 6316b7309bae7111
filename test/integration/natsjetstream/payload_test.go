//go:build integration

package natsjetstream

import (
	"fmt"
	"strings"
	"testing"
)

func TestStreamBeyondMaxPayloadStallsAndNamesTheLimit(t *testing.T) {
	f := start(t)
	var subjects []string
	for i := range 1300 {
		subjects = append(subjects, fmt.Sprintf("s%0899d", i))
	}

	o := f.create("Stream", "large", "subjects: ["+strings.Join(subjects, ", ")+"]")
	f.await(o, "Stalled=True/Conflict", "max_payload", "the limit is 1048576")

	f.edit(o, "subjects: [small]", synced)
}
