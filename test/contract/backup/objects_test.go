//go:build integration

package backup

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/encoding/httpbinding"

	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/s3api"
	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/realgarage"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// A rawObject is an object as it is on the wire: its content, or the hash of that, and all headers that Garage stores.
type rawObject struct {
	Content string
	Header  http.Header
}

var standardHeaders = []string{
	"Cache-Control", "Content-Disposition", "Content-Encoding", "Content-Language", "Content-Type", "Expires",
}

// rawClient does not unpack a reply.
var rawClient = &http.Client{Transport: &http.Transport{DisableCompression: true}}

// presigned sends a request as a browser does with a presigned URL, which signs none of the standard headers.
func (b *bucket) presigned(
	ctx context.Context, method, key string, header http.Header, content []byte,
) (http.Header, []byte) {
	query := url.Values{"X-Amz-Expires": {"600"}}
	plain := http.Header{}
	for name, values := range header {
		if slices.Contains(standardHeaders, name) {
			plain[name] = values
		} else {
			// Garage and the SDK sort names differently if one begins with another, so each gets its own capitals.
			at := []int{0, 1, 3, 4, 5, 7, 8, 9, 10}[(len(query)-1)%9] // after each letter of x-amz-meta
			query[strings.ToUpper(name[:at])+strings.ToLower(name[at:])] = values
		}
	}
	address := *b.client.Options().BaseEndpoint + httpbinding.EscapePath("/"+b.name+"/"+key, false) + "?" + query.Encode()

	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	login := aws.Credentials{AccessKeyID: b.AccessKeyID, SecretAccessKey: b.SecretAccessKey}
	request := must.Get(http.NewRequestWithContext(ctx, method, address, http.NoBody))
	const unsigned = "UNSIGNED-PAYLOAD"
	address, _, err := signer.PresignHTTP(ctx, login, request, unsigned, "s3", b.Region, time.Now())
	must.Do(err)

	request = must.Get(http.NewRequestWithContext(ctx, method, address, bytes.NewReader(content)))
	request.Header = plain
	reply, err := rawClient.Do(request)
	must.Do(err)
	defer reply.Body.Close()
	body := must.Get(io.ReadAll(reply.Body))
	if reply.StatusCode != http.StatusOK {
		panic(fmt.Sprintf("%s %q with %q: %s: %s", method, key, header, reply.Status, body))
	}
	return reply.Header, body
}

func (b *bucket) rawContents(ctx context.Context) map[string]rawObject {
	all := map[string]rawObject{}
	for _, key := range b.keys() {
		header, content := b.presigned(ctx, http.MethodGet, key, nil, nil)
		for _, name := range []string{"Accept-Ranges", "Date", "Etag", "Last-Modified", "X-Amz-Meta-Holdfast-Source-Etag"} {
			header.Del(name)
		}
		all[key] = rawObject{Content: abridge(content), Header: header}
	}
	return all
}

