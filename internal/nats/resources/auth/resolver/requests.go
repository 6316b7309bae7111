package resolver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/sysapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/claims"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/auth/keys"
)

// Stored is the result of a lookup. Lookup replies do not identify their server.
type Stored struct {
	// JWTs has one entry per reply. An entry is empty if that server does not have the account.
	JWTs []string
	// Complete is true if every known full resolver replied.
	Complete bool
}

// Count returns the number of servers that replied with token.
func (s Stored) Count(token string) int {
	return lists.Count(s.JWTs, func(stored string) bool { return stored == token })
}

// Lookup returns the JWTs that the servers store for an account.
func (s *Servers) Lookup(ctx context.Context, account string) (Stored, error) {
	var stored Stored
	expected := s.fullResolvers()
	var exhausted error
	err := sysapi.Broadcast(ctx, s.conn, sysapi.ClaimsLookup(account), nil, func(data []byte) bool {
		exhausted = memlimit.Keep(ctx, len(data))
		if exhausted != nil {
			return true
		}
		stored.JWTs = append(stored.JWTs, string(data))
		return len(stored.JWTs) >= expected
	})
	err = cmp.Or(exhausted, err)
	stored.Complete = err == nil && len(stored.JWTs) >= expected && len(s.Silent()) == 0
	return stored, err
}

// Push sends an account JWT to every server. A server before 2.15.4 overwrites its stored JWT even if the new one is
// older or has an untrusted signer, so the caller must first check Lookup and Trust.
func (s *Servers) Push(ctx context.Context, token string) (Failures, error) {
	replies, err := s.gather(ctx, sysapi.ClaimsUpdate, []byte(token))
	return s.failures(replies), err
}

// Delete removes accounts from every server and disconnects their clients. It is idempotent.
func (s *Servers) Delete(ctx context.Context, signer keys.Key, accounts []string) (Failures, error) {
	replies, err := s.requestDelete(ctx, signer, accounts)
	return s.failures(replies), err
}

func (s *Servers) requestDelete(ctx context.Context, signer keys.Key, accounts []string) (map[string]reply, error) {
	request := jwt.NewGenericClaims(signer.Public)
	request.Data["accounts"] = accounts
	token, err := request.Encode(signer.Pair)
	if err != nil {
		return nil, fmt.Errorf("signing the delete request: %w", err)
	}
	return s.gather(ctx, sysapi.ClaimsDelete, []byte(token))
}

// A verdict is one server's response to a signing key.
type verdict int

const (
	unprobed verdict = iota
	trusted
	rejected
	// undisclosed means that the server does not allow deletes, and therefore did not check the key.
	undisclosed
)

// Trust describes which servers accept one of a NATS operator's signing keys.
type Trust struct {
	// Any is true if a server trusts the key.
	Any bool
	// All is true if, in addition, every known server was probed and none rejects the key.
	All       bool
	Rejecting []string
}

// Trust checks a signing key by sending a request to delete no accounts. It queries each server process only once.
func (s *Servers) Trust(ctx context.Context, signer keys.Key) (Trust, error) {
	// with returns the servers that have the given verdict on the key.
	with := func(wanted verdict) []string {
		return s.names(func(_ string, server member) bool {
			stored, _ := server.verdicts.Load(signer.Public)
			found, _ := stored.(verdict)
			return found == wanted
		})
	}

	if slices.ContainsFunc(with(unprobed), func(name string) bool { return s.members[name].responding }) {
		replies, err := s.requestDelete(ctx, signer, []string{})
		if err != nil {
			return Trust{}, err
		}

		for name, reply := range replies {
			if server := s.members[name]; server.id == reply.Server.ID {
				server.verdicts.Store(signer.Public, verdictOf(reply))
			}
		}
	}

	trust := Trust{Any: len(with(trusted)) > 0, Rejecting: with(rejected)}
	trust.All = trust.Any && len(trust.Rejecting) == 0 && len(with(unprobed)) == 0
	return trust, nil
}

func verdictOf(probe reply) verdict {
	switch {
	case probe.Error.Description == "":
		return trusted
	case strings.Contains(probe.Error.Description, "not trusted"):
		return rejected
	}
	return undisclosed
}

