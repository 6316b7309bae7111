//go:build integration

package backup

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/holdfast-dev/holdfast/internal/backup/s3client"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
)

// The tests in this file imitate the documented behaviour of services that cannot run here, in front of Garage.

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>imitated</Message></Error>", code)
}

// editing returns a proxy that changes the replies for the bucket "source".
func (g *garage) editing(
	edit func(r *http.Request, header http.Header, body []byte) []byte,
) func(http.ResponseWriter, *http.Request, func()) {
	return func(w http.ResponseWriter, r *http.Request, forward func()) {
		if !strings.HasPrefix(r.URL.Path, "/source") {
			forward()
			return
		}
		reply := httptest.NewRecorder()
		g.forwardTo(reply, r)
		body := edit(r, reply.Header(), reply.Body.Bytes())
		maps.Copy(w.Header(), reply.Header())
		w.WriteHeader(reply.Code)
		must.Do(http.NewResponseController(w).Flush()) // so that the server adds no length
		_, _ = w.Write(body)
	}
}

func TestServicesThatAreStrictAboutRequests(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	for name, accepts := range map[string]func(*http.Request) bool{
		"Google Cloud Storage": func(r *http.Request) bool {
			r.Header.Set("Accept-Encoding", r.Header.Get("Accept-Encoding")+",gzip(gfe)")
			return !r.URL.Query().Has("x-id")
		},
		"Ceph RGW": func(r *http.Request) bool {
			return r.Header.Get("Content-Type") == "" || strings.Contains(r.Header.Get("Authorization"), "content-type")
		},
		"Backblaze B2 and Cloudflare R2": func(r *http.Request) bool {
			return r.Header.Get("X-Amz-Checksum-Crc32")+r.Header.Get("X-Amz-Trailer")+r.Header.Get("X-Amz-Acl") == ""
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := startGarage(t)
			source := g.bucket("source")
			source.put("a b/é+", "content")
			source.put("parts", strings.Repeat("p", 5<<20+1))
			s := schedule{Destination: g.bucket("backups").asDestination(""), garage: source.asSource()}
			restored := g.bucket("restored")
			copied := g.bucket("copied")

			g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
				if accepts(r) {
					forward()
				} else {
					refuse(w, http.StatusBadRequest, "InvalidArgument")
				}
			}, func() {
				s.expectVerifiedBackup(t, 1)
				s.expectVerifiedBackup(t, 2)
				expectEqual(t, "pruned runs", expectSuccess(t, s.pruneAfter(2, 1)).Removed, []string{runName(1)})
				expectSuccess(t, s.restoreBucket(2, restored))
				expectSuccess(t, copyTask(source, copied))
			})

			expectEqual(t, "restored objects", restored.contents(), source.contents())
			expectEqual(t, "copied objects", copied.contents(), source.contents())
		})
	}
}

func TestFileWithoutRetentionIsPruned(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	for code, status := range map[string]int{
		"NoSuchObjectLockConfiguration":        http.StatusBadRequest, // MinIO
		"ObjectLockConfigurationNotFoundError": http.StatusNotFound,   // Ceph RGW
	} {
		g := startGarage(t)
		source := g.bucket("source")
		source.put("a", "content")
		s := schedule{Destination: g.bucket("backups").asDestination(""), garage: source.asSource()}
		s.expectVerifiedBackup(t, 1)
		s.expectVerifiedBackup(t, 2)
		s.ObjectLock = true

		g.during(func(w http.ResponseWriter, r *http.Request, forward func()) {
			if r.URL.Query().Has("retention") {
				refuse(w, status, code)
			} else {
				forward()
			}
		}, func() { expectEqual(t, code, expectSuccess(t, s.pruneAfter(2, 1)).Removed, []string{runName(1)}) })
	}
}

func TestRegionIsFoundUnlessItIsSet(t *testing.T) {
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	source.put("a", "content")
	backups := g.bucket("backups")
	backups.Region = ""
	s := schedule{Destination: backups.asDestination(""), garage: source.asSource()}
	target := g.bucket("target")

	s.expectVerifiedBackup(t, 1)
	expectSuccess(t, copyTask(backups, target))
	expectEqual(t, "objects", target.keys(), backups.keys())

	s.S3.Region = "elsewhere"
	expectFailure(t, s.task(task.Inspect, 0), task.DestinationFailed, "elsewhere/s3")
}

func TestCopyKeepsTheStoredBytesOfACompressedObject(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	pack := func(content []byte) []byte {
		var packed bytes.Buffer
		writer := gzip.NewWriter(&packed)
		must.Get(writer.Write(content))
		must.Do(writer.Close())
		return packed.Bytes()
	}
	acceptsGzip := func(r *http.Request) bool { return strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") }

	for name, edit := range map[string]func(*http.Request, http.Header, []byte) []byte{
		"a service that unpacks": func(r *http.Request, header http.Header, body []byte) []byte {
			if header.Get("Content-Encoding") != "gzip" || acceptsGzip(r) {
				return body
			}
			header.Del("Content-Encoding")
			header.Del("Content-Length")
			if r.Method == http.MethodHead {
				return nil
			}
			return must.Get(io.ReadAll(must.Get(gzip.NewReader(bytes.NewReader(body)))))
		},
		"a proxy that packs, and gives no lengths": func(r *http.Request, header http.Header, body []byte) []byte {
			header.Del("Content-Length")
			if header.Get("Content-Encoding") != "" || !acceptsGzip(r) {
				return body
			}
			header.Set("Content-Encoding", "gzip")
			return pack(body)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := startGarage(t)
			source := g.bucket("source")
			target := g.bucket("target")
			source.put("plain", "content")
			source.put("empty", "")
			source.putWith(s3.PutObjectInput{
				Key: new("page"), Body: bytes.NewReader(pack(make([]byte, 100_000))), ContentEncoding: new("gzip"),
			})

			g.during(g.editing(edit), func() { expectSuccess(t, copyTask(source, target)) })

			expectEqual(t, "objects", target.contents(), source.contents())
		})
	}
}

