package overwrite

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// matches reports whether the error has the text, or is nil if that is empty.
func matches(err error, text string) bool {
	return err == nil && text == "" || err != nil && text != "" && strings.Contains(err.Error(), text)
}

func TestOnlyAStreamWithoutClientWritesIsReplaced(t *testing.T) {
	later, restored := time.Unix(1, 0), []bool{true}
	for name, c := range map[string]struct {
		Stream
		replace, putBack bool
	}{
		"absent or new":          {Stream{}, true, true},
		"empty without a leader": {Stream{Leaderless: true}, false, false},
		"used":                   {Stream{Messages: 1}, false, false},
		"drained":                {Stream{LastSequence: 1}, false, false},
		"before first_seq":       {Stream{FirstSequence: 5, LastSequence: 4}, true, true},
		"at first_seq":           {Stream{FirstSequence: 5, LastSequence: 5}, false, false},
		"partial":                {Stream{Partial: true, Messages: 1, LastWrite: later, Copied: later}, true, true},
		"partial and empty":      {Stream{Partial: true, LastSequence: 9, LastWrite: later}, true, true},
		"partial and written to": {Stream{Partial: true, Messages: 1, LastWrite: later}, false, true},
		"partial, no leader":     {Stream{Partial: true, Leaderless: true}, false, true},
		"filled by its origin":   {Stream{Messages: 1, WasUnused: true, Origins: restored}, true, false},
		"filled earlier":         {Stream{Messages: 1, Origins: restored}, false, false},
		"has no origin":          {Stream{Messages: 1, WasUnused: true}, false, false},
		"has another origin":     {Stream{Messages: 1, WasUnused: true, Origins: []bool{true, false}}, false, false},
		"has subjects":           {Stream{Messages: 1, WasUnused: true, Origins: restored, HasSubjects: true}, false, false},
	} {
		if c.MayReplace(false) != c.replace || !c.MayReplace(true) || c.MayPutBack() != c.putBack {
			t.Errorf("%s: got %t, %t if acknowledged, put back %t", name, c.MayReplace(false), c.MayReplace(true),
				c.MayPutBack())
		}
	}
}