var (
	// valuePieces are what signatures, header parsers and XML treat specially.
	valuePieces = []string{
		"a", "Z9", " ", "  ", "\t", "\u00a0", "\u202f", "\u2028", "\u3000", "\u0085", "é", "e\u0301", "日本", "😀", ",", ";",
		`"`, "'", "=", "+", "%", "%2F", "%zz", "&", "<", "?", "#", `\`, "*", "~", "=?UTF-8?B?w6k=?=", "gzip", "\uffff",
	}
	// keyPieces add what paths, file systems and rclone treat specially.
	keyPieces = append([]string{
		"/", "/", "/", "//", ".", "..", "/./", "/../", "\n", "\r", "\x00", "\x01", "\x7f", "／", "‛", "␀", ":",
		strings.Repeat("long", 30),
	}, valuePieces...)
	metadataNames = []string{"a", "a-b", "a+b", "a|9", "mtime", "under_score", "dot.ted", "x-amz-meta-twice"}
)

func join(random *rand.Rand, pieces []string, least, most int) string {
	var text strings.Builder
	for range least + random.IntN(most-least+1) {
		text.WriteString(pieces[random.IntN(len(pieces))])
	}
	return text.String()
}

func randomHeader(random *rand.Rand, standardPieces []string) http.Header {
	header := http.Header{}
	for _, name := range standardHeaders {
		if random.IntN(3) == 0 {
			header.Set(name, join(random, standardPieces, 0, 5))
		}
	}
	for _, name := range metadataNames {
		if random.IntN(5) == 0 {
			header.Set("X-Amz-Meta-"+name, join(random, valuePieces, 0, 5))
		}
	}
	if random.IntN(8) == 0 {
		header.Set("X-Amz-Website-Redirect-Location", "/"+join(random, valuePieces, 0, 5))
	}
	return header
}

// putRandom writes objects with random keys and headers, and some that users have met.
func (b *bucket) putRandom(ctx context.Context, random *rand.Rand, takesUnicode bool) {
	spaced := http.Header{
		"Content-Disposition": {"attachment;  filename=\t\"Screenshot 9.41\u202fAM.png\""},
		"X-Amz-Meta-Name":     {"Screenshot  9.41\u202fAM\u00a0"},
		"X-Amz-Meta-Name-En":  {"a\tb"},
	}
	standardPieces := valuePieces
	if !takesUnicode {
		spaced.Set("Content-Disposition", "attachment;  filename=\tScreenshot.png")
		standardPieces = lists.Filter(valuePieces, func(piece string) bool { return piece[len(piece)-1] < utf8.RuneSelf })
	}
	b.presigned(ctx, http.MethodPut, "2027/report.pdf", spaced, []byte("report"))
	b.presigned(ctx, http.MethodPut, "in parts", spaced, bytes.Repeat([]byte("p"), 8<<20+1))

	sizes := []int{0, 1, 100, 3072, 5000} // Garage stores up to 3 KiB in its metadata
	for i := range tier.Scale(60, 600) {
		content := bytes.Repeat([]byte{byte(i)}, sizes[random.IntN(len(sizes))])
		b.presigned(ctx, http.MethodPut, join(random, keyPieces, 1, 6), randomHeader(random, standardPieces), content)
	}
}

// takesUnicode reports whether the server stores more than ASCII in a standard header. Garage 2.2 does not.
func (g *garage) takesUnicode() bool {
	probe := g.bucket("probe")
	_, err := probe.client.PutObject(context.Background(), &s3.PutObjectInput{
		Bucket: &probe.name, Key: new("a"), ContentDisposition: new("é"),
	})
	return err == nil
}

// garagePrograms returns each version of Garage that the tests have.
func garagePrograms() []realgarage.Program {
	programs := must.Get(realgarage.Programs())
	newest := must.Get(realgarage.Default())
	if !slices.ContainsFunc(programs, func(p realgarage.Program) bool { return p.Version == newest.Version }) {
		programs = append(programs, newest)
	}
	return programs
}

// HOLDFAST_SEED selects other objects.
func TestAnyObjectSurvivesBackupRestoreCopyAndDeletion(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	for _, program := range garagePrograms() {
		t.Run(program.Version, func(t *testing.T) {
			t.Parallel()
			g := behindProxy(t, realgarage.StartSingle(t, program, nil))
			g.proxy = g.S3 // the proxy would add a content type to its replies
			source := g.bucket("source")
			source.putRandom(t.Context(), rand.New(rand.NewPCG(tier.Seed(), 0)), g.takesUnicode())
			want := source.rawContents(t.Context())

			for name, destination := range map[string]task.Destination{
				"plain":     g.bucket("backups").asDestination(""),
				"encrypted": g.bucket("secrets").asDestination("secret"),
				"volume":    directory(t, ""),
			} {
				t.Run("restore/"+name, func(t *testing.T) {
					s := schedule{Destination: destination, garage: source.asSource()}
					s.expectVerifiedBackup(t, 1)
					s.expectVerifiedBackup(t, 2)
					expectSuccess(t, s.pruneAfter(2, 1))
					restored := g.bucket(name)
					expectSuccess(t, s.restoreBucket(2, restored))
					expectEqual(t, "objects", restored.rawContents(t.Context()), want)
				})
			}

			t.Run("copy", func(t *testing.T) {
				copied := g.bucket("copied")
				expectSuccess(t, copyTask(source, copied))
				expectEqual(t, "objects", copied.rawContents(t.Context()), want)
			})

			t.Run("deletion", func(t *testing.T) {
				source.deleteContents(t)
				expectEqual(t, "keys", source.keys(), nil)
			})
		})
	}
}

// A newer Garage, or another service, can have a header that an older Garage refuses.
func TestObjectIsWrittenWithoutARefusedHeader(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := behindProxy(t, realgarage.StartSingle(t, garagePrograms()[0], nil))
	isRefused := !g.takesUnicode()
	source := g.bucket("source")
	source.put("a", "content")
	s := schedule{Destination: directory(t, ""), garage: source.asSource()}
	restored := g.bucket("restored")
	copied := g.bucket("copied")
	accented := g.editing(func(_ *http.Request, header http.Header, body []byte) []byte {
		header.Set("Content-Disposition", "attachment; filename=é")
		return body
	})

	g.during(accented, func() {
		s.expectVerifiedBackup(t, 1)
		for _, work := range []task.Task{s.restoreBucket(1, restored), copyTask(source, copied)} {
			if isRefused {
				expectFailure(t, work, task.Differs, "refuses the characters in content-disposition")
			} else {
				expectSuccess(t, work)
			}
		}
	})

	expectEqual(t, "restored objects", restored.contents(), source.contents())
	expectEqual(t, "copied objects", copied.contents(), source.contents())
}

// deleteContents empties the bucket with the operator's client.
func (b *bucket) deleteContents(t *testing.T) {
	t.Helper()
	objects := s3api.Bucket{
		Transport: rawClient.Transport, Endpoint: b.Endpoint, Region: b.Region, ID: b.name,
		KeyID: b.AccessKeyID, Secret: b.SecretAccessKey,
	}
	keys, err := objects.List(t.Context(), "")
	for err == nil && len(keys) > 0 {
		err = objects.Delete(t.Context(), keys)
		if err == nil {
			keys, err = objects.List(t.Context(), keys[len(keys)-1])
		}
	}
	if err != nil {
		t.Fatalf("deleting the objects: %v", err)
	}
}
