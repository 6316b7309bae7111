package inventory

import (
	"context"
	"errors"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/jswire"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/placement"
)

// AccountOfUser asks the server for the account of the connected user.
func AccountOfUser(ctx context.Context, send jswire.Transport) (string, error) {
	var user struct {
		Data struct {
			Account string `json:"account"`
		} `json:"data"`
	}
	if err := send.Request(ctx, "$SYS.REQ.USER.INFO", nil, &user); err != nil {
		return "", err
	}

	if user.Data.Account == "" {
		return "", errors.New("the server did not report the user's account")
	}
	return user.Data.Account, nil
}

// Account observes the groups of the connected account, which has the given name, in one NATS cluster. It finds only
// servers that store one of them.
func Account(ctx context.Context, send jswire.Transport, cluster, name string) (*Snapshot, error) {
	s := newSnapshot()
	account := monitorapi.Account{ID: name, Name: name}
	verdict, err := settled.CheckAccount(ctx, func() (monitorapi.Account, error) {
		var err error
		account.Streams, s.Missing, err = listStreams(ctx, send, cluster)
		return account, err
	})
	if err != nil {
		return nil, err
	}

	s.Account = account.ID
	s.addAccount(eachLeader, account)
	servers := sets.New[string]()
	for _, g := range s.groups {
		servers.Insert(g.Members...)
	}

	for name := range servers {
		s.Servers = append(s.Servers, placement.Server{Name: name})
	}
	return s.finish(verdict), nil
}

// listStreams returns the streams in a NATS cluster with their consumers, and describes those that did not reply.
func listStreams(
	ctx context.Context, send jswire.Transport, cluster string,
) (streams []monitorapi.Stream, missing []string, err error) {
	missingStreams, err := jswire.List(ctx, send, "$JS.API.STREAM.LIST", func(s monitorapi.Stream) {
		if s.Config != nil && s.Cluster != nil && s.Cluster.Name == cluster {
			s.Name = s.Config.Name
			streams = append(streams, s)
		}
	})
	if err != nil {
		return nil, nil, err
	}

	missingConsumers := make([][]string, len(streams))
	err = forEach(ctx, len(streams), func(i int) (err error) {
		if s := &streams[i]; s.State.Consumers > 0 {
			missingConsumers[i], err = jswire.List(ctx, send, "$JS.API.CONSUMER.LIST."+s.Name, s.AddConsumer)
		}
		return err
	})

	for _, name := range append(slices.Concat(missingConsumers...), missingStreams...) {
		missing = append(missing, name+" is unavailable")
	}
	return streams, missing, err
}
