package realnats

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// Payload returns 20 kB that depend on the sequence number. About 400 such messages fill a block file.
func Payload(sequence int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%10d", sequence), 2000) }

// Publish sends the payloads from first to last.
func Publish(ctx context.Context, js jetstream.JetStream, subject string, first, last int) error {
	for i := first; i <= last; i++ {
		if _, err := js.Publish(ctx, subject, Payload(i)); err != nil {
			return fmt.Errorf("message %d: %w", i, err)
		}
	}
	return nil
}

// Lead makes the server the leader of a stream, within a minute.
func Lead(ctx context.Context, js jetstream.JetStream, name, server string) (jetstream.Stream, error) {
	for range 30 {
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		stream, err := js.Stream(attempt, name)
		if err == nil && stream.CachedInfo().Cluster.Leader == server {
			cancel()
			return stream, nil
		}
		_, _ = js.Conn().RequestWithContext(attempt, "$JS.API.STREAM.LEADER.STEPDOWN."+name,
			fmt.Appendf(nil, `{"placement":{"preferred":%q}}`, server))
		<-attempt.Done()
		cancel()
	}
	return nil, fmt.Errorf("%s does not become the leader of %s", server, name)
}

// ReadReplicas lets each server lead in turn, and checks that it has the first count payloads.
func ReadReplicas(ctx context.Context, js jetstream.JetStream, name string, count int, servers ...string) error {
	for _, server := range servers {
		stream, err := Lead(ctx, js, name, server)
		if err != nil {
			return err
		}
		for i := 1; i <= count; i++ {
			if message, err := stream.GetMsg(ctx, uint64(i)); err != nil {
				return fmt.Errorf("message %d on %s: %w", i, server, err)
			} else if !bytes.Equal(message.Data, Payload(i)) {
				return fmt.Errorf("message %d on %s has other contents", i, server)
			}
		}
	}
	return nil
}

// FlipBit changes one bit in the middle of each file that matches the pattern.
func FlipBit(pattern string) error { return FlipBitAfterMiddle(pattern, 0) }

// FlipBitAfterMiddle is like FlipBit, at a distance in bytes. The middle of a full block is the length of a record.
func FlipBitAfterMiddle(pattern string, distance int) error {
	files, _ := filepath.Glob(pattern)
	if len(files) == 0 {
		return fmt.Errorf("no file matches %s", pattern)
	}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		data[len(data)/2+distance] ^= 1
		if err := os.WriteFile(file, data, 0o600); err != nil {
			return err
		}
	}
	return nil
}
