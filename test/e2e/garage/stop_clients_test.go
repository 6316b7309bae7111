//go:build linux && e2e

package garage_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// stopBlockSize is spec.blocks.size in stop.yaml.
const stopBlockSize = 8 << 10

// errCut is the error of a request that was sent completely, and whose connection ended without a response.
var errCut = errors.New("the request was in flight")

// An s3Conn is one connection to a Garage Pod. Unlike an http.Client, it neither reconnects nor repeats a request.
type s3Conn struct {
	net.Conn
	reader      *bufio.Reader
	credentials aws.Credentials
}

// send returns the body of the response. It returns an error unless the status is 200.
func (c s3Conn) send(ctx context.Context, method, key string, body []byte) ([]byte, error) {
	url := fmt.Sprintf("http://%s/ledger/%s", c.RemoteAddr(), key)
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}

	hash := fmt.Sprintf("%x", sha256.Sum256(body))
	request.Header.Set("X-Amz-Content-Sha256", hash)
	if err := v4.NewSigner().SignHTTP(ctx, c.credentials, request, hash, "s3", "garage", time.Now()); err != nil {
		return nil, err
	}
	if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return nil, err
	}
	if err := request.Write(c); err != nil {
		return nil, err
	}

	response, err := http.ReadResponse(c.reader, request)
	if err != nil {
		return nil, errors.Join(errCut, err)
	}
	defer response.Body.Close()

	reply, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %.200s", response.Status, reply)
	}
	return reply, err
}

// An overwriter is a client that replaces one object again and again.
type overwriter struct {
	conn s3Conn
	key  string
	// acknowledged is the last version that Garage has confirmed, and failure is what ended the next one.
	acknowledged int
	failure      error
}

// content returns two unique blocks. The loss of a single block would show only when Garage deletes its file.
func (o *overwriter) content(version int) []byte {
	body := make([]byte, 2*stopBlockSize)
	copy(body, fmt.Sprint(o.key, " first ", version))
	copy(body[stopBlockSize:], fmt.Sprint(o.key, " second ", version))
	return body
}

func (o *overwriter) writeNext(ctx context.Context) error {
	_, err := o.conn.send(ctx, http.MethodPut, o.key, o.content(o.acknowledged+1))
	if err == nil {
		o.acknowledged++
	}
	return err
}

// isIntact reports whether the body is the last acknowledged version, or the one that was interrupted.
func (o *overwriter) isIntact(body []byte) bool {
	return bytes.Equal(body, o.content(o.acknowledged)) || bytes.Equal(body, o.content(o.acknowledged+1))
}

// overwriteUntilCut runs the clients until each has failed, and keeps all CPUs busy meanwhile.
func overwriteUntilCut(ctx context.Context, clients []*overwriter) {
	const longestStop = 45 * time.Second
	ctx, cancel := context.WithTimeout(ctx, longestStop)
	defer cancel()

	for range runtime.NumCPU() {
		go func() {
			for ctx.Err() == nil {
				sha256.Sum256(make([]byte, stopBlockSize))
			}
		}()
	}

	var running sync.WaitGroup
	for _, client := range clients {
		running.Go(func() {
			defer client.conn.Close()
			for client.failure == nil && ctx.Err() == nil {
				client.failure = client.writeNext(ctx)
			}
		})
	}
	running.Wait()
}
