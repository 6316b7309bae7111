package connect

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/resource"
	"github.com/holdfast-dev/holdfast/test/support/hostile"
)

// noSuchHost fails as the resolver does.
type noSuchHost struct{}

func (noSuchHost) Dial(_, address string) (net.Conn, error) {
	return nil, &net.OpError{Op: "dial", Err: &net.DNSError{Err: "no such host", Name: address}}
}

func TestErrorsDoNotQuoteURLs(t *testing.T) {
	const invalid, valid = natsv1beta1.ReasonInvalidSpec, natsv1beta1.ReasonConnectionFailed
	for servers, want := range map[string]string{
		"nats://CANARY:4222": valid, "CANARY": valid, "[::1]:1": valid, "wss://q/CANARY": valid,

		"nats://app:CANARY@q:4222": invalid, "app:CANARY@q": invalid, "tls://CANARY@q": invalid,
		"nats://app:CANARY@CANARY@q:4222": invalid, "wss://app:CANARY@q/path": invalid, "nats://CANARY|CANARY@q": invalid,
		"nats://app:ab/CANARY@q:4222": invalid, "nats://app:CANARY/ab@q": invalid, "nats://CANARY:12/CANARY@q": invalid,
		"nats://CANARY/ab@q": invalid, "nats://CANARY#ab@q": invalid, "nats://CANARY?ab@q": invalid,
		"nats://app:CANARY#a@q": invalid, "nats://app:CANARY?a@q": invalid, "nats://app:%xCANARY@q": invalid,
		"nats://app:a CANARY@q": invalid, "app:ab/CANARY@q": invalid, "app:CANARY://a@q": invalid,
		"nats://app:CANARY,a@q": invalid, "nats://app:CANARY|a@q": invalid, "nats://q|nats://app:a/CANARY@q": invalid,
		"nats://q,nats://app:CANARY@q": invalid, "nats://app:CANARY@": invalid, "nats://CANARY:99999": invalid,
		"nats://app:CANARY:4222": invalid,
	} {
		pool := &Pool{Preset: "test", Dialer: func(string) nats.CustomDialer { return noSuchHost{} }}
		_, err := pool.Get(t.Context(), &natsv1beta1.NatsConnection{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop"},
			Spec:       natsv1beta1.NatsConnectionSpec{Servers: strings.Split(servers, "|")},
		})
		failure, ok := errors.AsType[*resource.Problem](err)

		if !ok {
			t.Errorf("%s: errors.AsType[*resource.Problem]() ok = false, want true; err = %#v", servers, err)
			continue
		}
		if failure.Reason != want {
			t.Errorf("%s: failure.Reason = %q, want %q; err = %#v", servers, failure.Reason, want, err)
		}
		if want == valid && !strings.Contains(failure.Message, "no such host") {
			t.Errorf(`%s: failure.Message = %q, want it to contain "no such host" when want == valid; err = %#v`,
				servers, failure.Message, err)
		}
		if strings.Contains(strings.ToUpper(failure.Message), "CANARY") {
			t.Errorf(`%s: strings.ToUpper(failure.Message) = %q, want it not to contain "CANARY"; err = %#v`,
				servers, strings.ToUpper(failure.Message), err)
		}
	}
}

func TestAnEditEndsThePreviousAttempt(t *testing.T) {
	var accepted atomic.Int32
	server := hostile.Listen(t, func(conn net.Conn) {
		accepted.Add(1)
		_, _ = io.Copy(io.Discard, conn)
	})
	pool := &Pool{Preset: "test"}
	connection := &natsv1beta1.NatsConnection{}
	defer pool.Close()
	connection.Spec.Servers = []string{server, server, server}
	dialing, err := pool.refresh(t.Context(), connection)
	if err != nil {
		t.Fatal(err)
	}
	connection.Generation = 1
	connection.Spec.Servers = []string{"127.0.0.1:1"}
	_, _ = pool.Sync(t.Context(), connection)

	<-dialing
	if accepted.Load() > 1 {
		t.Errorf("the old attempt went on to %d servers", accepted.Load())
	}
}

func TestAdviceNamesOneCause(t *testing.T) {
	unresolved := func(host string) error {
		return &net.OpError{Op: "dial", Err: &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}}
	}
	for err, want := range map[error]string{
		unresolved("demo.shop.svc"):                    "that their Services exist",
		nats.ErrNoServers:                              "NetworkPolicy",
		nats.ErrAuthorization:                          "Check the credentials",
		&tls.CertificateVerificationError{Err: io.EOF}: "spec.tls.ca",
	} {
		problem, _ := errors.AsType[*resource.Problem](dialError(err, false))
		got := fmt.Sprintf("%+v", *problem)
		if !strings.Contains(got, want) || strings.Contains(got, "the TLS settings and the credentials") {
			t.Errorf("%v: got %s, want %s", err, got, want)
		}
	}
}

func TestLeafOnlyLoginIsRetestedLessAndLessOften(t *testing.T) {
	for name, tc := range map[string]struct {
		known, idle time.Duration
		redials     bool
	}{
		"just found":             {idle: 5 * time.Second},
		"found a minute ago":     {idle: time.Minute, redials: true},
		"known for a day":        {known: 24 * time.Hour, idle: 9 * time.Minute},
		"after the longest time": {known: 24 * time.Hour, idle: maxLeafRedial, redials: true},
	} {
		last := time.Now().Add(-tc.idle)
		e := entry{dialedAt: last, leafOnlySince: last.Add(-tc.known)}

		if got := e.mayRedial(); got != tc.redials {
			t.Errorf("%s: mayRedial() = %v, want %v", name, got, tc.redials)
		}
	}
}
