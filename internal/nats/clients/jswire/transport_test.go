package jswire

import (
	"context"
	"encoding/json"
	"testing"
)

func TestRequestTellsRefusalsFromUnreadableReplies(t *testing.T) {
	for name, tc := range map[string]struct {
		reply                  string
		out                    any
		wantError, wantRefused bool
	}{
		"result":                 {reply: `{"total":1}`, out: &Page[string]{}},
		"acknowledgement":        {reply: ``},
		"empty result":           {reply: ``, out: &Page[string]{}, wantError: true},
		"text":                   {reply: `-ERR 'storage failure during restore'`, wantError: true},
		"malformed error":        {reply: `{"error":"no"}`, wantError: true},
		"error without a result": {reply: `{"error":{"err_code":10059}}`, wantError: true, wantRefused: true},
		"error for a result": {
			reply: `{"error":{"err_code":10059}}`, out: &Page[string]{}, wantError: true, wantRefused: true,
		},
	} {
		send := Transport(func(context.Context, string, []byte) ([]byte, error) { return []byte(tc.reply), nil })

		err := send.Request(t.Context(), "subject", nil, tc.out)

		if failed := err != nil; failed != tc.wantError {
			t.Errorf("%s: err = %v, want an error: %t", name, err, tc.wantError)
		}
		if got := IsRefused(err); got != tc.wantRefused {
			t.Errorf("%s: IsRefused(%v) = %t, want %t", name, err, got, tc.wantRefused)
		}
		if got := HasCode(err, CodeStreamNotFound); got != tc.wantRefused {
			t.Errorf("%s: HasCode(%v) = %t, want %t", name, err, got, tc.wantRefused)
		}
	}
}

func TestResultIsDecodedOnce(t *testing.T) {
	send := Transport(func(context.Context, string, []byte) ([]byte, error) { return []byte(`{"total":1}`), nil })
	var page Page[string]
	passes := 0

	err := send.RequestWith(t.Context(), "subject", nil, &page, func(data []byte, target any) error {
		passes++
		return json.Unmarshal(data, target)
	})

	if err != nil || page.Total != 1 || passes != 1 {
		t.Errorf("err = %v, total = %d, passes = %d, want no error, 1 and 1", err, page.Total, passes)
	}
}
