// Package s3client configures the one S3 client of the backup agent, for destinations, sources and targets.
//
// It has no table of providers. Each setting is one that all of the services in docs/reference/s3-services.md accept.
package s3client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	"github.com/rclone/rclone/fs"
	"github.com/rclone/rclone/fs/fshttp"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// Connections is the number of concurrent requests for which a client keeps connections open.
const Connections = 128

const (
	// defaultRegion is accepted by the services that have no regions.
	defaultRegion = "us-east-1"
	maxErrorBytes = 64 << 10
	// maxAttempts is how often WithRetries sends a request.
	maxAttempts = 4
	// connectTimeout lets a request that an outage has swallowed be repeated soon after that has ended.
	connectTimeout = 15 * time.Second
)

// New returns a client that sends each request once. It makes no request.
func New(ctx context.Context, config task.S3, options ...func(*s3.Options)) *s3.Client {
	config.Region = cmp.Or(config.Region, defaultRegion)
	return s3.New(s3.Options{
		BaseEndpoint: &config.Endpoint, Region: config.Region, UsePathStyle: !config.VirtualHosted,
		Retryer:      aws.NopRetryer{},
		HTTPClient:   redactor{newHTTPClient(ctx, config)},
		HTTPSignerV4: newSigner(),
		// Many services refuse the checksums that the SDK adds by default.
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
	}, append(options, withCredentials(ctx, config))...)
}

// Connect is like New. If config has no region, it lists one key with the prefix, and uses the region that the service
// names in its refusal. It fails only after an outage, and leaves any other failure to the caller's first request.
func Connect(
	ctx context.Context, config task.S3, bucket, prefix string, options ...func(*s3.Options),
) (*s3.Client, error) {
	client := New(ctx, config, options...)
	if config.Region != "" {
		return client, nil
	}

	settings := client.Options()
	finder := &regionFinder{next: settings.HTTPClient}
	probe := &s3.ListObjectsInput{Bucket: &bucket, Prefix: &prefix, MaxKeys: new(int32(1))}
	err := failure.Retry(ctx, func() error {
		_, err := client.ListObjects(ctx, probe, func(o *s3.Options) { o.HTTPClient = finder })
		if !failure.IsOutage(err) {
			return nil
		}
		return err
	})
	settings.Region = cmp.Or(finder.region, settings.Region)
	return s3.New(settings), err
}

// A regionFinder reads the region from a refusal, because the SDK's errors do not have it.
type regionFinder struct {
	next   s3.HTTPClient
	region string
}

// Do implements s3.HTTPClient.
func (f *regionFinder) Do(request *http.Request) (*http.Response, error) {
	response, err := f.next.Do(request)
	if err != nil || response.StatusCode == http.StatusOK {
		return response, err
	}
	body := response.Body
	defer body.Close()

	content, err := io.ReadAll(io.LimitReader(body, maxErrorBytes))
	if err != nil {
		return nil, err
	}
	var refusal struct{ Region string }
	_ = xml.Unmarshal(content, &refusal) // a proxy's error page names no region
	f.region = cmp.Or(response.Header.Get("X-Amz-Bucket-Region"), refusal.Region)
	response.Body = io.NopCloser(bytes.NewReader(content))
	return response, nil
}

// A redactor removes the query from the URL in an error. Errors reach logs and statuses, and a presigned URL would let
// their readers write the object.
type redactor struct{ next s3.HTTPClient }

// Do implements s3.HTTPClient.
func (r redactor) Do(request *http.Request) (*http.Response, error) {
	response, err := r.next.Do(request)
	if failed, hasURL := errors.AsType[*url.Error](err); hasURL {
		failed.URL, _, _ = strings.Cut(failed.URL, "?")
	}
	return response, err
}

// newHTTPClient uses rclone's transport, which times out when a connection stalls, however long the transfer takes.
func newHTTPClient(ctx context.Context, config task.S3) *http.Client {
	ctx, settings := fs.AddConfig(ctx)
	settings.HTTPProxy = config.Proxy
	settings.ConnectTimeout = fs.Duration(connectTimeout)
	return fshttp.NewClientCustom(ctx, func(transport *http.Transport) {
		transport.DisableCompression = true
		transport.MaxIdleConns = Connections
		transport.MaxIdleConnsPerHost = Connections
		if len(config.CA) > 0 {
			transport.TLSClientConfig.RootCAs = x509.NewCertPool()
			transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(config.CA)
		}
	})
}

// WithRetries repeats a request at once after a transient failure, so that a single error does not cost a large upload
// its earlier parts. The caller needs failure.Retry to outlast an outage.
func WithRetries(options *s3.Options) {
	options.Retryer = retry.NewStandard(func(o *retry.StandardOptions) {
		o.MaxAttempts = maxAttempts
		o.MaxBackoff = time.Second
		o.RateLimiter = ratelimit.None
	})
}

// WithMD5 protects a request's body with Content-MD5 instead of a newer checksum. Object Lock needs a checksum, and
// this is the only one that every service accepts.
func WithMD5(options *s3.Options) {
	options.APIOptions = append(options.APIOptions, smithyhttp.AddContentChecksumMiddleware,
		func(stack *middleware.Stack) error {
			_, _ = stack.Finalize.Remove("AWSChecksum:ComputeInputPayloadChecksum") // not every operation has it
			return nil
		})
}

// withUnsignedBody saves hashing a body that WithMD5 protects.
func withUnsignedBody(options *s3.Options) {
	options.APIOptions = append(options.APIOptions, v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware)
}

// WithHeaders sets headers of a request as they are, and removes the SDK's default content type. The SDK's fields would
// parse or trim some of the values.
func WithHeaders(header http.Header) func(*s3.Options) {
	set := middleware.FinalizeMiddlewareFunc("Headers", func(
		ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler,
	) (middleware.FinalizeOutput, middleware.Metadata, error) {
		request := in.Request.(*smithyhttp.Request)
		request.Header.Del("Content-Type")
		maps.Copy(request.Header, header)
		return next.HandleFinalize(ctx, in)
	})
	return func(options *s3.Options) {
		options.APIOptions = append(options.APIOptions, func(stack *middleware.Stack) error {
			return stack.Finalize.Insert(set, "Signing", middleware.Before)
		})
	}
}
