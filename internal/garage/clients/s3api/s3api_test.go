package s3api

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestOnlyAnS3ErrorIsQuoted(t *testing.T) {
	for reply, want := range map[string]string{
		"<Error><Code>AccessDenied</Code><Message>Bad\nkey</Message></Error>": `, "AccessDenied: Bad\nkey"`,
		"<html><Code>private</Code></html>":                                   "",
		"private":                                                             "",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, reply)
		}))
		t.Cleanup(server.Close)
		bucket := Bucket{Transport: server.Client().Transport, Endpoint: server.URL, Region: "garage", ID: "id"}

		err := bucket.Delete(t.Context(), []string{"2027/report.pdf"})

		if got := fmt.Sprint(err); got != "deleting an object: HTTP status 403"+want {
			t.Errorf("%q: err = %s, want the status and %q", reply, got, want)
		}
	}
}
