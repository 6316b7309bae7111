//go:build linux

package initd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/rpc"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/cluster/internal/components"
	"github.com/holdfast-dev/holdfast/test/cluster/internal/layout"
)

const (
	// stopTimeout bounds a clean node shutdown, including 30 seconds for Pods.
	stopTimeout = 60 * time.Second
	// importTimeout bounds loading one image into one node.
	importTimeout = 5 * time.Minute
)

// Hub controls the nodes and control plane processes. Its net/rpc calls are synchronous.
type Hub struct {
	cluster *layout.Cluster
	*supervisor
	// power serializes starting and stopping nodes.
	power sync.Mutex
	cuts  map[string]Direction
}

// Direction selects the traffic to drop, from the node's point of view.
type Direction string

// Directions of a network partition.
const (
	CutIn   Direction = "in"
	CutOut  Direction = "out"
	CutBoth Direction = "both"
)

// None is an empty RPC argument or reply.
type None struct{}

// NodeState is a node's power and network state.
type NodeState struct {
	Running bool
	// PID is the node's init process, in the hub's PID namespace.
	PID int
	// Cut is empty while the node is connected.
	Cut Direction
}

func runHub(args []string) error {
	if err := awaitStart(startFD); err != nil {
		return err
	}
	c, err := load(args[0])
	if err != nil {
		return err
	}

	// Mounts propagate from the host but not back.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return fmt.Errorf("setting mount propagation: %w", err)
	}
	if err := unix.Mount("proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return fmt.Errorf("mounting /proc: %w", err)
	}
	if err := unix.Sethostname([]byte(c.Cgroup())); err != nil {
		return err
	}
	if err := raiseLimits(); err != nil {
		return err
	}
	if err := hubNetwork(c); err != nil {
		return fmt.Errorf("configuring the hub network: %w", err)
	}
	hub := &Hub{cluster: c, supervisor: newSupervisor(), cuts: map[string]Direction{}}
	if err := hub.nft("list tables"); err != nil {
		return fmt.Errorf("this kernel has no nf_tables, which kube-proxy needs: %w", err)
	}
	if err := hub.createDisks(); err != nil {
		return fmt.Errorf("creating the disks of the nodes: %w", err)
	}
	go forward(os.NewFile(listenerFD, "listener"), net.JoinHostPort(layout.HubIP, fmt.Sprint(layout.APIPort)))
	return hub.serve()
}

// raiseLimits raises the open file limit. Go passes it to children only if it is set explicitly.
func raiseLimits() error {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return err
	}
	limit.Cur = limit.Max
	return syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
}

func (h *Hub) serve() error {
	folder, err := os.Open(h.cluster.Dir)
	if err != nil {
		return err
	}
	listener, err := net.Listen("unix", ControlSocket(folder))
	if err != nil {
		return err
	}
	server := rpc.NewServer()
	if err := server.RegisterName("Hub", &hubRPC{h}); err != nil {
		return err
	}
	log.Print("the hub is ready")
	server.Accept(listener)
	return errors.New("the control socket is gone")
}

// hubRPC adapts Hub to net/rpc.
type hubRPC struct{ h *Hub }

// Run starts a process of the control plane and keeps it running.
func (e *hubRPC) Run(p components.Process, _ *None) error {
	if _, running := e.h.get(p.Name); running {
		return fmt.Errorf("%s is running already", p.Name)
	}
	e.h.run(p)
	return nil
}

// A SignalRequest names a process of the control plane and a signal.
type SignalRequest struct {
	Process string
	Signal  syscall.Signal
}

// Signal sends a signal to a process of the control plane, which is started again if it exits.
func (e *hubRPC) Signal(request SignalRequest, _ *None) error {
	return e.h.signal(request.Process, request.Signal)
}

// Boot starts a node.
func (e *hubRPC) Boot(name string, _ *None) error {
	e.h.power.Lock()
	defer e.h.power.Unlock()
	n, err := e.h.cluster.Node(name)
	if err != nil {
		return err
	}
	return e.h.boot(n)
}

// Stop shuts a node down cleanly.
func (e *hubRPC) Stop(name string, _ *None) error {
	return e.h.end(name, syscall.SIGTERM, stopTimeout)
}

