package hostile

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
)

// A Resolver is a NATS server that answers the system requests of the auth controller. It returns the reply to a
// request, or false to send none.
type Resolver func(subject string, body []byte) (reply string, answers bool)

// Serve handles a plain TCP connection.
func (r Resolver) Serve(conn net.Conn) {
	_, _ = io.WriteString(conn, Info)
	from := bufio.NewReader(conn)
	subscriptions := map[string]string{}
	for line, err := from.ReadString('\n'); err == nil; line, err = from.ReadString('\n') {
		words := strings.Fields(line)
		switch {
		case line == "PING\r\n":
			_, _ = io.WriteString(conn, "PONG\r\n")
		case len(words) == 3 && words[0] == "SUB":
			subscriptions[words[1]] = words[2]
		case len(words) == 4 && words[0] == "PUB":
			size, _ := strconv.Atoi(words[3])
			body := make([]byte, size)
			_, _ = io.ReadFull(from, body) // the next read fails too
			inbox := words[2]
			if reply, answers := r(words[1], body); answers {
				_, _ = fmt.Fprintf(conn, "MSG %s %s %d\r\n", inbox, subscriptions[inbox], len(reply))
				_, _ = io.WriteString(conn, reply)
				_, _ = io.WriteString(conn, "\r\n")
			}
			delete(subscriptions, inbox)
		}
	}
}

const (
	sender = `"server":{"name":"a","id":"a"}`
	poll   = "STATSZ"
	lookup = "LOOKUP"
)

// Agreeable claims to trust every key and to store every JWT, but has no account.
func Agreeable(subject string, _ []byte) (reply string, answers bool) {
	if strings.HasSuffix(subject, lookup) {
		return "", true
	}
	return "{" + sender + "}", true
}

// Resolvers returns one server for each kind of misbehaviour that follows the protocol.
func Resolvers() []Resolver {
	// except is Agreeable, but passes one kind of request to answer.
	except := func(suffix string, answer func() (string, bool)) Resolver {
		return func(subject string, body []byte) (string, bool) {
			if strings.HasSuffix(subject, suffix) {
				return answer()
			}
			return Agreeable(subject, body)
		}
	}
	always := func(reply string) func() (string, bool) { return func() (string, bool) { return reply, true } }

	var peers strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&peers, `{"name":"%d"},`, i)
	}
	var restarts atomic.Int64
	restart := func() (string, bool) { return fmt.Sprintf(`{"server":{"name":"a","id":"%d"}}`, restarts.Add(1)), true }

	return []Resolver{
		except("UPDATE", func() (string, bool) { return "", false }),
		except(poll, restart),
		except(poll, always(`{`+sender+`,"statsz":{"routes":[`+peers.String()+`{}]}}`)),
		except("UPDATE", always(`{`+sender+`,"data":{"connections":[`+strings.Repeat("{},", 1<<20)+`{}]}}`)),
		except(lookup, always(strings.Repeat("x", 8<<20))),
	}
}
