package settled

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
)

// AssignmentsAPI queries the meta leader, which knows every stream and consumer, wherever it is placed.
type AssignmentsAPI interface {
	// AssignedNames returns the names of an account's streams or, if stream is set, of that stream's consumers.
	AssignedNames(ctx context.Context, account, stream string) ([]string, error)
	// Assignments returns the details of those that have a leader, or whose servers are all offline.
	Assignments(ctx context.Context, account, stream string) ([]monitorapi.Assignment, error)
	// StoredAccounts returns the IDs of the accounts in the resolver.
	StoredAccounts(ctx context.Context) ([]string, error)
}

// Stranded lists the file streams and durable consumers of which no responding server has a usable replica.
type Stranded []StrandedGroup

// A StrandedGroup is a stream, or a consumer of a stream that is not stranded itself.
type StrandedGroup struct {
	// Name is account/stream or account/stream/consumer.
	Name       string
	IsConsumer bool
	// Servers has its members. It is nil if they are not all known.
	Servers []string
}

// On returns the names of the streams and consumers that may be on the server.
func (s Stranded) On(server string) (streams, consumers []string) {
	for _, group := range s {
		if group.Servers != nil && !(PlacedGroup{Servers: group.Servers}).Includes(server) {
			continue
		}

		if group.IsConsumer {
			consumers = append(consumers, group.Name)
		} else {
			streams = append(streams, group.Name)
		}
	}
	return streams, consumers
}

// A Census compares what the meta leader has assigned with what the responding servers store. Unlike the last report of
// a server that is down, it covers everything that was created until that server stopped.
type Census struct {
	Monitor MonitorAPI
	Leader  AssignmentsAPI
	// Responding has at least one server, and only servers with JetStream up.
	Responding []Target
	// HasResolver is true if the accounts are JWTs. A server loads such an account only when it needs it.
	HasResolver bool
}

// accountReplicas is what the responding servers store of one account.
type accountReplicas struct {
	name string
	// consumers has an entry for each stream, with the names of its consumers.
	consumers map[string][]string
	// copying has the members of each stream that has lost its leader while its members changed.
	copying map[string][]string
}

