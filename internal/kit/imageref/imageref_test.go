package imageref

import "testing"

func TestPartsOfAReference(t *testing.T) {
	for image, want := range map[string]Ref{
		"":                                  {},
		"nats":                              {Repository: "nats"},
		"nats:2.15.4-alpine":                {Repository: "nats", Tag: "2.15.4-alpine"},
		"example.com:5000/rook":             {Repository: "example.com:5000/rook"},
		"example.com:5000/rook@sha256:0a":   {Repository: "example.com:5000/rook", Digest: "sha256:0a"},
		"[::1]:5000/a/garage:v2@sha256:0a1": {Repository: "[::1]:5000/a/garage", Tag: "v2", Digest: "sha256:0a1"},
	} {
		if got := Parse(image); got != want || got.String() != image {
			t.Errorf("Parse(%q) = %#v, want %#v", image, got, want)
		}
	}
}
