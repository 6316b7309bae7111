package progress

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestSilentStepIsRepeatedUnlessPaused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		r := New(&out, time.Now(), 1, 3)
		r.Step("compiling")
		<-time.After(45 * time.Second)
		r.Printf("%d left", 2)
		r.Pause()
		<-time.After(time.Minute)
		r.Resume()
		<-time.After(21 * time.Second)
		r.Step("testing")
		r.Pause()

		const want = `[2/3 0:00] compiling
[2/3 0:20] still compiling
[2/3 0:40] still compiling
[2/3 0:45] 2 left
[2/3 2:05] still compiling
[3/3 2:06] testing
`
		if out.String() != want {
			t.Errorf("got:\n%swant:\n%s", &out, want)
		}
	})
}
