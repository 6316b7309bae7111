// Package scratch runs an empty nats-server inside the process, on which plan tries out configurations. The JetStream
// API has no dry run, and a copy of the server's validation rules would go out of date. The server opens no port.
package scratch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
)

const (
	startTimeout = time.Minute
	// storeLimit is never reached, because nothing is published.
	storeLimit = 1 << 30
)

// A Server starts with its first request. The caller must close it. It is not safe for concurrent use.
type Server struct {
	directory string
	server    *server.Server
	conn      *nats.Conn
	err       error
}

// Request is a jswire.Transport.
func (s *Server) Request(ctx context.Context, subject string, body []byte) ([]byte, error) {
	if s.conn == nil && s.err == nil {
		s.err = s.start()
	}
	if s.err != nil {
		return nil, fmt.Errorf("the configuration cannot be validated without a writable TMPDIR: %w", s.err)
	}
	return jswire.Over(s.conn)(ctx, subject, body)
}

func (s *Server) start() (err error) {
	s.directory, err = os.MkdirTemp("", "holdfast-plan-")
	if err != nil {
		return err
	}

	s.server, err = server.NewServer(&server.Options{
		DontListen:         true,
		NoLog:              true,
		NoSigs:             true,
		JetStream:          true,
		JetStreamMaxMemory: storeLimit,
		JetStreamMaxStore:  storeLimit,
		StoreDir:           s.directory,
		NoJetStreamStrict:  true, // a newer server can have fields that this one does not know
	})
	if err != nil {
		return err
	}

	s.server.Start()
	if !s.server.ReadyForConnections(startTimeout) {
		return errors.New("the embedded nats-server did not start")
	}
	s.conn, err = nats.Connect("", nats.InProcessServer(s.server), nats.Timeout(startTimeout))
	if err != nil {
		return err
	}

	// After an account's last stream, the server removes its directory in the background, which can fail the creation of
	// the next stream. It leaves a directory that is not empty.
	streams := filepath.Join(s.server.StoreDir(), server.DEFAULT_GLOBAL_ACCOUNT, "streams")
	return os.MkdirAll(filepath.Join(streams, ".keep"), 0o700)
}

// Close stops the server and deletes its directory.
func (s *Server) Close() {
	if s.conn != nil {
		s.conn.Close()
	}
	if s.server != nil {
		s.server.Shutdown()
		s.server.WaitForShutdown()
	}
	if s.directory != "" {
		_ = os.RemoveAll(s.directory) // it has no data
	}
}