func TestStreamOfAnotherKubernetesClusterIsRefused(t *testing.T) {
	for _, c := range []struct {
		Stream
		refusal string
	}{
		{Stream{}, ""},
		{Stream{Holder: "previous"}, ""},
		{Stream{Holder: "other"}, `"other" holds it`},
		{Stream{Holder: "other", Partial: true}, ""},
		{Stream{Holder: "other", Restored: true}, ""},
	} {
		if err := c.CheckHolder([]string{"own", "previous"}); !matches(err, c.refusal) || c.CheckHolder(nil) != nil {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestObjectIsReplacedOnlyWithAcknowledgement(t *testing.T) {
	const upload, keep, refuse, unknown = "upload", "keep", "it exists with other content", "unreadable"
	other, changed := map[string]string{"a": "b"}, task.Digest{SHA256: "other"}
	for name, c := range map[string]struct {
		existing            *task.Object
		readErr             error
		plain, acknowledged string
	}{
		"absent":             {nil, nil, upload, upload},
		"the same":           {&task.Object{}, nil, keep, keep},
		"uploaded in parts":  {&task.Object{ETag: "x"}, nil, keep, keep},
		"another size":       {&task.Object{Digest: task.Digest{Size: 1}}, nil, refuse, upload},
		"other content":      {&task.Object{ETag: "x", Digest: changed}, nil, refuse, upload},
		"damaged, same ETag": {&task.Object{Digest: changed}, nil, keep, upload},
		"other headers":      {&task.Object{ETag: "x", Headers: other}, nil, keep, upload},
		"other metadata":     {&task.Object{Metadata: other}, nil, keep, upload},
		"unreadable":         {&task.Object{ETag: "x"}, errors.New(unknown), unknown, upload},
	} {
		for isAcknowledged, want := range map[bool]string{false: c.plain, true: c.acknowledged} {
			read := func() (task.Object, error) { return *c.existing, c.readErr }
			needed, err := NeedsUpload(task.Object{}, c.existing, isAcknowledged, read)
			got := map[bool]string{false: keep, true: upload}[needed]
			if err != nil && !needed {
				got = err.Error()
			}
			if got != want {
				t.Errorf("%s, acknowledged %t: got %s, want %s", name, isAcknowledged, got, want)
			}
		}
	}
}

func TestAcknowledgementCoversOnlyWhatWasShown(t *testing.T) {
	accepted := []task.Item{{Name: "full"}, {Name: "old", Effect: task.Expiry, Entries: 10}}
	for _, c := range []struct {
		task.Item
		listed, overwritten bool
	}{
		{task.Item{Name: "full"}, true, true},
		{task.Item{Name: "other"}, false, false},
		{task.Item{Name: "full", Source: "other"}, false, false},
		{task.Item{Name: "full", Kind: task.Bucket}, false, false},
		{task.Item{Name: "old", Entries: 10}, false, false},
		{task.Item{Name: "old", Effect: task.Expiry, Entries: 5}, true, false},
		{task.Item{Name: "old", Effect: task.Expiry, Entries: 4}, false, false},
	} {
		if Lists(accepted, c.Item) != c.listed || IsAcknowledged(accepted, c.Item) != c.overwritten {
			t.Errorf("%#v is misjudged", c)
		}
	}
}

// A pair has the source's and the target's version of a key.
type pair [2]*task.Object

func survey(options task.CopyOptions, pairs ...pair) *Survey {
	s := &Survey{Options: options}
	for _, p := range pairs {
		s.Count(p[0], p[1], p[0] == p[1])
	}
	return s
}

func TestCopyAsksForWhatIsNotAcknowledged(t *testing.T) {
	at := func(second int64) *task.Object { return &task.Object{Key: "k", Modified: time.Unix(second, 0)} }
	none, agreed := task.CopyOptions{}, task.CopyOptions{DeleteExtra: true, Until: at(5).Modified, Extra: 1}
	missing, changed, extra := pair{at(1), nil}, pair{at(1), at(5)}, pair{nil, at(5)}
	for name, c := range map[string]struct {
		*Survey
		question string
	}{
		"missing":                   {survey(none, missing), ""},
		"extra":                     {survey(none, extra), ""},
		"a target in use":           {survey(none, missing, extra), "brings back up to 1"},
		"changed":                   {survey(none, changed), `(1 of them with older ones) and deletes 0, such as "k"`},
		"changed at no time":        {survey(none, pair{at(1), {Key: "k"}}), "writes 1 objects (0 of"},
		"to delete":                 {survey(task.CopyOptions{DeleteExtra: true}, extra), "deletes 1"},
		"acknowledged":              {survey(agreed, changed, extra, extra, missing), ""},
		"far more to delete":        {survey(agreed, extra, extra, extra), "deletes 3"},
		"written after the consent": {survey(agreed, pair{nil, at(6)}), "deletes 1"},
	} {
		if err := c.CheckConsent(); !matches(err, c.question) || c.CheckReplace(nil) != nil {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestCopyNeedsRoomForWhatItAdds(t *testing.T) {
	of := func(size int64) *task.Object { return &task.Object{Digest: task.Digest{Size: size}} }
	room := func(objects, size, free int64) task.CopyOptions {
		return task.CopyOptions{MaxObjects: &objects, MaxSize: &size, Free: free}
	}
	same, shrunk := of(1), pair{of(2), of(4)}
	all := []pair{{same, same}, shrunk, {of(16), of(8)}, {of(32), nil}, {nil, of(64)}}
	for name, c := range map[string]struct {
		*Survey
		refusal string
	}{
		"no quota":           {survey(task.CopyOptions{Free: 50}, all...), ""},
		"just enough":        {survey(room(5, 117, 50), all...), ""},
		"too many objects":   {survey(room(4, 117, 50), all...), "have 5 objects"},
		"too many bytes":     {survey(room(5, 116, 50), all...), "have 117 bytes"},
		"too little space":   {survey(room(5, 117, 49), all...), "writes 50 bytes"},
		"over quota already": {survey(room(0, 0, 2), shrunk), ""},
	} {
		if err := c.CheckRoom(); !matches(err, c.refusal) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