var md5ETag = regexp.MustCompile(`[0-9a-f]{32}`)

func TestCopyDownloadsNothingAgainIfETagsAreNotMD5(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	t.Run("SSE-KMS", func(t *testing.T) { expectDownloadsWithOtherETags(t, "aws:kms", 1) })
	t.Run("no stated reason", func(t *testing.T) { expectDownloadsWithOtherETags(t, "", 2) })
}

func expectDownloadsWithOtherETags(t *testing.T, encryption string, want int64) {
	t.Helper()
	g := startGarage(t)
	source := g.bucket("source")
	target := g.bucket("target")
	source.put("a", "first")
	var downloads atomic.Int64
	encrypted := g.editing(func(r *http.Request, header http.Header, body []byte) []byte {
		if r.Method == http.MethodGet && r.URL.Path == "/source/a" {
			downloads.Add(1)
		}
		header.Set("X-Amz-Server-Side-Encryption", encryption)
		scramble := func(sum string) string { return sum[16:] + sum[:16] }
		header.Set("ETag", md5ETag.ReplaceAllStringFunc(header.Get("ETag"), scramble))
		return []byte(md5ETag.ReplaceAllStringFunc(string(body), scramble))
	})

	g.during(encrypted, func() {
		expectSuccess(t, copyTask(source, target))
		expectEqual(t, "downloads of the first copy", downloads.Load(), want)
		expectSuccess(t, copyTask(source, target))
		expectEqual(t, "downloads of both copies", downloads.Load(), want)

		source.put("a", "other")
		expectSuccess(t, acknowledged(t, copyTask(source, target), "overwrites 1 objects"))
	})

	expectEqual(t, "objects", target.contents(), source.contents())
}

func TestCopyRepeatsADownloadThatWasDamaged(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	target := g.bucket("target")
	source.put("small", "content")
	source.put("large", strings.Repeat("p", 8<<20+1))
	var damaged sync.Map
	flipOnce := g.editing(func(r *http.Request, _ http.Header, body []byte) []byte {
		if r.Method != http.MethodGet || !strings.HasPrefix(r.URL.Path, "/source/") {
			return body
		}
		if _, isRepeat := damaged.LoadOrStore(r.URL.Path, true); !isRepeat {
			body[0] ^= 1
		}
		return body
	})

	g.during(flipOnce, func() { expectSuccess(t, copyTask(source, target)) })

	expectEqual(t, "objects", target.contents(), source.contents())
}

func TestErrorsHaveNoPresignedURL(t *testing.T) {
	t.Parallel()
	hangsUp := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		panic(http.ErrAbortHandler)
	}))
	t.Cleanup(hangsUp.Close)
	upload := s3client.Upload{
		Client: s3client.New(t.Context(), task.S3{Endpoint: hangsUp.URL, AccessKeyID: "id", SecretAccessKey: "secret"}),
		Bucket: "bucket", Key: "key", PartSize: 5 << 20,
		Header: func([]byte) http.Header { return http.Header{"X-Amz-Meta-Title": {"two  spaces"}} },
	}

	err := upload.From(t.Context(), strings.NewReader("content"))

	if text := fmt.Sprint(err); !strings.Contains(text, "/bucket/key") || strings.Contains(text, "X-Amz-Signature") {
		t.Errorf("got %s, want an error with the address but no signature", text)
	}
}

func TestCopyNamesAHeaderThatGarageRefuses(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	g := startGarage(t)
	source := g.bucket("source")
	target := g.bucket("target")
	source.put("a", "content")
	latin1 := g.editing(func(_ *http.Request, header http.Header, body []byte) []byte {
		header.Set("X-Amz-Meta-Author", "Andr\xe9")
		return body
	})

	g.during(latin1, func() { expectFailure(t, copyTask(source, target), task.Differs, "x-amz-meta-author") })

	expectEqual(t, "content", string(target.get("a")), "content")
}

func TestCopyComparesAnUnchangedObjectOnce(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	const objects = 100
	g := startGarage(t)
	source := g.bucket("source")
	target := g.bucket("target")
	seed(g, source, objects, 10)
	requests := func() int {
		return g.count(http.MethodHead, "/source/", func() { expectSuccess(t, copyTask(source, target)) })
	}

	expectEqual(t, "requests to check the first copy", requests(), objects)

	source.put("new", "content")
	// An object that was written at a whole second is compared in each of the three passes.
	got := requests()
	expectEqual(t, strconv.Itoa(got)+" requests are about one for each object", got < objects+10, true)
}

func TestCopyNoticesNewHeadersBetweenItsPasses(t *testing.T) {
	tier.Exhaustive(t)
	t.Parallel()
	for _, side := range []string{"source", "target"} {
		g := startGarage(t)
		buckets := map[string]*bucket{"source": g.bucket("source"), "target": g.bucket("target")}
		buckets["source"].put("kept", "content")
		buckets["target"].put("kept", "content")
		buckets["source"].put("new", "content")
		retype := sync.OnceFunc(func() { buckets[side].putAsHTML("kept", "content") })

		g.during(func(_ http.ResponseWriter, r *http.Request, forward func()) {
			if r.Method == http.MethodPut {
				retype()
			}
			forward()
		}, func() {
			result := expectFailure(t, copyTask(buckets["source"], buckets["target"]), task.Differs, "")
			expectEqual(t, "objects that have changed at the "+side, result.Comparison.Changed, 1)
		})
	}
}
