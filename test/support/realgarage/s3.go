package realgarage

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// Bucket is a bucket together with a key that has full access to it.
type Bucket struct {
	Name, AccessKey, SecretKey string
	// ID is set by NewBucket.
	ID string
}

// NewBucket creates a bucket and its key. The cluster needs a layout, and name needs at least three characters.
func NewBucket(ctx context.Context, server *Server, name string) (Bucket, error) {
	var random [44]byte
	_, _ = rand.Read(random[:]) // never fails
	bucket := Bucket{
		Name: name, AccessKey: "GK" + hex.EncodeToString(random[:12]), SecretKey: hex.EncodeToString(random[12:]),
	}
	var made struct{ ID string }

	for _, step := range []struct {
		endpoint string
		body     func() any
		into     any
	}{
		{
			endpoint: "ImportKey",
			body: func() any {
				return map[string]string{"name": name, "accessKeyId": bucket.AccessKey, "secretAccessKey": bucket.SecretKey}
			},
			into: &struct{}{},
		},
		{endpoint: "CreateBucket", body: func() any { return map[string]string{"globalAlias": name} }, into: &made},
		{
			endpoint: "AllowBucketKey",
			body: func() any {
				return map[string]any{
					"bucketId": made.ID, "accessKeyId": bucket.AccessKey,
					"permissions": map[string]bool{"read": true, "write": true, "owner": true},
				}
			},
			into: &struct{}{},
		},
	} {
		if err := post(ctx, server, step.endpoint, step.body(), step.into); err != nil {
			return Bucket{}, fmt.Errorf("create bucket %s: %w", name, err)
		}
	}

	bucket.ID = made.ID
	return bucket, nil
}

// post calls an Admin API endpoint that package adminapi does not implement.
func post(ctx context.Context, server *Server, endpoint string, body, into any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, server.Admin+"/v2/"+endpoint, bytes.NewReader(text))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+Token)
	reply, err := send(request)
	if err != nil {
		return err
	}
	return json.Unmarshal(reply, into)
}

// Put writes an object through one server.
func (b Bucket) Put(ctx context.Context, server *Server, key string, body []byte) error {
	_, err := b.do(ctx, server, http.MethodPut, key, body)
	return err
}

// PutPartly sends only the first n bytes of an object, and returns an error once the context or the connection ends.
func (b Bucket) PutPartly(ctx context.Context, server *Server, key string, body []byte, n int) error {
	rest, never := io.Pipe()
	context.AfterFunc(ctx, func() { _ = never.CloseWithError(ctx.Err()) })
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, server.S3+"/"+b.Name+"/"+key,
		io.MultiReader(bytes.NewReader(body[:n]), rest))
	if err != nil {
		return err
	}
	request.ContentLength = int64(len(body))
	b.sign(request, body, time.Now().UTC())
	_, err = send(request)
	return err
}

// PutUntil sends an object in chunks, and ends the request's body only when end is closed.
func (b Bucket) PutUntil(ctx context.Context, server *Server, key string, body []byte, end <-chan struct{}) error {
	rest, last := io.Pipe()
	go func() {
		select {
		case <-end:
		case <-ctx.Done():
		}
		_ = last.CloseWithError(ctx.Err())
	}()

	request, err := http.NewRequestWithContext(ctx, http.MethodPut, server.S3+"/"+b.Name+"/"+key,
		io.MultiReader(bytes.NewReader(body), rest))
	if err != nil {
		return err
	}
	b.sign(request, body, time.Now().UTC())
	_, err = send(request)
	return err
}

// PutPart starts a multipart upload and sends its first part. The upload stays open.
func (b Bucket) PutPart(ctx context.Context, server *Server, key string, body []byte) error {
	text, err := b.do(ctx, server, http.MethodPost, key+"?uploads", nil)
	if err != nil {
		return err
	}

	var upload struct {
		ID string `xml:"UploadId"`
	}
	if err := xml.Unmarshal(text, &upload); err != nil {
		return err
	}
	return b.Put(ctx, server, key+"?partNumber=1&uploadId="+upload.ID, body)
}

// Get reads an object through one server.
func (b Bucket) Get(ctx context.Context, server *Server, key string) ([]byte, error) {
	return b.do(ctx, server, http.MethodGet, key, nil)
}

// Delete deletes an object through one server.
func (b Bucket) Delete(ctx context.Context, server *Server, key string) error {
	_, err := b.do(ctx, server, http.MethodDelete, key, nil)
	return err
}

// List lists the keys of up to 1000 objects through one server.
func (b Bucket) List(ctx context.Context, server *Server) ([]string, error) {
	text, err := b.do(ctx, server, http.MethodGet, "", nil)
	if err != nil {
		return nil, err
	}
	var list struct {
		Keys []string `xml:"Contents>Key"`
	}
	err = xml.Unmarshal(text, &list)
	return list.Keys, err
}

func (b Bucket) do(ctx context.Context, server *Server, method, key string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, server.S3+"/"+b.Name+"/"+key, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	b.sign(request, body, time.Now().UTC())
	return send(request)
}

// send returns the response body, with an error unless the status is 200 or 204.
func send(request *http.Request) ([]byte, error) {
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK && response.StatusCode != http.StatusNoContent {
		err = fmt.Errorf("%s %s: %s: %.300s", request.Method, request.URL.Path, response.Status, body)
	}
	return body, err
}

// sign adds an AWS Signature Version 4. It assumes that the object key needs no escaping.
func (b Bucket) sign(request *http.Request, body []byte, now time.Time) {
	sum := func(text []byte) string {
		hash := sha256.Sum256(text)
		return hex.EncodeToString(hash[:])
	}
	mac := func(key []byte, text string) []byte {
		hash := hmac.New(sha256.New, key)
		hash.Write([]byte(text))
		return hash.Sum(nil)
	}
	const signed = "host;x-amz-content-sha256;x-amz-date"
	stamp := now.Format("20060102T150405Z")
	day := now.Format("20060102")
	scope := strings.Join([]string{day, Region, "s3", "aws4_request"}, "/")
	canonical := strings.Join([]string{
		request.Method, request.URL.Path, request.URL.Query().Encode(),
		"host:" + request.URL.Host, "x-amz-content-sha256:" + sum(body), "x-amz-date:" + stamp, "",
		signed, sum(body),
	}, "\n")
	key := []byte("AWS4" + b.SecretKey)
	for part := range strings.SplitSeq(scope, "/") {
		key = mac(key, part)
	}
	signature := mac(key, strings.Join([]string{"AWS4-HMAC-SHA256", stamp, scope, sum([]byte(canonical))}, "\n"))
	request.Header.Set("X-Amz-Date", stamp)
	request.Header.Set("X-Amz-Content-Sha256", sum(body))
	request.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%x",
		b.AccessKey, scope, signed, signature))
}
