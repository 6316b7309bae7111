//go:build integration

package mistakes

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/support/mistakes"
)

// resolveServices makes this process resolve NAME.NAMESPACE.svc to the Pods behind that Service, and no other name. The
// manifests can then address the servers as a user's do, which is how the controllers find a connection's NatsCluster.
func resolveServices(t *testing.T, c client.Reader) {
	t.Helper()
	previous := net.DefaultResolver
	t.Cleanup(func() { net.DefaultResolver = previous })

	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go serveQuery(t.Context(), c, ours)
		return theirs, nil
	}}
}

// serveQuery answers one query, in the framing of DNS over TCP.
func serveQuery(ctx context.Context, c client.Reader, conn net.Conn) {
	defer conn.Close()
	var size uint16
	if binary.Read(conn, binary.BigEndian, &size) != nil {
		return
	}
	query, _ := io.ReadAll(io.LimitReader(conn, int64(size))) // a short query does not unpack
	var message dnsmessage.Message
	if message.Unpack(query) != nil || len(message.Questions) != 1 {
		return
	}

	if reply, err := answer(ctx, c, message.ID, message.Questions[0]).Pack(); err == nil {
		_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(reply))), reply...))
	}
}

func answer(ctx context.Context, c client.Reader, id uint16, question dnsmessage.Question) *dnsmessage.Message {
	reply := &dnsmessage.Message{
		Header:    dnsmessage.Header{ID: id, Response: true, Authoritative: true, RCode: dnsmessage.RCodeNameError},
		Questions: []dnsmessage.Question{question},
	}
	labels := strings.Split(strings.TrimSuffix(question.Name.String(), "cluster.local."), ".")
	if len(labels) != 4 || labels[2] != "svc" || question.Type != dnsmessage.TypeA {
		return reply
	}

	pods, _ := mistakes.Endpoints(ctx, c, client.ObjectKey{Namespace: labels[1], Name: labels[0]})
	for _, pod := range pods {
		reply.RCode = dnsmessage.RCodeSuccess
		reply.Answers = append(reply.Answers, dnsmessage.Resource{
			Header: dnsmessage.ResourceHeader{Name: question.Name, Class: dnsmessage.ClassINET},
			Body:   &dnsmessage.AResource{A: netip.MustParseAddr(pod).As4()},
		})
	}
	return reply
}
