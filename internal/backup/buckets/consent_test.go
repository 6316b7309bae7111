package buckets

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

func TestCopyAsksForWhatIsNotAcknowledged(t *testing.T) {
	at := func(second int64) *repository.Object {
		return &repository.Object{Key: "k", Modified: time.Unix(second, 0)}
	}
	agreed := task.CopyOptions{DeleteExtra: true, Until: at(5).Modified, Extra: 1}
	changed, extra := difference{at(1), at(5)}, difference{target: at(5)}
	for name, c := range map[string]struct {
		options     task.CopyOptions
		differences []difference
		question    string
	}{
		"missing":                   {differences: []difference{{source: at(1)}}},
		"extra":                     {differences: []difference{extra}},
		"a target in use":           {task.CopyOptions{}, []difference{{source: at(1)}, extra}, "brings back up to 1"},
		"changed":                   {task.CopyOptions{}, []difference{changed}, `such as "k"`},
		"changed at no time":        {task.CopyOptions{}, []difference{{at(1), &repository.Object{Key: "k"}}}, "writes 1"},
		"to delete":                 {task.CopyOptions{DeleteExtra: true}, []difference{extra}, "deletes 1"},
		"acknowledged":              {agreed, []difference{changed, extra, extra, {source: at(1)}}, ""},
		"far more to delete":        {agreed, []difference{extra, extra, extra}, "deletes 3"},
		"written after the consent": {agreed, []difference{{target: at(6)}}, "deletes 1"},
	} {
		work, survey := Copy{CopyOptions: c.options}, &Survey{}
		for _, d := range c.differences {
			work.count(survey, d, false)
		}
		err := work.checkConsent(survey)
		if (err == nil) != (c.question == "") || err != nil && !strings.Contains(err.Error(), c.question) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
