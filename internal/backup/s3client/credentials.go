package s3client

import (
	"context"
	"crypto/x509"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"

	"github.com/holdfast-dev/holdfast/internal/backup/failure"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// expiryWindow is how long before their expiry the Pod's credentials are renewed. It covers a request that is on its
// way, and a Node whose clock is a little behind. STS issues credentials for at least 15 minutes.
const expiryWindow = 5 * time.Minute

// expiredCodes are the refusals of credentials that have expired. MinIO forgets them, and the reply to a HEAD request
// has only a status, from which the SDK derives BadRequest.
var expiredCodes = []string{"ExpiredToken", "TokenRefreshRequired", "InvalidToken", "InvalidAccessKeyId", "BadRequest"}

// withCredentials uses the keys in config, or those of the Pod. A failure to find these fails each request.
func withCredentials(ctx context.Context, config task.S3) func(*s3.Options) {
	return func(options *s3.Options) {
		if !config.PodIdentity {
			options.Credentials = credentials.NewStaticCredentialsProvider(config.AccessKeyID, config.SecretAccessKey, "")
			return
		}

		found, err := awsconfig.LoadDefaultConfig(ctx,
			awsconfig.WithDefaultRegion(config.Region), awsconfig.WithHTTPClient(newLoginClient(config)),
			awsconfig.WithCredentialsCacheOptions(func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = expiryWindow }))
		identity := podIdentity{provider: found.Credentials, err: err}
		options.Credentials = identity
		renewal := middleware.InitializeMiddlewareFunc("Renewal", identity.renewIfRefused)
		options.APIOptions = append(options.APIOptions, func(stack *middleware.Stack) error {
			return stack.Initialize.Add(renewal, middleware.After)
		})
	}
}

// A podIdentity provides the credentials that the platform gives the Pod.
type podIdentity struct {
	provider aws.CredentialsProvider
	// err is why there is no provider.
	err error
}

// Retrieve implements aws.CredentialsProvider. Its errors do not wrap their causes, because a missing token file or a
// status 404 of the issuer would pass for a missing object.
func (p podIdentity) Retrieve(ctx context.Context) (aws.Credentials, error) {
	if p.err != nil {
		return aws.Credentials{}, failure.Final(errors.New(p.err.Error()))
	}

	found, err := p.provider.Retrieve(ctx)
	switch {
	case err == nil:
		return found, nil
	case failure.IsOutage(err), failure.Code(err) == "IDPCommunicationError":
		return found, failure.Outage(errors.New(err.Error()))
	}
	return found, errors.New(err.Error())
}

// renewIfRefused makes the next attempt fetch new credentials if the service takes the current ones for expired.
func (p podIdentity) renewIfRefused(
	ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
) (middleware.InitializeOutput, middleware.Metadata, error) {
	out, metadata, err := next.HandleInitialize(ctx, in)
	cache, isCached := p.provider.(*aws.CredentialsCache)
	if isCached && slices.Contains(expiredCodes, failure.Code(err)) {
		cache.Invalidate()
		err = failure.Temporary(err)
	}
	return out, metadata, err
}

// newLoginClient returns the client that fetches the Pod's credentials. It also trusts the public roots, because STS
// can be public although the endpoint is private. Only STS gets the proxy: the other sources are on the Pod's Node.
func newLoginClient(config task.S3) *awshttp.BuildableClient {
	return awshttp.NewBuildableClient().WithTransportOptions(func(transport *http.Transport) {
		transport.Proxy = func(request *http.Request) (*url.URL, error) {
			if config.Proxy != "" && awsmiddleware.GetServiceID(request.Context()) == "STS" {
				return url.Parse(config.Proxy)
			}
			return http.ProxyFromEnvironment(request)
		}
		if len(config.CA) == 0 {
			return
		}

		roots, err := x509.SystemCertPool()
		if err != nil {
			roots = x509.NewCertPool()
		}
		roots.AppendCertsFromPEM(config.CA)
		transport.TLSClientConfig.RootCAs = roots
	})
}
