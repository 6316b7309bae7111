package s3client

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

const (
	unsignedPayload = "UNSIGNED-PAYLOAD"
	// presignedSeconds is as long as services accept a signature in a header.
	presignedSeconds = "900"
)

// A signer signs only what every service and every version of Garage reads in the same way:
//
//   - Google Cloud Storage rewrites Accept-Encoding, and refuses the SDK's query parameter x-id.
//   - Servers differ in which white space of a header they collapse. A header with any but single spaces is therefore
//     not signed. If it begins with x-amz-, it has to be, and moves to the query of a presigned URL.
//
// All other headers are signed. Ceph RGW refuses an unsigned Content-Type.
type signer struct{ v4 *v4.Signer }

func newSigner() signer {
	return signer{v4.NewSigner(func(options *v4.SignerOptions) {
		options.DisableURIPathEscaping = true
		options.DisableHeaderHoisting = true
	})}
}

// SignHTTP implements s3.HTTPSignerV4.
func (s signer) SignHTTP(
	ctx context.Context, key aws.Credentials, request *http.Request, payloadHash, service, region string, now time.Time,
	options ...func(*v4.SignerOptions),
) error {
	query := request.URL.Query()
	query.Del("x-id")
	unsigned := http.Header{}
	moved := 0
	for name, values := range request.Header {
		lower := strings.ToLower(name)
		isAmbiguous := slices.ContainsFunc(values, hasUnusualSpace)
		switch {
		case isAmbiguous && strings.HasPrefix(lower, "x-amz-"):
			query.Set(spell(lower, moved), strings.Join(values, ","))
			moved++
			delete(request.Header, name)
		case isAmbiguous || lower == "accept-encoding":
			unsigned[name] = values
			delete(request.Header, name)
		}
	}
	defer maps.Copy(request.Header, unsigned)

	if moved == 0 {
		request.URL.RawQuery = query.Encode()
		return s.v4.SignHTTP(ctx, key, request, payloadHash, service, region, now, options...)
	}

	query.Set("X-Amz-Expires", presignedSeconds)
	request.URL.RawQuery = query.Encode()
	request.Header.Del("X-Amz-Content-Sha256")
	address, _, err := s.v4.PresignHTTP(ctx, key, request, unsignedPayload, service, region, now, options...)
	if err != nil {
		return err
	}
	request.URL, err = url.Parse(address)
	return err
}

func hasUnusualSpace(value string) bool { return value != strings.Join(strings.Fields(value), " ") }

// spell returns a lower-case name with the capitals that the bits of a number select.
//
// Garage sorts a query by "name=value" and the SDK by name, so they disagree about "title" and "title-en". With other
// capitals in each x-amz-meta- prefix, both orders are the same. Garage ignores the case when it stores the name.
func spell(name string, number int) string {
	return strings.Map(func(letter rune) rune {
		if !unicode.IsLetter(letter) {
			return letter
		}
		if number%2 == 1 {
			letter = unicode.ToUpper(letter)
		}
		number /= 2
		return letter
	}, name)
}
