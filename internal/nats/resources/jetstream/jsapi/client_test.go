package jsapi

import (
	"context"
	"slices"
	"testing"
)

func TestGetReportsAbsenceOnlyWhenTheServerDoes(t *testing.T) {
	for body, absent := range map[string]bool{
		`{"error":{"code":404,"err_code":10059}}`: true,
		`{"error":{"code":500,"err_code":10118}}`: false, // offline
		`{"error":{"code":503,"err_code":10008}}`: false, // no meta leader
		`{}`: false,
		``:   false,
	} {
		c := Client{Transport: func(context.Context, string, []byte) ([]byte, error) { return []byte(body), nil }}
		info, err := c.Get(t.Context(), "s")
		if info != nil {
			t.Errorf("%s: info = %+v, want nil", body, info)
		}
		if succeeded := err == nil; succeeded != absent {
			t.Errorf("%s: c.Get() error = %v, want success: %t", body, err, absent)
		}
		if IsRejected(err) {
			t.Errorf("%s: IsRejected(err) = true, want false; err = %v", body, err)
		}
	}
}

func TestListReadsEveryPage(t *testing.T) {
	pages := map[string]string{
		`{"offset":0}`: `{"total":3,"limit":2,"streams":[{"config":{"name":"a"}}],"missing":["b"]}`,
		`{"offset":2}`: `{"total":3,"limit":2,"streams":[{"config":{"name":"c"}}]}`,
	}
	c := Client{Transport: func(_ context.Context, _ string, body []byte) ([]byte, error) {
		return []byte(pages[string(body)]), nil
	}}
	var names []string
	err := c.List(t.Context(), func(name string, _ *Info) { names = append(names, name) })

	if err != nil || !slices.Equal(names, []string{"a", "c"}) {
		t.Errorf("got %v, %v", names, err)
	}
}
