package buckets

import (
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/holdfast-dev/holdfast/internal/backup/s3client"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

var keptHeaders = []string{
	"cache-control", "content-disposition", "content-encoding", "content-language", "content-type", "expires",
	"x-amz-website-redirect-location",
}

const metadataPrefix = "x-amz-meta-"

// A recorder keeps the headers of a reply as they were sent. The SDK trims Unicode spaces from them, in place.
type recorder struct {
	next   s3.HTTPClient
	header http.Header
}

// accepting returns the option for a request with an Accept-Encoding, whose reply is recorded.
func (r *recorder) accepting(encoding string) func(*s3.Options) {
	return func(options *s3.Options) {
		s3client.WithHeaders(http.Header{"Accept-Encoding": {encoding}})(options)
		r.next = options.HTTPClient
		options.HTTPClient = r
	}
}

// Do implements s3.HTTPClient.
func (r *recorder) Do(request *http.Request) (*http.Response, error) {
	response, err := r.next.Do(request)
	if err == nil {
		r.header = response.Header.Clone()
	}
	return response, err
}

func objectOf(key string, size *int64, header http.Header) task.Object {
	object := task.Object{Key: key, ETag: header.Get("ETag"), Headers: map[string]string{}, Metadata: map[string]string{}}
	object.Size = aws.ToInt64(size)
	object.Modified, _ = http.ParseTime(header.Get("Last-Modified")) // Garage always sends it
	for name, values := range header {
		name = strings.ToLower(name)
		if own, isMetadata := strings.CutPrefix(name, metadataPrefix); isMetadata {
			object.Metadata[own] = strings.Join(values, ",")
		} else if slices.Contains(keptHeaders, name) {
			object.Headers[name] = strings.Join(values, ",")
		}
	}
	return object
}

// headerOf is the inverse of objectOf.
func headerOf(object task.Object) http.Header {
	header := http.Header{}
	for name, value := range object.Headers {
		header.Set(name, value)
	}
	for name, value := range object.Metadata {
		header.Set(metadataPrefix+name, value)
	}
	return header
}
