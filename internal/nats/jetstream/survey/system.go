package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/nats-io/nats.go"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/placement"
)

const accountsPerPage = 256

// System observes all accounts through the system account.
type System struct {
	Send jsapi.Transport
	// ServerID identifies the connected server.
	ServerID string
}

// report is a JSZ, STATSZ or HEALTHZ reply.
type report struct {
	Error  *jsapi.Error `json:"error"`
	Server struct {
		Name    string   `json:"name"`
		ID      string   `json:"id"`
		Cluster string   `json:"cluster"`
		Domain  string   `json:"domain"`
		Tags    []string `json:"tags"`
	} `json:"server"`
	Stats struct {
		Routes []jsapi.Peer `json:"routes"`
	} `json:"statsz"`
	Data jsz `json:"data"`
}

type jsz struct {
	// Status and Error are set only in a HEALTHZ reply.
	Status string `json:"status"`
	Error  string `json:"error"`

	// Meta is empty until the server has recovered its streams.
	Meta     jsapi.Cluster `json:"meta_cluster"`
	Total    int           `json:"total"`
	Accounts []struct {
		ID      string   `json:"id"`
		Streams []stream `json:"stream_detail"`
	} `json:"account_details"`

	Memory          int64 `json:"memory"`
	Storage         int64 `json:"storage"`
	ReservedMemory  int64 `json:"reserved_memory"`
	ReservedStorage int64 `json:"reserved_storage"`
	HAAssets        int64 `json:"ha_assets"`
	Config          struct {
		MaxMemory  int64  `json:"max_memory"`
		MaxStorage int64  `json:"max_storage"`
		UniqueTag  string `json:"unique_tag"`
	} `json:"config"`
	Limits struct {
		MaxHAAssets int64 `json:"max_ha_assets"`
	} `json:"limits"`
}

func (r report) server() placement.Server {
	d := r.Data
	return placement.Server{
		Name: r.Server.Name, ID: r.Server.ID, Cluster: r.Server.Cluster, Tags: r.Server.Tags,
		Capacity: &placement.Capacity{
			Memory:    d.Config.MaxMemory - max(d.Memory, d.ReservedMemory),
			Storage:   d.Config.MaxStorage - max(d.Storage, d.ReservedStorage),
			Groups:    max(cmp.Or(max(d.Limits.MaxHAAssets, 0), math.MaxInt64)-d.HAAssets, 0),
			UniqueTag: d.Config.UniqueTag,
		},
	}
}

// Cluster observes the streams and consumers in the connected server's NATS cluster. known names the servers that were
// in it earlier, because the meta group does not report the cluster of an offline server.
func (s System) Cluster(ctx context.Context, known []string) (*Snapshot, error) {
	return sample(ctx, func() (*Snapshot, error) {
		r, err := s.begin(ctx)
		if err != nil {
			return nil, err
		}
		stats, err := r.query(ctx, "STATSZ", r.entry.Server.Name, nil)
		if err != nil {
			return nil, err
		}
		local := sets.New(known...).Insert(stats.Server.Name)
		for _, route := range stats.Stats.Routes {
			local.Insert(route.Name)
		}
		members := slices.DeleteFunc(r.metaMembers(ctx), func(p jsapi.Peer) bool { return !local.Has(p.Name) })
		return r.readServers(ctx, members, true), nil
	})
}

// Supercluster observes the streams, but not the consumers, on every member of the meta group.
func (s System) Supercluster(ctx context.Context) (*Snapshot, error) {
	r, err := s.begin(ctx)
	if err != nil {
		return nil, err
	}
	return r.readServers(ctx, r.metaMembers(ctx), false), nil
}

