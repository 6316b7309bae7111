// Package s3api lists and deletes the objects of a Garage bucket. It uses only the signer of the AWS SDK.
// The server can be a tenant's, so the client bounds replies, quotes only S3 errors, and follows no redirect.
package s3api

import (
	"context"
	"crypto/sha256"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"golang.org/x/sync/errgroup"
)

// Connections is the number of concurrent requests of one Delete.
const Connections = 8

const (
	requestTimeout = 30 * time.Second
	keysPerPage    = 100
	maxReplyBytes  = 1 << 20
)

var errNotAList = errors.New("the reply is not a list of objects")

// A Bucket is a client for one bucket.
type Bucket struct {
	Transport        http.RoundTripper
	Endpoint, Region string
	// ID is the bucket's ID, which Garage accepts as its name.
	ID            string
	KeyID, Secret string
}

// List returns the next keys after the given one, in order. It starts at the beginning if after is empty, and returns
// no keys at the end.
func (b Bucket) List(ctx context.Context, after string) ([]string, error) {
	query := fmt.Sprint("encoding-type=url&list-type=2&max-keys=", keysPerPage)
	if after != "" {
		query += "&start-after=" + escape(after)
	}
	reply, err := b.send(ctx, http.MethodGet, "?"+query)
	if err != nil {
		return nil, fmt.Errorf("listing objects: %w", err)
	}

	var page struct {
		XMLName xml.Name `xml:"ListBucketResult"`
		Keys    []string `xml:"Contents>Key"`
	}
	if err := xml.Unmarshal(reply, &page); err != nil || len(page.Keys) > keysPerPage {
		return nil, errNotAList
	}
	for i, escaped := range page.Keys {
		page.Keys[i], err = url.PathUnescape(escaped)
		if err != nil {
			return nil, errNotAList
		}
	}
	return page.Keys, nil
}

// Delete deletes objects. Each gets its own request, because the XML of a batch cannot express every key.
func (b Bucket) Delete(ctx context.Context, keys []string) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(Connections)
	for _, key := range keys {
		group.Go(func() error {
			_, err := b.send(ctx, http.MethodDelete, "/"+strings.ReplaceAll(escape(key), "%2F", "/"))
			return err
		})
	}

	if err := group.Wait(); err != nil {
		return fmt.Errorf("deleting an object: %w", err)
	}
	return nil
}

// escape percent-encodes all but the unreserved characters, as a signature requires.
func escape(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

// send makes a request without a body. suffix follows the bucket in the URL.
func (b Bucket) send(ctx context.Context, method, suffix string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, b.Endpoint+"/"+escape(b.ID)+suffix, http.NoBody)
	if err != nil {
		return nil, err
	}

	if err := b.sign(ctx, request); err != nil {
		return nil, err
	}

	response, err := b.Transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()

	switch {
	case method == http.MethodDelete && response.StatusCode == http.StatusNoContent:
		return nil, nil
	case method == http.MethodGet && response.StatusCode == http.StatusOK:
		return io.ReadAll(io.LimitReader(response.Body, maxReplyBytes))
	}
	return nil, refusalOf(response)
}

// A RefusalError is a reply with an unexpected status.
type RefusalError struct {
	Status int
	// Code and Message are empty unless the reply is an S3 error.
	Code, Message string
}

// Error quotes the start of the server's text.
func (e *RefusalError) Error() string {
	if e.Code == "" {
		return fmt.Sprint("HTTP status ", e.Status)
	}
	return fmt.Sprintf("HTTP status %d, %.200q", e.Status, e.Code+": "+e.Message)
}

func refusalOf(response *http.Response) error {
	var reply struct {
		XMLName       xml.Name `xml:"Error"`
		Code, Message string
	}
	_ = xml.NewDecoder(io.LimitReader(response.Body, maxReplyBytes)).Decode(&reply) // any other reply has only a status
	return &RefusalError{Status: response.StatusCode, Code: reply.Code, Message: reply.Message}
}

// sign adds an AWS Signature Version 4.
func (b Bucket) sign(ctx context.Context, request *http.Request) error {
	emptyBody := fmt.Sprintf("%x", sha256.Sum256(nil))
	request.Header.Set("X-Amz-Content-Sha256", emptyBody)

	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	key := aws.Credentials{AccessKeyID: b.KeyID, SecretAccessKey: b.Secret}
	return signer.SignHTTP(ctx, key, request, emptyBody, "s3", b.Region, time.Now())
}