// FindStranded returns an error unless the result is complete.
func (c Census) FindStranded(ctx context.Context) (Stranded, error) {
	accounts, err := c.readReplicas(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.addUnloaded(ctx, accounts); err != nil {
		return nil, err
	}

	// Each scope is the streams of an account, or the consumers of a stream.
	var scopes []Group
	var stranded Stranded
	for id, account := range accounts {
		scopes = append(scopes, Group{Account: id})
		for stream := range account.consumers {
			scopes = append(scopes, Group{Account: id, Stream: stream})
		}
		for stream, members := range account.copying {
			stranded = append(stranded, StrandedGroup{Name: account.name + "/" + stream, Servers: members})
		}
	}

	found := make([]Stranded, len(scopes))
	queries, ctx := errgroup.WithContext(ctx)
	queries.SetLimit(maxConcurrent)
	for i, scope := range scopes {
		queries.Go(func() (err error) {
			found[i], err = c.findIn(ctx, scope, accounts[scope.Account])
			return err
		})
	}
	if err := queries.Wait(); err != nil {
		return nil, err
	}
	return append(stranded, slices.Concat(found...)...), nil
}

// readReplicas returns the accounts that the responding servers have loaded, by ID.
func (c Census) readReplicas(ctx context.Context) (map[string]accountReplicas, error) {
	accounts := map[string]accountReplicas{}
	for _, target := range c.Responding {
		total := 1 // until the first page reports it
		for offset := 0; offset < total; offset += accountsPerPage {
			page, err := c.Monitor.Jsz(ctx, target.At, offset, accountsPerPage)
			if err != nil {
				return nil, err
			}

			total = page.Total
			for _, account := range page.Accounts {
				if _, seen := accounts[account.ID]; !seen {
					accounts[account.ID] = accountReplicas{account.Name, map[string][]string{}, map[string][]string{}}
				}
				accounts[account.ID].add(account.Streams)
			}
		}
	}
	return accounts, nil
}

func (a accountReplicas) add(streams []monitorapi.Stream) {
	for _, stream := range streams {
		names := lists.Map(stream.Consumers, func(consumer monitorapi.Consumer) string { return consumer.Name })
		ephemeral := lists.Map(stream.Ephemeral, func(consumer monitorapi.EphemeralConsumer) string { return consumer.Name })
		a.consumers[stream.Name] = slices.Concat(a.consumers[stream.Name], names, ephemeral)

		if group := stream.Cluster; group != nil && group.Desired != nil && group.Leader == "" {
			a.copying[stream.Name] = peerNames(group.Replicas)
		}
	}
}

func peerNames(peers []monitorapi.Peer) []string {
	return lists.Map(peers, func(peer monitorapi.Peer) string { return peer.Name })
}

// addUnloaded adds the accounts that have streams, although no responding server runs JetStream for them.
func (c Census) addUnloaded(ctx context.Context, accounts map[string]accountReplicas) error {
	api, ok := c.Monitor.(AccountsAPI)
	if !ok {
		return nil
	}

	at := c.Responding[0].At
	ids, err := api.Accountz(ctx, at)
	if err != nil {
		return err
	}
	if c.HasResolver {
		stored, err := c.Leader.StoredAccounts(ctx)
		if err != nil {
			return err
		}
		ids = append(ids, stored...)
	}

	for _, id := range lists.Unique(ids) {
		if _, loaded := accounts[id]; loaded {
			continue
		}

		// This check looks the account up in the meta group's assignments.
		health, err := api.AccountHealthz(ctx, at, id)
		if err != nil {
			return err
		}
		hasNoStreams := slices.ContainsFunc(health.Errors, func(e monitorapi.HealthError) bool {
			return e.Stream == "" && strings.HasSuffix(e.Error, "not found")
		})
		if !hasNoStreams {
			accounts[id] = accountReplicas{name: id}
		}
	}
	return nil
}

// findIn returns the stranded streams of an account, or the stranded consumers of a stream.
func (c Census) findIn(ctx context.Context, scope Group, account accountReplicas) (Stranded, error) {
	isConsumer := scope.Stream != ""
	prefix := account.name + "/"
	stored := slices.Collect(maps.Keys(account.consumers))
	if isConsumer {
		prefix += scope.Stream + "/"
		stored = account.consumers[scope.Stream]
	}

	names, err := c.Leader.AssignedNames(ctx, scope.Account, scope.Stream)
	if err != nil && isConsumer && strings.HasSuffix(err.Error(), "stream not found") { // it has just been deleted
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	absent := sets.New(names...).Delete(stored...)
	if absent.Len() == 0 {
		return nil, nil
	}

	assignments, err := c.Leader.Assignments(ctx, scope.Account, scope.Stream)
	if err != nil {
		return nil, err
	}

	var stranded Stranded
	var unnamed int // an ephemeral consumer whose name the server chose is listed without it while it is offline
	for _, a := range assignments {
		name := cmp.Or(a.Name, a.Config.Name, a.Config.Durable)
		if name == "" {
			unnamed++
		}

		survivesRestart := !a.IsInMemory() && (!isConsumer || a.Config.Durable != "")
		if absent.Has(name) && survivesRestart {
			stranded = append(stranded, c.strandedGroup(prefix+name, isConsumer, a)...)
		}
		absent.Delete(name)
	}

	if absent.Len() > unnamed { // they may have been deleted meanwhile
		names, err = c.Leader.AssignedNames(ctx, scope.Account, scope.Stream)
		if err != nil {
			return nil, err
		}
		absent = absent.Intersection(sets.New(names...))
	}

	if absent.Len() > unnamed {
		return nil, fmt.Errorf("the meta leader does not report where %s%s is", prefix, sets.List(absent)[0])
	}
	return stranded, nil
}

// strandedGroup returns the group, unless it has been created on a responding server since that was read.
func (c Census) strandedGroup(name string, isConsumer bool, a monitorapi.Assignment) Stranded {
	leader := a.Cluster.Leader
	if slices.ContainsFunc(c.Responding, func(t Target) bool { return t.Name == leader }) {
		return nil
	}

	members := peerNames(a.Cluster.Replicas)
	if leader != "" { // it is in another NATS cluster, or on a server that only the controller cannot reach
		members = append(members, leader)
	}
	if len(members) < a.Config.Replicas {
		members = nil
	}
	return Stranded{{Name: name, IsConsumer: isConsumer, Servers: members}}
}
