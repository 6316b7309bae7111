package monitorapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

const (
	// maxReply limits the uncompressed size of one reply, in bytes.
	maxReply = 128 << 20
	// elementBytes estimates the memory for one account, stream or consumer, excluding strings and peers. It includes
	// the reports that package settled derives from it.
	elementBytes = 384
	// configBytes is the size of a StreamConfig without its strings.
	configBytes = 128
	// peerBytes is the size of a Peer without its name.
	peerBytes = 24
	// bufferFactor converts buffered JSON text to memory. It allows for buffer growth and for the decoded value.
	bufferFactor = 16
)

// ErrTooLarge means that a reply exceeds 128 MiB.
var ErrTooLarge = errors.New("the reply is too large to be read")

// Fields maps the keys of a JSON object to the pointers that Decode fills. Other keys and nil targets are skipped.
type Fields map[string]any

// Decode reads one JSON reply into target, which is a pointer or Fields. A *Jsz is decoded one stream and consumer at a
// time, so the reply text is never held in memory. held is the number of bytes that r itself holds, such as a
// compressed message.
//
// Memory is charged to the context's lease; see WithLease. Decode returns ErrMemoryBudget or ErrTooLarge if the reply
// exceeds a limit. After an error, the caller must discard target.
func Decode(ctx context.Context, r io.Reader, held int, target any) error {
	return decode(ctx, r, int64(held), maxReply, target)
}

func decode(ctx context.Context, r io.Reader, held, limit int64, target any) error {
	l, ok := ctx.Value(leaseKey{}).(*lease)
	if !ok {
		l = &lease{budget: processBudget}
		defer l.release()
	}
	if !l.add(held) {
		return ErrMemoryBudget
	}
	d := &decoder{from: r, limit: limit, lease: l}
	d.json = json.NewDecoder(d)
	err := d.value(target)
	l.add(-held - d.buffer)
	if err != nil {
		l.add(-d.retained)
	}
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// decoder reads one reply and accounts for its memory.
type decoder struct {
	json        *json.Decoder
	from        io.Reader
	read, limit int64

	lease    *lease
	buffer   int64 // bytes charged for the read buffer, which never shrinks
	retained int64 // bytes charged for the result
}

// Read feeds d.json. It enforces the size limit and charges for the text that d.json has buffered.
func (d *decoder) Read(p []byte) (int, error) {
	if d.read >= d.limit {
		return 0, ErrTooLarge
	}
	if buffer := (d.read - d.json.InputOffset()) * bufferFactor; buffer > d.buffer {
		if !d.lease.add(buffer - d.buffer) {
			return 0, ErrMemoryBudget
		}
		d.buffer = buffer
	}
	n, err := d.from.Read(p[:min(int64(len(p)), d.limit-d.read)])
	d.read += int64(n)
	return n, err
}

// value decodes the next value into target and charges for it. The keys must match the JSON tags in types.go.
func (d *decoder) value(target any) error {
	var err error
	switch t := target.(type) {
	case nil:
		err = d.json.Decode(&json.RawMessage{})
	case Fields:
		err = d.object(t)
	case *Jsz:
		err = d.object(Fields{
			"server_id": &t.ServerID, "disabled": &t.Disabled, "meta_cluster": &t.Meta,
			"account_details": &t.Accounts, "total": &t.Total, "config": &t.Config,
			"memory": &t.Memory, "storage": &t.Storage, "ha_assets": &t.HAAssets, "limits": &t.GroupLimits,
			"reserved_memory": &t.ReservedMemory, "reserved_storage": &t.ReservedStorage,
		})
	case *Account:
		err = d.object(Fields{
			"id": &t.ID, "name": &t.Name, "stream_detail": &t.Streams,
			"reserved_memory": &t.MaxMemory, "reserved_storage": &t.MaxStorage,
		})
	case *Stream:
		err = d.object(Fields{
			"name": &t.Name, "config": &t.Config, "state": &t.State, "cluster": &t.Cluster,
			"consumer_detail": &t.Consumers, "created": &t.Created,
		})
	case *[]Account:
		err = decodeArray(d, t)
	case *[]Stream:
		err = decodeArray(d, t)
	case *[]Consumer:
		err = decodeArray(d, t)
	default:
		err = d.json.Decode(target)
	}
	if err != nil {
		return err
	}
	return d.retain(int64(retainedBytes(target)))
}

func (d *decoder) retain(bytes int64) error {
	if bytes > 0 && !d.lease.add(bytes) {
		return ErrMemoryBudget
	}
	d.retained += bytes
	return nil
}

func (d *decoder) object(fields Fields) error {
	return d.each('{', func() error {
		token, err := d.json.Token()
		if err != nil {
			return err
		}
		key, _ := token.(string) // json.Decoder returns only strings at this position
		return d.value(fields[key])
	})
}

func decodeArray[T any](d *decoder, list *[]T) error {
	return d.each('[', func() error {
		var zero T
		*list = append(*list, zero)
		return d.value(&(*list)[len(*list)-1])
	})
}

// each calls next for every member of the object or array that starts with open. It treats null as empty.
func (d *decoder) each(open json.Delim, next func() error) error {
	token, err := d.json.Token()
	if err != nil || token == nil {
		return err
	}
	if token != open {
		return fmt.Errorf("expected %s before offset %d", open, d.json.InputOffset())
	}
	for d.json.More() {
		if err := next(); err != nil {
			return err
		}
	}
	_, err = d.json.Token()
	return err
}

// retainedBytes estimates the memory of a decoded value, excluding the parts that were decoded and charged separately.
func retainedBytes(target any) int {
	switch t := target.(type) {
	case *string:
		return len(*t)
	case *Varz:
		return t.bytes()
	case **Meta:
		return (*t).bytes()
	case *Account:
		return elementBytes
	case *Stream:
		return elementBytes + t.Config.bytes() + t.Cluster.bytes()
	case *Consumer:
		return elementBytes + len(t.Name) + t.Config.bytes() + t.Cluster.bytes()
	}
	return 0
}

func (v *Varz) bytes() int {
	total := len(v.ID) + len(v.Name) + len(v.Version) + len(v.ConfigDigest)
	for key, value := range v.Metadata {
		total += elementBytes + len(key) + len(value)
	}
	return total
}

func (m *Meta) bytes() int {
	if m == nil {
		return 0
	}
	return (&Group{Leader: m.Leader, Replicas: m.Replicas}).bytes()
}

func (c *StreamConfig) bytes() int {
	if c == nil {
		return 0
	}
	total := configBytes + len(c.Name) + len(c.Storage) + len(c.Retention) + len(c.Placement.Cluster) +
		len(c.Metadata.Owner)
	for _, tag := range c.Placement.Tags {
		total += peerBytes + len(tag)
	}
	return total
}

func (c *ConsumerConfig) bytes() int {
	if c == nil {
		return 0
	}
	return len(c.Durable)
}

func (g *Group) bytes() int {
	if g == nil {
		return 0
	}
	total := len(g.Name) + len(g.RaftGroup) + len(g.Leader)
	for _, peer := range g.Replicas {
		total += peerBytes + len(peer.Name)
	}
	return total
}
