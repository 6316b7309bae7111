package inventory

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// recordPrefixes start the metadata keys in which the server and the operators keep their records.
var recordPrefixes = []string{"_nats.", "jetstream.nats.mikluko.io/", "backup.holdfast.dev/"}

// AddStreams adds the streams of one account with their settings, content and durable consumers. Key-value buckets and
// object stores are streams too. Nothing may write to them meanwhile.
func (inv Inventory) AddStreams(ctx context.Context, account string, js jetstream.JetStream) error {
	// A list of names has the streams that are offline too, so that reading them fails.
	lister := js.StreamNames(ctx)
	var names []string
	for name := range lister.Name() {
		names = append(names, name)
	}
	if err := lister.Err(); err != nil {
		return fmt.Errorf("listing the streams of %s: %w", account, err)
	}

	for _, name := range names {
		path := "nats/" + account + "/stream/" + name
		stream, err := js.Stream(ctx, name)
		if err == nil {
			err = inv.addStream(ctx, path, stream)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return nil
}

func (inv Inventory) addStream(ctx context.Context, path string, stream jetstream.Stream) error {
	info := stream.CachedInfo()
	config := info.Config
	config.Metadata = withoutRecords(config.Metadata)
	if err := inv.set(path+"/settings", config); err != nil {
		return err
	}
	if err := inv.addConsumers(ctx, path, stream); err != nil {
		return err
	}

	read := readByConsumer
	if config.Retention != jetstream.LimitsPolicy { // a consumer would change what the stream retains
		read = readBySequence
	}
	hash := sha256.New()
	if err := read(ctx, stream, hash); err != nil {
		return err
	}
	inv[path+"/messages"] = fmt.Sprintf("%d up to sequence %d, with the hash %x",
		info.State.Msgs, info.State.LastSeq, hash.Sum(nil))
	return nil
}

func (inv Inventory) addConsumers(ctx context.Context, path string, stream jetstream.Stream) error {
	lister := stream.ListConsumers(ctx)
	var consumers []*jetstream.ConsumerInfo
	for info := range lister.Info() {
		consumers = append(consumers, info)
	}
	if err := lister.Err(); err != nil {
		return err
	}

	for _, info := range consumers {
		config := info.Config
		if config.Durable == "" {
			continue
		}
		config.Metadata = withoutRecords(config.Metadata)
		consumer := path + "/consumer/" + config.Durable
		if err := inv.set(consumer+"/settings", config); err != nil {
			return err
		}
		// A message that awaits its acknowledgement may be delivered again, so it counts as not delivered.
		inv[consumer+"/position"] = fmt.Sprintf("acknowledged up to sequence %d, with %d messages left",
			info.AckFloor.Stream, info.NumPending+uint64(info.NumAckPending))
	}
	return nil
}

func readByConsumer(ctx context.Context, stream jetstream.Stream, to io.Writer) error {
	count := stream.CachedInfo().State.Msgs
	if count == 0 {
		return nil
	}
	consumer, err := stream.OrderedConsumer(ctx, jetstream.OrderedConsumerConfig{})
	if err != nil {
		return err
	}
	messages, err := consumer.Messages()
	if err != nil {
		return err
	}
	defer messages.Stop()

	for range count {
		m, err := messages.Next(jetstream.NextMaxWait(time.Minute))
		if err != nil {
			return err
		}
		stored, err := m.Metadata()
		if err != nil {
			return err
		}
		writeMessage(to, &jetstream.RawStreamMsg{
			Subject: m.Subject(), Sequence: stored.Sequence.Stream, Header: m.Headers(), Data: m.Data(),
			Time: stored.Timestamp,
		})
	}
	return nil
}

func readBySequence(ctx context.Context, stream jetstream.Stream, to io.Writer) error {
	state := stream.CachedInfo().State
	for sequence := max(state.FirstSeq, 1); sequence <= state.LastSeq; sequence++ {
		m, err := stream.GetMsg(ctx, sequence)
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		writeMessage(to, m)
	}
	return nil
}

func writeMessage(to io.Writer, m *jetstream.RawStreamMsg) {
	// This header has the identity of the message's origin, which changes when the origin is restored.
	delete(m.Header, "Nats-Stream-Source")
	_, _ = fmt.Fprintln(to, m.Sequence, m.Subject, m.Time.UnixNano(), m.Header, len(m.Data)) // a hash never fails
	_, _ = to.Write(m.Data)
}

func withoutRecords(metadata map[string]string) map[string]string {
	kept := maps.Clone(metadata)
	maps.DeleteFunc(kept, func(key, _ string) bool {
		return slices.ContainsFunc(recordPrefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
	})
	return kept
}

// AddUser adds the identity, the account and the permissions that the server has given a connection. The user must be
// allowed to publish to $SYS.REQ.USER.INFO.
func (inv Inventory) AddUser(ctx context.Context, name string, conn *nats.Conn) error {
	reply, err := conn.RequestWithContext(ctx, "$SYS.REQ.USER.INFO", nil)
	if err != nil {
		return fmt.Errorf("asking for the permissions of %s: %w", name, err)
	}

	var info struct {
		Data struct {
			User, Account string
			Permissions   struct {
				Publish, Subscribe struct{ Allow, Deny []string }
			}
		}
	}
	if err := json.Unmarshal(reply.Data, &info); err != nil {
		return err
	}

	permissions := info.Data.Permissions
	for _, subjects := range [][]string{
		permissions.Publish.Allow, permissions.Publish.Deny, permissions.Subscribe.Allow, permissions.Subscribe.Deny,
	} {
		slices.Sort(subjects)
	}
	return inv.set("nats/user/"+name, info.Data)
}