// Streams returns every replica of the streams of an account that has JetStream. It also returns an error if the list
// may be incomplete, which includes a server that cannot load the account and therefore reports none of its streams.
func (s *Servers) Streams(ctx context.Context, account string, withConsumers bool) ([]claims.Stream, error) {
	if account == "" {
		return nil, errors.New("the public key is unknown") // an empty filter would match every account
	}

	subject := sysapi.Ping("JSZ")
	request := fmt.Appendf(nil, `{"account":%q,"streams":true,"config":true,"consumer":%t}`, account, withConsumers)
	replies, err := s.gather(ctx, subject, request)
	if err == nil && slices.ContainsFunc(slices.Collect(maps.Values(replies)), lacksAccount) {
		// A server loads an account on first use. Listing its connections counts as a use, and JSZ does not.
		_, err = s.gather(ctx, sysapi.Ping("CONNZ"), fmt.Appendf(nil, `{"acc":%q,"limit":1}`, account))
		if err == nil {
			replies, err = s.gather(ctx, subject, request)
		}
	}
	if err != nil {
		return nil, err
	}

	failed := s.failures(replies)
	var streams []claims.Stream
	// The meta group still counts a server that has left the roster.
	peers := 0
	replied := 0

	for name, reply := range replies {
		if lacksAccount(reply) {
			failed[name] = cmp.Or(failed[name], "has not loaded the account")
		}
		if size := reply.Data.Meta.Size; size > 0 {
			peers = max(peers, size)
			replied = replied + 1
		}
		for _, details := range reply.Data.Accounts {
			streams = append(streams, details.Streams...)
		}
	}

	if len(failed) > 0 {
		err = errors.New(failed.String())
	} else if replied < peers {
		err = fmt.Errorf("%d of %d JetStream servers replied", replied, peers)
	}
	return streams, err
}

// JetStreamAccounts returns the accounts that a server has loaded with JetStream. It can repeat them.
func (s *Servers) JetStreamAccounts(ctx context.Context) (accounts []string, err error) {
	replies, err := s.gather(ctx, sysapi.Ping("JSZ"), []byte(`{"accounts":true}`))
	for _, reply := range replies {
		for _, details := range reply.Data.Accounts {
			accounts = append(accounts, details.ID)
		}
	}
	return accounts, err
}

// lacksAccount reports whether a JSZ reply has no data for the account, although the server started with JetStream.
func lacksAccount(r reply) bool {
	return len(r.Data.Accounts) == 0 && (r.Server.JetStream || !r.Data.Disabled)
}

// CountClients returns the number of an account's connections, without the leaf nodes among the oldest that each server
// lists. A small page makes the request cheap, and the result an upper bound.
func (s *Servers) CountClients(ctx context.Context, account string, page int) (count int64, err error) {
	replies, err := s.gather(ctx, sysapi.Ping("CONNZ"), fmt.Appendf(nil, `{"acc":%q,"limit":%d}`, account, page))
	for _, reply := range replies {
		count += reply.Data.Total
		for _, connection := range reply.Data.Connections {
			if connection.Kind == "Leafnode" {
				count--
			}
		}
	}
	return count, err
}

// Kick closes the connections of one user key and returns how many it found. The user is known to be disconnected only
// when a call returns zero and no error.
func (s *Servers) Kick(ctx context.Context, account, user string) (int, error) {
	if account == "" || user == "" {
		return 0, errors.New("the public key is unknown") // an empty filter would match every connection
	}

	replies, err := s.gather(ctx, sysapi.Ping("CONNZ"), fmt.Appendf(nil, `{"acc":%q,"user":%q}`, account, user))
	if err != nil {
		return 0, err
	}

	found := 0
	for _, reply := range replies {
		for _, connection := range reply.Data.Connections {
			found++
			// The reply is irrelevant, because the next call verifies the result.
			err := sysapi.Broadcast(ctx, s.conn, sysapi.Kick(reply.Server.ID),
				fmt.Appendf(nil, `{"cid":%d}`, connection.CID), func([]byte) bool { return true })
			if err != nil {
				return found, err
			}
		}
	}

	if failed := s.failures(replies); len(failed) > 0 {
		return found, errors.New(failed.String())
	}
	return found, nil
}