// Kill simulates a power loss. It takes the link down first; otherwise the kernel would close the node's connections
// and peers would notice immediately.
func (e *hubRPC) Kill(name string, _ *None) error {
	n, err := e.h.cluster.Node(name)
	if err != nil {
		return err
	}
	if _, running := e.h.get(name); running {
		if err := setPort(n, netlink.LinkSetDown); err != nil {
			return err
		}
	}
	return e.h.end(name, syscall.SIGKILL, stopTimeout)
}

// Cut disconnects a node from the network.
func (e *hubRPC) Cut(request CutRequest, _ *None) error { return e.h.cut(request) }

// CutRequest is the argument of the Cut call.
type CutRequest struct {
	Node      string
	Direction Direction
}

// Join undoes a cut.
func (e *hubRPC) Join(name string, _ *None) error {
	n, err := e.h.cluster.Node(name)
	if err != nil {
		return err
	}
	return e.h.join(n)
}

// Nodes returns the state of each node.
func (e *hubRPC) Nodes(_ None, reply *map[string]NodeState) error {
	*reply = map[string]NodeState{}
	for _, n := range e.h.cluster.AllNodes() {
		state := NodeState{Cut: e.h.cutOf(n)}
		if p, running := e.h.get(n.Name); running {
			state.Running = true
			state.PID = p.pid
		}
		(*reply)[n.Name] = state
	}
	return nil
}

// ImportRequest is the argument of the Import call.
type ImportRequest struct{ Node, Archive string }

// Import loads an image archive into a node. ctr runs under the hub, so it cannot leak if the caller is killed.
func (e *hubRPC) Import(request ImportRequest, _ *None) error {
	p, running := e.h.get(request.Node)
	if !running {
		return fmt.Errorf("node %s is not running", request.Node)
	}
	ctx, cancel := context.WithTimeout(context.Background(), importTimeout)
	defer cancel()
	socket := filepath.Join("/proc", fmt.Sprint(p.pid), "root", components.ContainerdSocket)
	if err := awaitSocket(ctx, socket); err != nil {
		return fmt.Errorf("connecting to containerd on %s: %w; see logs/%s/containerd.log", request.Node, err, request.Node)
	}
	out, err := e.h.output(ctx, e.h.cluster.Program("containerd", "ctr"),
		"--address", socket, "--namespace", "k8s.io", "images", "import", request.Archive)
	if err != nil {
		return fmt.Errorf("loading %s into %s: %w\n%s", request.Archive, request.Node, err, out)
	}
	return nil
}

// output runs a command and returns its output. os/exec cannot be used, because the supervisor reaps all children.
func (h *Hub) output(ctx context.Context, program string, args ...string) ([]byte, error) {
	file, err := os.CreateTemp(h.cluster.Path("logs"), filepath.Base(program)+"-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	name := filepath.Base(file.Name())

	p, err := h.start(components.Process{Name: name, Path: program, As: program, Args: args, Log: file.Name()}, true,
		&syscall.SysProcAttr{Setsid: true})
	if err != nil {
		return nil, err
	}
	defer h.forget(name)
	select {
	case <-p.gone:
	case <-ctx.Done():
		h.kill(p)
		<-p.gone
		return nil, ctx.Err()
	}

	out, err := io.ReadAll(file)
	if err == nil && p.exit != 0 {
		err = fmt.Errorf("exit status %d", p.exit.ExitStatus())
	}
	return out, err
}

func awaitSocket(ctx context.Context, path string) error {
	for {
		conn, err := net.Dial("unix", path)
		if err == nil {
			return conn.Close()
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// forward proxies connections from a listener in the host's network namespace to an address in the hub's.
func forward(file *os.File, address string) {
	listener, err := net.FileListener(file)
	if err != nil {
		log.Printf("forwarding to %s: %v", address, err)
		return
	}

	for {
		from, err := listener.Accept()
		if err != nil {
			log.Printf("accepting a connection for %s: %v", address, err)
			return
		}

		go func() {
			to, err := net.DialTimeout("tcp", address, 5*time.Second)
			if err != nil {
				_ = from.Close()
				return
			}
			defer from.Close()
			defer to.Close()
			back := make(chan struct{})
			go func() {
				defer close(back)
				pipe(from, to)
			}()
			pipe(to, from)
			<-back
		}()
	}
}

// pipe copies until EOF and then half-closes the destination.
func pipe(to, from net.Conn) {
	_, _ = io.Copy(to, from)
	_ = to.(*net.TCPConn).CloseWrite()
}
