package inventory

import (
	"context"
	"errors"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/placement"
)

// AccountOfUser asks the server for the account of the connected user.
func AccountOfUser(ctx context.Context, send jsapi.Transport) (string, error) {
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
func Account(ctx context.Context, send jsapi.Transport, cluster, name string) (*Snapshot, error) {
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
	ctx context.Context, send jsapi.Transport, cluster string,
) (streams []monitorapi.Stream, missing []string, err error) {
	all, err := list(ctx, send, "$JS.API.STREAM.LIST")
	if err != nil {
		return nil, nil, err
	}

	streams = slices.DeleteFunc(all.Streams, func(s monitorapi.Stream) bool {
		return s.Config == nil || s.Cluster == nil || s.Cluster.Name != cluster
	})

	consumers := make([]listing, len(streams))
	err = forEach(ctx, len(streams), func(i int) (err error) {
		if streams[i].State.Consumers > 0 {
			consumers[i], err = list(ctx, send, "$JS.API.CONSUMER.LIST."+streams[i].Config.Name)
		}
		streams[i].Name = streams[i].Config.Name
		for _, consumer := range consumers[i].Consumers {
			streams[i].AddConsumer(consumer)
		}
		return err
	})

	for _, listed := range slices.Concat(consumers, []listing{all}) {
		for _, name := range listed.Missing {
			missing = append(missing, name+" is unavailable")
		}
	}
	return streams, missing, err
}

// maxItems bounds paging.
const maxItems = 1 << 18

type listing struct {
	Error     *jsapi.Error          `json:"error"`
	Total     int                   `json:"total"`
	Limit     int                   `json:"limit"`
	Streams   []monitorapi.Stream   `json:"streams"`
	Consumers []monitorapi.Consumer `json:"consumers"`
	Missing   []string              `json:"missing"`
}

// list reads all pages of a stream or consumer list.
func list(ctx context.Context, send jsapi.Transport, subject string) (all listing, err error) {
	for offset := 0; offset < maxItems; {
		var page listing
		if err := send.Request(ctx, subject, map[string]int{"offset": offset}, &page); err != nil {
			return all, err
		}
		if page.Error != nil {
			return all, page.Error
		}

		all.Streams = append(all.Streams, page.Streams...)
		all.Consumers = append(all.Consumers, page.Consumers...)
		all.Missing = append(all.Missing, page.Missing...)
		offset += page.Limit
		if page.Limit <= 0 || offset >= page.Total {
			break
		}
	}
	return all, nil
}