// CheckLoaded returns an error unless the servers of a NATS cluster have loaded every stream that is assigned to them.
// JSZ omits the streams of an account that a server cannot resolve or has disabled, and only HEALTHZ reports them.
func (s System) CheckLoaded(ctx context.Context, servers []placement.Server, cluster string) error {
	r, err := s.begin(ctx)
	if err != nil {
		return err
	}
	return forEach(ctx, len(servers), func(i int) error {
		if servers[i].Cluster != cluster {
			return nil
		}
		health, err := r.query(ctx, "HEALTHZ", servers[i].Name, nil)
		if err != nil {
			return fmt.Errorf("cannot query %s, for which the user must be allowed to publish to "+
				"$SYS.REQ.SERVER.PING.HEALTHZ: %w", servers[i].Name, err)
		}
		if health.Data.Status != "ok" {
			return fmt.Errorf("%s reports %q", servers[i].Name, health.Data.Error)
		}
		return nil
	})
}

// A reader builds one snapshot.
type reader struct {
	send jsapi.Transport
	// entry is the report of the connected server.
	entry report

	mu       sync.Mutex
	snapshot *Snapshot
}

func (s System) begin(ctx context.Context) (*reader, error) {
	r := &reader{send: s.Send, snapshot: newSnapshot()}
	err := s.Send.Request(ctx, "$SYS.REQ.SERVER."+s.ServerID+".JSZ", nil, &r.entry)
	if errors.Is(err, nats.ErrNoResponders) {
		err = errors.New("the connection's user is not in the system account")
	}
	return r, err
}

func (r *reader) query(ctx context.Context, endpoint, server string, options map[string]any) (out report, err error) {
	body := map[string]any{"server_name": server, "domain": r.entry.Server.Domain, "exact_match": true}
	maps.Copy(body, options)
	if err = r.send.Request(ctx, "$SYS.REQ.SERVER.PING."+endpoint, body, &out); err == nil && out.Error != nil {
		err = out.Error
	}
	return out, err
}

// metaMembers returns the members of the meta group according to its leader.
func (r *reader) metaMembers(ctx context.Context) []jsapi.Peer {
	problem := "the meta group has no leader"
	if name := r.entry.Data.Meta.Leader; name != "" {
		leader, err := r.query(ctx, "JSZ", name, nil)
		if err != nil {
			problem = fmt.Sprintf("cannot query the meta leader %s: %v", name, err)
		} else if leader.Data.Meta.Leader == name {
			return append(leader.Data.Meta.Replicas, jsapi.Peer{Name: name})
		}
	}
	r.snapshot.Missing = append(r.snapshot.Missing, problem)
	return nil
}

func (r *reader) readServers(ctx context.Context, members []jsapi.Peer, consumers bool) *Snapshot {
	s := r.snapshot
	for _, member := range members {
		if member.Offline {
			s.Missing = append(s.Missing, member.Name+" is offline")
		}
	}
	if len(s.Missing) == 0 {
		read := func(i int) error { return r.readServer(ctx, members[i].Name, consumers) }
		if err := forEach(ctx, len(members), read); err != nil {
			s.Missing = append(s.Missing, err.Error())
		}
	}
	return s.finish()
}

func (r *reader) readServer(ctx context.Context, name string, consumers bool) error {
	for offset := 0; offset < maxItems; offset += accountsPerPage {
		page, err := r.query(ctx, "JSZ", name, map[string]any{
			"streams": true, "config": true, "consumer": consumers, "offset": offset, "limit": accountsPerPage,
		})
		if err != nil {
			return fmt.Errorf("cannot query %s: %w", name, err)
		}
		if page.Data.Meta.Leader == "" {
			return fmt.Errorf("%s has no contact with the meta leader", name)
		}
		r.addPage(page, offset == 0)
		if offset+accountsPerPage >= page.Data.Total {
			return nil
		}
	}
	return fmt.Errorf("%s has too many accounts", name)
}

func (r *reader) addPage(page report, first bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if first {
		r.snapshot.Servers = append(r.snapshot.Servers, page.server())
	}
	for _, account := range page.Data.Accounts {
		for _, one := range account.Streams {
			r.snapshot.addStream(page.Server.Name, account.ID, one)
		}
	}
}
