package monitorapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

const (
	// maxReply limits the uncompressed size of one reply, in bytes.
	maxReply = 128 << 20
	// elementBytes estimates the memory for one account, stream or consumer, excluding strings and peers. It includes
	// the reports that package settled derives from it.
	elementBytes = 384
	// bufferFactor converts buffered JSON text to memory. It allows for buffer growth and for the decoded strings.
	bufferFactor = 8
	// itemBytes is charged for each comma in buffered text, which can add a struct to a list.
	itemBytes = 256
)

// ErrTooLarge means that a reply exceeds 128 MiB.
var ErrTooLarge = errors.New("the reply is too large to be read")

// Fields maps the keys of a JSON object to the pointers that Decode fills. Other keys and nil targets are skipped.
type Fields map[string]any

// Decode reads one JSON reply into target, which is a pointer or Fields. A *Jsz is decoded one stream and consumer at a
// time, so the reply text is never held in memory. held is the number of bytes that r itself holds, such as a
// compressed message.
//
// Memory is charged to the context's lease. Decode returns memlimit.ErrExhausted or ErrTooLarge if the reply exceeds a
// limit. After an error, the caller must discard target.
func Decode(ctx context.Context, r io.Reader, held int, target any) error {
	return decode(ctx, r, held, maxReply, target)
}

func decode(ctx context.Context, r io.Reader, held int, limit int64, target any) error {
	if err := memlimit.Keep(ctx, held); err != nil {
		return err
	}

	d := &decoder{from: r, limit: limit, expired: ctx.Err, charge: func(n int) error { return memlimit.Keep(ctx, n) }}
	d.json = json.NewDecoder(d)
	err := d.value(target)
	if err != nil {
		held += d.retained
	}

	_ = d.charge(-held - d.buffer) // fails only if the lease has ended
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
	expired     func() error
	// failed is set once text was dropped. json.Decoder.More ignores an error, and must not continue after the gap.
	failed error

	charge   func(bytes int) error
	commas   int // read since the current value began
	buffer   int // bytes charged for the read buffer, which never shrinks
	retained int // bytes charged for the result
}

// Read feeds d.json. It enforces the limits on size and time, and charges for the text that d.json has buffered.
func (d *decoder) Read(p []byte) (int, error) {
	if d.failed != nil {
		return 0, d.failed
	}
	if d.read >= d.limit {
		return 0, ErrTooLarge
	}

	n, err := d.from.Read(p[:min(int64(len(p)), d.limit-d.read)])
	d.read += int64(n)
	d.commas += bytes.Count(p[:n], []byte(","))
	if buffer := int(d.read-d.json.InputOffset())*bufferFactor + d.commas*itemBytes; buffer > d.buffer {
		d.failed = d.charge(buffer - d.buffer)
		if d.failed != nil {
			return 0, d.failed
		}
		d.buffer = buffer
	}
	return n, cmp.Or(err, d.expired())
}

// value decodes the next value into target and charges for it. The keys must match the JSON tags in types.go.
func (d *decoder) value(target any) error {
	var err error
	d.commas = 0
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
			"consumer_detail": consumersOf{t}, "created": &t.Created,
		})
	case *[]Account:
		err = decodeArray(d, t)
	case *[]Stream:
		err = decodeArray(d, t)
	case consumersOf:
		err = d.each('[', func() error { return d.consumer(t.stream) })
	default:
		err = d.json.Decode(target)
		if err == nil {
			err = d.retain(memlimit.SizeOf(target))
		}
	}
	return err
}

// consumersOf is the target for a stream's list of consumers.
type consumersOf struct{ stream *Stream }

// consumer decodes the next consumer and adds it to the stream.
func (d *decoder) consumer(stream *Stream) error {
	d.commas = 0
	var c Consumer
	if err := d.json.Decode(&c); err != nil {
		return err
	}

	stream.AddConsumer(c)
	if c.isEphemeral() {
		return d.retain(memlimit.SizeOf(&stream.Ephemeral[len(stream.Ephemeral)-1]))
	}
	return d.retain(elementBytes + memlimit.SizeOf(&c))
}

func (d *decoder) retain(size int) error {
	err := d.charge(size)
	if err == nil {
		d.retained += size
	}
	return err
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
		if err := d.retain(elementBytes); err != nil {
			return err
		}
		var zero T
		*list = append(*list, zero)
		return d.value(&(*list)[len(*list)-1])
	})
}

// each calls next for every member of the object or array that starts with open. It treats null as empty.
func (d *decoder) each(open json.Delim, next func() error) error {
	token, err := d.json.Token()
	if err != nil {
		return err
	}
	if token == nil {
		return nil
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
