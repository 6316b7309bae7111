// Package run starts a local S3 or NATS client with the credentials of a resource, and a tunnel to its servers.
//
// A certificate cannot be valid for the local port, so the plugin verifies the server and ends TLS itself. An S3 client
// gets its key through its environment. A NATS login can include a client certificate, so the plugin logs in for the
// client, and admits only one that has the random token from the environment.
package run

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/term"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cli/kube"
)

// The exit codes of a shell.
const (
	exitCannotRun = 126
	exitNotFound  = 127
	exitSignalled = 128
)

// A Client collects the environment of a command. Call one of the Use methods, Execute, and Close.
type Client struct {
	Session *kube.Session
	// Warn reports that a connection of the command has failed. It must be safe for concurrent use.
	Warn func(message string)

	// variables replace those of the plugin. An empty value removes one.
	variables map[string]string
	cleanups  []func() error
}

// Close ends the tunnel, and removes the temporary files.
func (c *Client) Close() {
	for _, cleanup := range c.cleanups {
		_ = cleanup() // the command's result matters more
	}
}

func (c *Client) key(name string) client.ObjectKey {
	return client.ObjectKey{Namespace: c.Session.Namespace, Name: name}
}

// Execute runs the command, passes signals on to it, and returns its exit code.
func (c *Client) Execute(ctx context.Context, args []string, streams genericiooptions.IOStreams) (int, error) {
	command := exec.CommandContext(ctx, args[0], args[1:]...)
	command.Env = environment(os.Environ(), c.variables)
	command.Stdin = streams.In
	command.Stdout = streams.Out
	command.Stderr = streams.ErrOut

	passed := []os.Signal{os.Interrupt, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGHUP}
	signals := make(chan os.Signal, len(passed))
	signal.Notify(signals, passed...)
	defer close(signals)
	defer signal.Stop(signals)

	err := command.Start()
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, os.ErrNotExist) {
		return exitNotFound, err
	}
	if err != nil {
		return exitCannotRun, err
	}
	go passOn(signals, command.Process, isTerminal(streams.In) || isTerminal(streams.ErrOut))

	err = command.Wait()
	exit, hasFailed := errors.AsType[*exec.ExitError](err)
	if !hasFailed {
		return 0, err
	}
	if status, _ := exit.Sys().(syscall.WaitStatus); status.Signaled() {
		return exitSignalled + int(status.Signal()), nil
	}
	return exit.ExitCode(), nil
}

// passOn sends the signals to the process. A terminal sends those of its keys to both processes, and a second
// interrupt makes many programs skip their cleanup.
func passOn(signals <-chan os.Signal, process *os.Process, hasTerminal bool) {
	for received := range signals {
		isKey := received == os.Interrupt || received == syscall.SIGQUIT
		if !isKey || !hasTerminal {
			_ = process.Signal(received) // it may have ended
		}
	}
}

func isTerminal(stream any) bool {
	file, isFile := stream.(*os.File)
	return isFile && term.IsTerminal(int(file.Fd()))
}

// environment returns the inherited variables with the replacements.
func environment(inherited []string, replacements map[string]string) []string {
	all := slices.DeleteFunc(slices.Clone(inherited), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		_, isReplaced := replacements[name]
		return isReplaced
	})
	for _, name := range slices.Sorted(maps.Keys(replacements)) {
		if value := replacements[name]; value != "" {
			all = append(all, name+"="+value)
		}
	}
	return all
}

// A link is a connection to a server for one local client.
type link struct {
	net.Conn
	// send copies what the client sends.
	send func(from io.Reader) error
}

// A route opens a link.
type route func(context.Context) (link, error)

// listen opens a port on the loopback interface, and returns its address. It first tries the route, so that a missing
// permission or an invalid certificate is the plugin's error instead of the client's timeout.
func (c *Client) listen(ctx context.Context, open route) (string, error) {
	trial, err := open(ctx)
	if err != nil {
		return "", err
	}
	_ = trial.Close()

	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	c.cleanups = append(c.cleanups, listener.Close)

	go func() {
		for {
			local, err := listener.Accept()
			if err != nil {
				return
			}
			go c.forward(ctx, local, open)
		}
	}()
	return listener.Addr().String(), nil
}

// forward serves one connection. Each looks for a ready Pod again, so a client can reconnect after a restart.
func (c *Client) forward(ctx context.Context, local net.Conn, open route) {
	defer local.Close()
	remote, err := open(ctx)
	if err != nil {
		c.Warn("cannot reach the servers: " + err.Error())
		return
	}

	go func() {
		if err := remote.send(local); errors.Is(err, errStranger) {
			c.Warn(err.Error())
		}
		_ = remote.Close()
	}()
	_, _ = io.Copy(local, remote)
}
