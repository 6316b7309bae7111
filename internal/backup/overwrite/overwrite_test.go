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
	later := time.Unix(1, 0)
	restored := []bool{true}
	for name, c := range map[string]struct {
		Stream
		replace, putBack bool
	}{
		"absent or new":          {Stream: Stream{}, replace: true, putBack: true},
		"empty without a leader": {Stream: Stream{Leaderless: true}, replace: false, putBack: false},
		"used":                   {Stream: Stream{Messages: 1}, replace: false, putBack: false},
		"drained":                {Stream: Stream{LastSequence: 1}, replace: false, putBack: false},
		"before first_seq":       {Stream: Stream{FirstSequence: 5, LastSequence: 4}, replace: true, putBack: true},
		"at first_seq":           {Stream: Stream{FirstSequence: 5, LastSequence: 5}, replace: false, putBack: false},
		"partial": {
			Stream:  Stream{Partial: true, Messages: 1, LastWrite: later, Copied: later},
			replace: true,
			putBack: true,
		},
		"partial and empty": {
			Stream:  Stream{Partial: true, LastSequence: 9, LastWrite: later},
			replace: true,
			putBack: true,
		},
		"partial and written to": {
			Stream:  Stream{Partial: true, Messages: 1, LastWrite: later},
			replace: false,
			putBack: true,
		},
		"untouched":          {Stream: Stream{Untouched: true, Messages: 1}, replace: true, putBack: false},
		"partial, no leader": {Stream: Stream{Partial: true, Leaderless: true}, replace: false, putBack: true},
		"filled by its origin": {
			Stream:  Stream{Messages: 1, WasUnused: true, Origins: restored},
			replace: true,
			putBack: false,
		},
		"filled earlier": {Stream: Stream{Messages: 1, Origins: restored}, replace: false, putBack: false},
		"has no origin":  {Stream: Stream{Messages: 1, WasUnused: true}, replace: false, putBack: false},
		"has another origin": {
			Stream:  Stream{Messages: 1, WasUnused: true, Origins: []bool{true, false}},
			replace: false,
			putBack: false,
		},
		"has subjects": {
			Stream:  Stream{Messages: 1, WasUnused: true, Origins: restored, HasSubjects: true},
			replace: false,
			putBack: false,
		},
	} {
		if got := c.MayReplace(false); got != c.replace {
			t.Errorf("%s: c.MayReplace(false) = %t, want %t", name, got, c.replace)
		}
		if !c.MayReplace(true) {
			t.Errorf("%s: c.MayReplace(true) = false, want true", name)
		}
		if got := c.MayPutBack(); got != c.putBack {
			t.Errorf("%s: c.MayPutBack() = %t, want %t", name, got, c.putBack)
		}
	}
}

func TestStreamOfAnotherKubernetesClusterIsRefused(t *testing.T) {
	for _, c := range []struct {
		Stream
		refusal string
	}{
		{Stream: Stream{}},
		{Stream: Stream{Holder: "previous"}},
		{Stream: Stream{Holder: "other"}, refusal: `"other" owns it`},
		{Stream: Stream{Holder: "other", Partial: true}},
		{Stream: Stream{Holder: "other", Restored: true}},
	} {
		if err := c.CheckHolder([]string{"own", "previous"}); !matches(err, c.refusal) || c.CheckHolder(nil) != nil {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestObjectIsReplacedOnlyWithAcknowledgement(t *testing.T) {
	const (
		upload  = "upload"
		keep    = "keep"
		refuse  = "it exists with other content"
		unknown = "unreadable"
	)
	other := map[string]string{"a": "b"}
	changed := task.Digest{SHA256: "other"}
	for name, c := range map[string]struct {
		existing            *task.Object
		readErr             error
		plain, acknowledged string
	}{
		"absent":             {existing: nil, plain: upload, acknowledged: upload},
		"the same":           {existing: &task.Object{}, plain: keep, acknowledged: keep},
		"uploaded in parts":  {existing: &task.Object{ETag: "x"}, plain: keep, acknowledged: keep},
		"another size":       {existing: &task.Object{Digest: task.Digest{Size: 1}}, plain: refuse, acknowledged: upload},
		"other content":      {existing: &task.Object{ETag: "x", Digest: changed}, plain: refuse, acknowledged: upload},
		"damaged, same ETag": {existing: &task.Object{Digest: changed}, plain: keep, acknowledged: upload},
		"other headers":      {existing: &task.Object{ETag: "x", Headers: other}, plain: keep, acknowledged: upload},
		"other metadata":     {existing: &task.Object{Metadata: other}, plain: keep, acknowledged: upload},
		"unreadable": {
			existing:     &task.Object{ETag: "x"},
			readErr:      errors.New(unknown),
			plain:        unknown,
			acknowledged: upload,
		},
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
		{Item: task.Item{Name: "full"}, listed: true, overwritten: true},
		{Item: task.Item{Name: "other"}, listed: false, overwritten: false},
		{Item: task.Item{Name: "full", Source: "other"}, listed: false, overwritten: false},
		{Item: task.Item{Name: "full", Kind: task.Bucket}, listed: false, overwritten: false},
		{Item: task.Item{Name: "old", Entries: 10}, listed: false, overwritten: false},
		{Item: task.Item{Name: "old", Effect: task.Expiry, Entries: 5}, listed: true, overwritten: false},
		{Item: task.Item{Name: "old", Effect: task.Expiry, Entries: 4}, listed: false, overwritten: false},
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
	none := task.CopyOptions{}

	agreed := task.CopyOptions{DeleteExtra: true, Until: at(5).Modified, Extra: 1}
	missing := pair{at(1), nil}
	changed := pair{at(1), at(5)}
	extra := pair{nil, at(5)}

	for name, c := range map[string]struct {
		*Survey
		question string
	}{
		"missing":         {Survey: survey(none, missing)},
		"extra":           {Survey: survey(none, extra)},
		"a target in use": {Survey: survey(none, missing, extra), question: "brings back up to 1"},
		"changed": {
			Survey:   survey(none, changed),
			question: `(1 of them with older ones) and deletes 0, such as "k"`,
		},
		"changed at no time":        {Survey: survey(none, pair{at(1), {Key: "k"}}), question: "writes 1 objects (0 of"},
		"to delete":                 {Survey: survey(task.CopyOptions{DeleteExtra: true}, extra), question: "deletes 1"},
		"acknowledged":              {Survey: survey(agreed, changed, extra, extra, missing)},
		"far more to delete":        {Survey: survey(agreed, extra, extra, extra), question: "deletes 3"},
		"written after the consent": {Survey: survey(agreed, pair{nil, at(6)}), question: "deletes 1"},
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
	same := of(1)

	shrunk := pair{of(2), of(4)}
	all := []pair{{same, same}, shrunk, {of(16), of(8)}, {of(32), nil}, {nil, of(64)}}
	for name, c := range map[string]struct {
		*Survey
		refusal string
	}{
		"no quota":           {Survey: survey(task.CopyOptions{Free: 50}, all...)},
		"just enough":        {Survey: survey(room(5, 117, 50), all...)},
		"too many objects":   {Survey: survey(room(4, 117, 50), all...), refusal: "have 5 objects"},
		"too many bytes":     {Survey: survey(room(5, 116, 50), all...), refusal: "have 117 bytes"},
		"too little space":   {Survey: survey(room(5, 117, 49), all...), refusal: "writes 50 bytes"},
		"over quota already": {Survey: survey(room(0, 0, 2), shrunk)},
	} {
		if err := c.CheckRoom(); !matches(err, c.refusal) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
