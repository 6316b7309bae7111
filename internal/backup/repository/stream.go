package repository

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// Counted returns a writer that adds its bytes to Transferred.
func (r *Repository) Counted(to io.Writer) io.Writer {
	return countedWriter{to: to, count: &r.transferred}
}

type countedWriter struct {
	to    io.Writer
	count *atomic.Int64
}

func (w countedWriter) Write(p []byte) (int, error) {
	n, err := w.to.Write(p)
	w.count.Add(int64(n))
	return n, err
}

// Stream passes a file to use without a local copy, and continues the download after a lost connection. The content is
// checked only when Stream returns. An error of the file takes precedence over that of use, which it may have caused.
func (r *Repository) Stream(ctx context.Context, name string, expected task.Digest, use func(io.Reader) error) error {
	stored, pipe := io.Pipe()
	defer stored.Close()
	stop := context.AfterFunc(ctx, func() { pipe.CloseWithError(ctx.Err()) })
	defer stop()
	go func() { pipe.CloseWithError(r.copyResuming(ctx, pipe, name)) }()

	var body io.Reader = stored
	var err error
	if r.cipher != nil {
		body, err = r.cipher.DecryptData(stored)
	}
	if err != nil {
		return readError(name, err)
	}

	checked := &checkedFile{digester: NewDigester(body), repository: r, name: name, expected: expected}
	useErr := use(checked)
	_, err = io.Copy(io.Discard, checked)
	return cmp.Or(err, useErr)
}

// copyResuming copies a stored file. It gives up when its retries in a row have not advanced.
func (r *Repository) copyResuming(ctx context.Context, to io.Writer, name string) error {
	var offset int64
	isDone := false
	advance := func() error {
		body, err := r.files.open(ctx, r.stored(name), offset)
		if isNotFound(err) {
			return failure.Final(err)
		}
		if err != nil {
			return err
		}
		defer body.Close()

		copied, err := io.Copy(to, body)
		offset += copied
		isDone = err == nil || errors.Is(err, io.ErrClosedPipe)
		if isDone || copied > 0 {
			return nil
		}
		return err
	}

	for !isDone {
		if err := failure.Retry(ctx, advance); err != nil {
			if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) { // these would pass for the end of the file
				return fmt.Errorf("the connection was closed after %d bytes", offset)
			}
			return err
		}
	}
	return nil
}
