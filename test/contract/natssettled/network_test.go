//go:build integration

package natssettled

import (
	"bufio"
	"encoding/json"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-dev/holdfast/test/support/must"
)

// routes selects among the routes of a server.
type routes int

const (
	noRoute routes = iota
	// raftRoute is that of the system account, which carries the Raft messages.
	raftRoute
	everyRoute
)

// A network relays the routes between servers. It can delay their data without closing them, as a partition does.
type network struct {
	t *testing.T

	mu      sync.Mutex
	changed *sync.Cond
	delayed map[string]routes // by server name
}

// A route is one connection, as the first INFO message of each end describes it.
type route struct {
	servers []string
	isRaft  bool
}

func newNetwork(t *testing.T) *network {
	t.Helper()
	n := &network{t: t, delayed: map[string]routes{}}
	n.changed = sync.NewCond(&n.mu)
	return n
}

// delay holds back the data of the selected routes of a server, and releases that of its others.
func (n *network) delay(server string, selected routes) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delayed[server] = selected
	n.changed.Broadcast()
}

// relayRoutes changes a server's configuration so that all its routes pass through the network.
func (n *network) relayRoutes(config map[string]any) {
	toRelay := strings.NewReplacer(":6222", ":6223").Replace
	cluster := config["cluster"].(map[string]any)
	server := cluster["listen"].(string)
	cluster["advertise"] = toRelay(server)
	cluster["routes"] = strings.Fields(toRelay(strings.Join(cluster["routes"].([]string), " ")))

	listener := must.Return(net.Listen("tcp", toRelay(server)))(n.t)
	n.t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			from, err := listener.Accept()
			if err != nil {
				return // closed
			}
			to, err := net.Dial("tcp", server)
			if err != nil {
				_ = from.Close()
				continue
			}

			r := &route{}
			go n.carry(r, from, to)
			go n.carry(r, to, from)
		}
	}()
}

// carry copies one direction of a route until an end closes it.
func (n *network) carry(r *route, from, to net.Conn) {
	defer from.Close()
	defer to.Close()

	reader := bufio.NewReader(from)
	for isKnown := false; !isKnown; {
		line, err := reader.ReadString('\n')
		if err != nil {
			return
		}
		isKnown = n.identify(r, line)
		if _, err := io.WriteString(to, line); err != nil {
			return
		}
	}

	for buffer := make([]byte, 32<<10); ; {
		size, err := reader.Read(buffer)
		if err != nil {
			return
		}
		n.awaitRelease(r)
		if _, err := to.Write(buffer[:size]); err != nil {
			return
		}
	}
}

// identify reports whether the line is an INFO message, and if so adds its sender to the route.
func (n *network) identify(r *route, line string) bool {
	var info struct {
		Server  string `json:"server_name"`
		Account string `json:"route_account"`
	}
	text, isInfo := strings.CutPrefix(line, "INFO ")
	if !isInfo || json.Unmarshal([]byte(text), &info) != nil {
		return false
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	r.servers = append(r.servers, info.Server)
	r.isRaft = r.isRaft || info.Account != ""
	return true
}

func (n *network) awaitRelease(r *route) {
	n.mu.Lock()
	defer n.mu.Unlock()
	isDelayed := func(server string) bool {
		return n.delayed[server] == everyRoute || (n.delayed[server] == raftRoute && r.isRaft)
	}
	for slices.ContainsFunc(r.servers, isDelayed) {
		n.changed.Wait()
	}
}
