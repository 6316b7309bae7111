package s3client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

const (
	// markPart is the highest number that S3 allows for a part. The content has the maxParts before it.
	markPart = 10_000
	maxParts = markPart - 1
	// mark is the content of markPart, and markETag is its MD5 hash.
	mark     = "holdfast"
	markETag = "dce38a1a984bc9108fccfe5a32fda9f7"
	// abortTimeout bounds the cleanup of a failed upload, which also runs when the Job is stopping.
	abortTimeout = 10 * time.Second
)

// An Upload writes one object. Whatever the length of the content, it buffers at most Buffers parts.
type Upload struct {
	Client      *s3.Client
	Bucket, Key string
	// Size is the expected size, or an estimate of it. The parts grow if that is too large for maxParts of them.
	Size int64
	// PartSize is the size above which the object is written in parts. Buffers is how many are sent at a time.
	PartSize int64
	Buffers  int
	// MD5 protects the content with Content-MD5 instead of the signature.
	MD5 bool
	// Header returns the object's headers. content is the whole object, or nil if that is written in parts.
	Header func(content []byte) http.Header
	// Check, if set, runs after the content was read, just before the object becomes visible.
	Check func() error
	// IsMarked gives an upload in parts a further part, by which IsMarked recognizes it. The object lacks that part.
	IsMarked bool

	// Omitted names the headers that From has left out, because the server would refuse the whole object for them.
	Omitted []string
}

// From writes the content of a reader. A failure leaves no object and no parts.
func (u *Upload) From(ctx context.Context, from io.Reader) error {
	u.PartSize = max(u.PartSize, u.Size/maxParts+1)
	body := bufio.NewReader(from)
	first := u.newBuffer()
	hasMore, err := u.fill(first, body)
	if err != nil {
		return err
	}
	if hasMore {
		return u.inParts(ctx, first, body)
	}

	if err := u.check(); err != nil {
		return err
	}
	return u.withHeaders(first.Bytes(), func(headers func(*s3.Options)) error {
		input := &s3.PutObjectInput{Bucket: &u.Bucket, Key: &u.Key, Body: bytes.NewReader(first.Bytes())}
		_, err := u.Client.PutObject(ctx, input, u.withChecksum, headers)
		return err
	})
}

// withHeaders sends the request that has the object's headers. Garage refuses any value that is not UTF-8. Version 2.2
// also refuses all but ASCII in the standard headers.
func (u *Upload) withHeaders(content []byte, send func(headers func(*s3.Options)) error) error {
	header := u.Header(content)
	u.omit(header, func(_, value string) bool { return !utf8.ValidString(value) })
	err := send(WithHeaders(header))
	if failure.Code(err) != "InvalidHeaderValue" {
		return err
	}

	u.omit(header, func(name, value string) bool {
		return !strings.HasPrefix(name, "X-Amz-") && utf8.RuneCountInString(value) != len(value)
	})
	return send(WithHeaders(header))
}

func (u *Upload) omit(header http.Header, isRefused func(name, value string) bool) {
	for _, name := range slices.Sorted(maps.Keys(header)) {
		if isRefused(name, header.Get(name)) {
			header.Del(name)
			u.Omitted = append(u.Omitted, strings.ToLower(name))
		}
	}
}

func (u *Upload) newBuffer() *bytes.Buffer {
	return bytes.NewBuffer(make([]byte, 0, min(max(u.Size, 0), u.PartSize)+bytes.MinRead))
}

// fill reads one part, and reports whether another follows.
func (u *Upload) fill(part *bytes.Buffer, body *bufio.Reader) (hasMore bool, err error) {
	part.Reset()
	size, err := part.ReadFrom(io.LimitReader(body, u.PartSize))
	if err != nil || size < u.PartSize {
		return false, err
	}
	_, err = body.Peek(1)
	if err == io.EOF { //nolint:errorlint // an error that wraps io.EOF is a lost connection, and not the end
		return false, nil
	}
	return err == nil, err
}

