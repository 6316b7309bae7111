//go:build linux && e2e

package backup_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/onsi/gomega"
	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/cluster"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
)

const (
	// largeFileBytes tells the archive of largeStream from all other files, whose names are encrypted.
	largeFileBytes = 100 << 20
	// linkBytesPerSecond makes a transfer of largeStream take more than a minute.
	linkBytesPerSecond = 3 << 20
	// youngServer is the age up to which a transfer begins before a server's search for orphans, at 30 seconds.
	youngServer = 15 * time.Second
)

// A slowLink is the connection to the offsite storage during a recovery. The first download of the large archive
// precedes the restore, and the others are its transfers to a server.
type slowLink struct {
	http.Transport
	*drill
	user        []byte
	killsServer bool

	downloads atomic.Int32
	// longest is the duration of the longest transfer.
	longest atomic.Int64
	kill    sync.Once
	// faultErr is the result of disturbing the servers, and wasKilled is true once a process was killed.
	mutex     sync.Mutex
	faultErr  error
	wasKilled bool
}

// RoundTrip implements http.RoundTripper.
func (l *slowLink) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := l.Transport.RoundTrip(request)
	if err != nil || request.Method != http.MethodGet || response.ContentLength < largeFileBytes {
		return response, err
	}

	const firstTransfer = 2
	download := l.downloads.Add(1)
	if download == firstTransfer {
		l.disturb(l.renewOldServers)
	}
	if download >= firstTransfer {
		response.Body = &transfer{ReadCloser: response.Body, link: l, started: time.Now()}
	}
	return response, nil
}

func (l *slowLink) disturb(fault func(context.Context) error) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.faultErr = errors.Join(l.faultErr, fault(l.Context()))
}

// renewOldServers starts the servers again if the machine has not reached the transfer while they are young.
func (l *slowLink) renewOldServers(ctx context.Context) error {
	processes, err := l.env.Processes(ctx, "messaging", "demo")
	if err != nil {
		return err
	}
	var age time.Duration
	for _, process := range processes {
		age = max(age, time.Since(process.Start))
	}
	l.Logf("The transfer begins %s after the start of the servers", age.Round(time.Second))
	if age <= youngServer {
		return nil
	}

	pods, err := l.env.Pods(ctx, "messaging", "demo")
	for _, pod := range pods {
		cluster.SignalContainer(&pod, "nats", unix.SIGKILL)
	}
	if err != nil {
		return err
	}
	return framework.Until(ctx, 100*time.Second, "the servers to start again", func(ctx context.Context) (bool, string) {
		_, err := l.describe(ctx)
		return err == nil || errors.Is(err, jetstream.ErrStreamNotFound), fmt.Sprint(err)
	})
}

func (l *slowLink) describe(ctx context.Context) (*jetstream.StreamInfo, error) {
	js, err := l.connect(l.user)
	if err != nil {
		return nil, err
	}
	defer js.Conn().Close()
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	stream, err := js.Stream(ctx, largeStream)
	if err != nil {
		return nil, err
	}
	return stream.CachedInfo(), nil
}

// killReceiver kills the server that receives the large stream.
func (l *slowLink) killReceiver(ctx context.Context) error {
	info, err := l.describe(ctx)
	if err != nil {
		return err
	}
	pods, err := l.env.Pods(ctx, "messaging", "demo")
	for name, pod := range pods {
		if strings.HasPrefix(name, info.Cluster.Leader) {
			l.Logf("Killing %s, which has received %d messages", name, info.State.Msgs)
			l.wasKilled = cluster.SignalContainer(&pod, "nats", unix.SIGKILL) > 0
		}
	}
	return err
}

// expectHardRestore checks that the restore has met what the test is about.
func (l *slowLink) expectHardRestore() {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.Expect(l.faultErr).NotTo(gomega.HaveOccurred())
	l.Expect(l.wasKilled).To(gomega.Equal(l.killsServer))
	l.Expect(time.Duration(l.longest.Load())).To(gomega.BeNumerically(">", time.Minute))

	var logs strings.Builder
	for name := range value(l.env.Pods(l.Context(), "messaging", "demo"))(l.drill) {
		for _, previous := range []string{"--previous=false", "--previous=true"} {
			out, _ := l.env.Kubectl(l.Context(), "logs", "-n", "messaging", name, "-c", "nats", previous) // there may be none
			logs.WriteString(out)
		}
	}
	const search = `Detected orphaned durable consumer '\S+ > ` + largeStream + ` > `
	l.Expect(logs.String()).To(gomega.MatchRegexp(search), "no transfer has spanned a server's search for orphans")
}

// A transfer is a download at linkBytesPerSecond.
type transfer struct {
	io.ReadCloser
	link    *slowLink
	started time.Time
	bytes   int64
}

func (t *transfer) Read(p []byte) (int, error) {
	// A transfer that has come this far is past the search for orphans.
	if t.link.killsServer && t.bytes > largeMessages*messageBytes*3/4 {
		t.link.kill.Do(func() { t.link.disturb(t.link.killReceiver) })
	}
	<-time.After(time.Until(t.started.Add(time.Duration(t.bytes) * time.Second / linkBytesPerSecond)))

	n, err := t.ReadCloser.Read(p)
	t.bytes += int64(n)
	t.link.longest.Store(max(t.link.longest.Load(), int64(time.Since(t.started))))
	return n, err
}
