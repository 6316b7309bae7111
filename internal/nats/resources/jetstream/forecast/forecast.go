// Package forecast answers the JetStream API as an account would after the changes that a plan has seen so far. The
// controller's own code runs against it, and explains its refusals as it explains those of the servers.
//
// Reads go to the servers at most once. Writes never do: an empty server validates each configuration, and this package
// checks what depends on the account's other objects and its limits.
package forecast

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

// Servers describes what an account cannot read about its servers. A zero field is unknown.
type Servers struct {
	IsStandalone bool
	Members      int64
	// Cluster names the servers if they are only a part of a supercluster.
	Cluster string
	// MaxMemory and MaxFile are the store limits of each server, in bytes.
	MaxMemory, MaxFile int64
}

// A Source tells an Account about the present state.
type Source struct {
	// Live reaches the account. It is nil if the account does not exist yet.
	Live jswire.Transport
	// Limits, if set, replaces the account's present limits.
	Limits *jsapi.Account
	// Servers is called only for a change of a stream.
	Servers func(context.Context) (Servers, error)
}

// An Account is the planned state of one account. It is not safe for concurrent use.
type Account struct {
	// scratch reaches an empty standalone server.
	scratch jswire.Transport
	// inventories has the consumers of each stream, and the streams under "".
	inventories map[string]*inventory
	info        *jsapi.AccountInfo
	infoErr     error
}

// New returns an account without planned changes. scratch must reach an empty standalone server.
func New(scratch jswire.Transport) *Account {
	return &Account{scratch: scratch, inventories: map[string]*inventory{}}
}

// Over returns the account's JetStream API.
func (a *Account) Over(source Source) jswire.Transport {
	return func(ctx context.Context, subject string, body []byte) ([]byte, error) {
		reply, err := view{Account: a, Source: source}.serve(ctx, subject, body)
		if err != nil {
			return nil, err
		}
		return json.Marshal(reply)
	}
}

// A refusalError is the reply that the servers would give to a change.
type refusalError struct{ reply error }

func (e refusalError) Error() string { return e.reply.Error() }
func (e refusalError) Unwrap() error { return e.reply }

// IsRefusal reports whether the servers would refuse a change, as opposed to a read that has failed.
func IsRefusal(err error) bool {
	_, found := errors.AsType[refusalError](err)
	return found
}

// A view is an Account with its source.
type view struct {
	*Account
	Source
}

// request has the fields of all request bodies, except those that are a stream's configuration.
type request struct {
	Subject        string        `json:"subject"`
	SubjectsFilter string        `json:"subjects_filter"`
	Action         string        `json:"action"`
	Config         config.Config `json:"config"`
}

func (v view) serve(ctx context.Context, subject string, body []byte) (any, error) {
	var in request
	_ = json.Unmarshal(body, &in) // most requests have no body
	const tokens = 4
	parts := append(strings.Split(strings.TrimPrefix(subject, "$JS.API."), "."), make([]string, tokens)...)
	stream, consumer := parts[2], parts[3]

	switch parts[0] + " " + parts[1] {
	case "INFO ":
		return v.readInfo(ctx)
	case "STREAM INFO":
		if in.SubjectsFilter != "" && v.Live != nil {
			reply, err := v.Live(ctx, subject, body)
			return json.RawMessage(reply), err
		}
		return v.require(ctx, "", stream)
	case "CONSUMER INFO":
		return v.require(ctx, stream, consumer)
	case "STREAM LIST", "CONSUMER LIST":
		return v.page(ctx, stream, in.Subject)
	case "STREAM CREATE", "STREAM UPDATE":
		if err := json.Unmarshal(body, &in.Config); err != nil {
			return nil, err
		}
		return v.putStream(ctx, stream, in.Config)
	case "CONSUMER CREATE":
		return v.putConsumer(ctx, stream, consumer, in)
	case "CONSUMER DELETE":
		return struct{}{}, v.deleteConsumer(ctx, stream, consumer)
	case "CONSUMER PAUSE":
		return struct{}{}, nil
	}
	return nil, fmt.Errorf("the effect of a request to %s cannot be predicted", subject)
}

// readInfo returns the account's limits, and the API level of its servers.
func (v view) readInfo(ctx context.Context) (jsapi.AccountInfo, error) {
	var info jsapi.AccountInfo
	info.API.Level = math.MaxInt32
	info.Limits = jsapi.Limits{MaxMemory: -1, MaxStorage: -1}
	if v.Live != nil {
		live, err := v.readLiveInfo(ctx)
		switch {
		case err == nil:
			info = *live
		case !jswire.HasCode(err, jswire.CodeNotEnabled):
			return info, err
		case v.Limits == nil:
			return info, refusalError{reply: err}
		}
	}

	if v.Limits != nil {
		info.Account = *v.Limits
	}
	return info, nil
}

func (v view) readLiveInfo(ctx context.Context) (*jsapi.AccountInfo, error) {
	if v.info != nil || v.infoErr != nil {
		return v.info, v.infoErr
	}

	info, err := jsapi.Client{Transport: v.Live}.Account(ctx)
	if ctx.Err() == nil { // the next caller may have more time
		v.info = &info
		v.infoErr = err
	}
	return &info, err
}

// explainSilence interprets the error of a read. An account without JetStream answers only $JS.API.INFO. The result is
// nil if the plan enables JetStream there, so that the account is empty.
func (v view) explainSilence(ctx context.Context, err error) error {
	if !errors.Is(err, nats.ErrNoResponders) {
		return err
	}

	_, infoErr := v.readLiveInfo(ctx)
	if _, isReply := errors.AsType[*jswire.Error](infoErr); !isReply {
		return err
	}
	_, err = v.readInfo(ctx)
	return err
}

// page returns the reply to a list request. subject, if set, selects the streams that overlap with it.
func (v view) page(ctx context.Context, stream, subject string) (any, error) {
	all, missing, err := v.list(ctx, stream)
	if subject != "" {
		all = slices.DeleteFunc(all, func(info *jsapi.Info) bool { return !overlaps(info.Config, subject) })
	}

	field := "consumers"
	if stream == "" {
		field = "streams"
	}
	return map[string]any{field: all, "missing": missing}, err
}

func overlaps(stream config.Config, subject string) bool {
	return slices.ContainsFunc(stream.Texts("subjects"), func(own string) bool { return wildcard.Overlap(own, subject) })
}