func (u *Upload) check() error {
	if u.Check == nil {
		return nil
	}
	return u.Check()
}

func (u *Upload) withChecksum(options *s3.Options) {
	if u.MD5 {
		WithMD5(options)
		withUnsignedBody(options)
	}
}

func (u *Upload) inParts(ctx context.Context, first *bytes.Buffer, rest *bufio.Reader) (err error) {
	var upload *s3.CreateMultipartUploadOutput
	err = u.withHeaders(nil, func(headers func(*s3.Options)) (err error) {
		input := &s3.CreateMultipartUploadInput{Bucket: &u.Bucket, Key: &u.Key}
		upload, err = u.Client.CreateMultipartUpload(ctx, input, headers)
		return err
	})
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
			defer cancel()
			_, _ = u.Client.AbortMultipartUpload(ctx, // the first error is the one to report
				&s3.AbortMultipartUploadInput{Bucket: &u.Bucket, Key: &u.Key, UploadId: upload.UploadId})
		}
	}()

	if err := u.mark(ctx, upload.UploadId); err != nil {
		return err
	}
	parts, err := u.sendParts(ctx, upload.UploadId, first, rest)
	if err != nil {
		return err
	}
	if err := u.check(); err != nil {
		return err
	}
	_, err = u.Client.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{
		Bucket: &u.Bucket, Key: &u.Key, UploadId: upload.UploadId,
		MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
	})
	return err
}

func (u *Upload) mark(ctx context.Context, id *string) error {
	if !u.IsMarked {
		return nil
	}
	_, err := u.Client.UploadPart(ctx, &s3.UploadPartInput{
		Bucket: &u.Bucket, Key: &u.Key, UploadId: id, PartNumber: new(int32(markPart)), Body: strings.NewReader(mark),
	})
	return err
}

// IsMarked reports whether an unfinished upload in parts is an Upload with IsMarked, of this process or an earlier one.
func IsMarked(ctx context.Context, client *s3.Client, bucket, key, id string) (bool, error) {
	out, err := client.ListParts(ctx, &s3.ListPartsInput{
		Bucket: &bucket, Key: &key, UploadId: &id, PartNumberMarker: new(strconv.Itoa(maxParts)),
	})
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(out.Parts, func(part types.Part) bool {
		return strings.Trim(aws.ToString(part.ETag), `"`) == markETag
	}), nil
}

// sendParts sends the first part and the rest. All parts but the last have the same size, which Cloudflare R2 needs.
func (u *Upload) sendParts(
	ctx context.Context, id *string, first *bytes.Buffer, rest *bufio.Reader,
) ([]types.CompletedPart, error) {
	free := make(chan *bytes.Buffer, u.Buffers)
	for range u.Buffers - 1 {
		free <- u.newBuffer()
	}

	group, ctx := errgroup.WithContext(ctx)
	var parts []*types.CompletedPart
	send := func(content *bytes.Buffer) {
		part := &types.CompletedPart{PartNumber: new(int32(len(parts) + 1))}
		parts = append(parts, part)
		group.Go(func() error {
			sent, err := u.Client.UploadPart(ctx, &s3.UploadPartInput{
				Bucket: &u.Bucket, Key: &u.Key, UploadId: id, PartNumber: part.PartNumber, Body: bytes.NewReader(content.Bytes()),
			}, u.withChecksum)
			if err != nil {
				return err
			}
			part.ETag = sent.ETag
			free <- content
			return nil
		})
	}

	send(first)
	var readErr error
	for hasMore := true; hasMore; {
		select {
		case <-ctx.Done():
			return nil, cmp.Or(group.Wait(), ctx.Err())
		case content := <-free:
			hasMore, readErr = u.fill(content, rest)
			if readErr == nil {
				send(content)
			}
		}
	}
	sendErr := group.Wait()
	return lists.Map(parts, func(part *types.CompletedPart) types.CompletedPart { return *part }), cmp.Or(readErr, sendErr)
}
