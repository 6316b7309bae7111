package adminapi

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

// FuzzReplies passes each reply to the decoders of all calls.
func FuzzReplies(f *testing.F) {
	for _, s := range shapes {
		f.Add(200, s.body)
	}
	f.Add(404, `{"code":"NoSuchBucket","message":"m","region":"r"}`)
	f.Add(200, `{"accessKeyId":"a","name":"n","expired":false,"permissions":{"createBucket":false},"buckets":[{}]}`)
	f.Add(200, `[{"id":"a","name":"n","created":"2026-01-01T00:00:00Z","globalAliases":[],"localAliases":[{}]}]`)

	f.Fuzz(func(t *testing.T, status int, body string) {
		ctx := WithSharedEntries(t.Context())
		c := client(t, "http://member:3903", replying(status, body))
		check := func(_ any, err error) {
			if err != nil && len(err.Error()) > 2*maxMessage {
				t.Errorf("the error has %d bytes", len(err.Error()))
			}
		}
		for _, s := range shapes {
			check(s.call(ctx, c))
		}
		check(c.GetBucket(ctx, "a"))
		check(c.GetKey(ctx, "a"))
		check(c.ListBuckets(ctx))
		check(c.ListKeys(ctx))
	})
}

func TestLongBlockHashesAreRejected(t *testing.T) {
	for length, valid := range map[int]bool{64: true, 65: false} {
		c := client(t, "http://member:3903", replying(200, of(`[{"blockHash":"`+strings.Repeat("a", length)+
			`","refcount":1,"errorCount":1,"lastTrySecsAgo":1,"nextTryInSecs":1}]`)))
		_, err := c.ListBlockErrors(t.Context())
		if succeeded := err == nil; succeeded != valid {
			t.Errorf("%d digits: c.ListBlockErrors() error = %v, want success: %t", length, err, valid)
		}
	}
}

// The error must not pass for a reply that is too large, which some callers accept.
func TestAReplyOfTinyItemsIsNotDecoded(t *testing.T) {
	c := client(t, "http://member:3903", replying(200, "["+strings.Repeat("0,", 5_000_000)+"0]"))
	_, err := c.ListKeys(t.Context())
	if IgnoreTooLarge(err) == nil || !errors.Is(err, memlimit.ErrExhausted) {
		t.Errorf("got %v", err)
	}
}

func TestKeysAreListedInPages(t *testing.T) {
	for _, total := range []int{keysPerPage, 2*keysPerPage + 1} {
		for _, hasPages := range []bool{true, false} {
			c := client(t, "http://member:3903", transport(func(r *http.Request) (*http.Response, error) {
				from := 0
				limit := total
				if hasPages {
					from, _ = strconv.Atoi(r.FormValue("offset"))
					limit, _ = strconv.Atoi(r.FormValue("limit"))
				}
				var page []string
				for i := from; i < min(from+limit, total); i++ {
					page = append(page, fmt.Sprintf(`{"id":"%05d","name":""}`, i))
				}
				return replying(200, "["+strings.Join(page, ",")+"]")(r)
			}))
			if keys, err := c.ListKeys(t.Context()); err != nil || len(keys) != total {
				t.Errorf("with pages %t: got %d of %d keys, and %v", hasPages, len(keys), total, err)
			}
		}
	}
}

func TestAnEndlessListOfKeysIsTooLarge(t *testing.T) {
	pages := 0
	c := client(t, "http://member:3903", transport(func(r *http.Request) (*http.Response, error) {
		pages++
		if pages > 2*maxKeyPages {
			return nil, errors.New("the client does not stop")
		}
		page := strings.Repeat(fmt.Sprintf(`,{"id":"%05d","name":""}`, pages), keysPerPage)
		return replying(200, "["+page[1:]+"]")(r)
	}))

	keys, err := c.ListKeys(t.Context())
	if keys != nil {
		t.Errorf("keys = %+v, want nil", keys)
	}
	if err == nil {
		t.Fatal("c.ListKeys() error = nil, want an error")
	}
	if got := IgnoreTooLarge(err); got != nil {
		t.Errorf("IgnoreTooLarge(err) = %v, want nil", got)
	}
}
