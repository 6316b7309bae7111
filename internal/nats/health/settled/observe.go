package settled

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/util/workqueue"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/fact"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/sleep"
	"github.com/holdfast-dev/holdfast/internal/nats/clients/monitorapi"
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
)

const (
	// accountsPerPage is how many accounts one request for groups covers.
	accountsPerPage = 1024
	// maxConcurrent limits how many servers one observation queries at a time.
	maxConcurrent = 8
	// revisionKey is the server_metadata key under which a server reports the revision of its configuration.
	revisionKey = "config_revision"
)

// MonitorAPI queries a server. monitorapi.Client implements it over HTTP and sysapi.Client over the system account.
type MonitorAPI interface {
	// Varz returns information about the server process. at is Target.At.
	Varz(ctx context.Context, at string) (monitorapi.Varz, error)
	// Jsz returns the Raft groups of up to limit accounts, starting at offset.
	Jsz(ctx context.Context, at string, offset, limit int) (monitorapi.Jsz, error)
}

// WithJetStream makes Observe and Check read the Raft groups and the health of each server.
const WithJetStream = true

// Observe queries the targets concurrently, including their Raft groups and health if jetstream is true. A target
// that cannot be read has an unknown Answer.
func Observe(ctx context.Context, api MonitorAPI, targets []Target, jetstream bool) Observation {
	observed, release := newReader(api, jetstream).observeLeased(ctx, targets)
	release()
	return observed
}

// observeLeased is like Observe, but the result counts against the memory budget until the returned function is called.
func (r reader) observeLeased(ctx context.Context, targets []Target) (Observation, func()) {
	ctx, lease := memlimit.Open(ctx)
	return r.observe(ctx, targets), lease.Release
}

// reader holds the parameters of one observation.
type reader struct {
	api       MonitorAPI
	jetstream bool
	page      int       // accounts per request
	health    HealthAPI // nil skips the health checks
	// silent has the servers that an earlier poll could not read. They are not queried again, which could take seconds.
	silent map[string]Server
}

func newReader(api MonitorAPI, jetstream bool) reader {
	health, _ := api.(HealthAPI)
	return reader{api: api, jetstream: jetstream, page: accountsPerPage, health: health}
}

func (r reader) observe(ctx context.Context, targets []Target) Observation {
	o := Observation{JetStream: r.jetstream, Servers: make([]Server, len(targets))}
	workqueue.ParallelizeUntil(context.WithoutCancel(ctx), maxConcurrent, len(targets), func(i int) {
		o.Servers[i] = r.observeServer(ctx, targets[i])
	})
	o.RemoteMeta = r.readRemoteMeta(ctx, o)
	return o
}

// observeServer returns a complete answer or an unknown one, never a partial result.
func (r reader) observeServer(ctx context.Context, target Target) Server {
	if server, isSilent := r.silent[target.Name]; isSilent {
		return server
	}

	server := Server{Name: target.Name, ContainerStart: target.ContainerStart}
	answer, err := r.query(ctx, target)
	if err == nil {
		server.Answer = fact.Known(answer)
		return server
	}

	server.Answer = fact.Unknown[Answer](err.Error())
	var other otherNameError
	switch {
	case errors.Is(err, monitorapi.ErrTooLarge):
		server.Cause = "its JetStream report exceeds the controller's size limit"
	case errors.Is(err, memlimit.ErrExhausted):
		server.Cause = "its JetStream report does not fit in the controller's memory budget (raise its memory limit)"
	case errors.As(err, &other):
		server.Cause = fmt.Sprintf("a different server, %q, responds at its address", string(other))
	}
	return server
}

// otherNameError holds the unexpected name that a server reported.
type otherNameError string

func (e otherNameError) Error() string { return fmt.Sprintf("it answers as %q", string(e)) }

var errNoAddress = errors.New("it has no address yet")

func (r reader) query(ctx context.Context, target Target) (Answer, error) {
	if target.At == "" {
		return Answer{}, errNoAddress
	}

	varz, err := r.api.Varz(ctx, target.At)
	if err != nil {
		return Answer{}, err
	}
	if varz.Name != target.Name {
		return Answer{}, fmt.Errorf("%s: %w", target.At, otherNameError(varz.Name))
	}

	answer := Answer{ServerFacts: ServerFacts{
		ID:                   varz.ID,
		Version:              varz.Version,
		ConfigRevision:       varz.Metadata[revisionKey],
		Start:                varz.Start,
		Uptime:               max(0, varz.Now.Sub(varz.Start)), // its clock may have been set back
		Remotes:              varz.Remotes,
		ConfigDigest:         varz.ConfigDigest,
		ClientCertNotAfter:   varz.CertificateNotAfter,
		RouteCertNotAfter:    varz.Cluster.CertificateNotAfter,
		ListenerCertNotAfter: varz.ListenerExpiry(),
		Gateway:              varz.Gateway.Port != 0,
		Cordoned:             slices.Contains(varz.Tags, monitorapi.TagCordoned),
		AccountsRevision:     varz.Metadata[AccountsRevisionKey],
		Zone:                 zoneOf(varz.Tags),
	}}
	if r.jetstream {
		if err := r.readJetStream(ctx, target, &answer); err != nil {
			return Answer{}, err
		}
	}
	return answer, nil
}

// readJetStream adds a server's groups and health to its answer.
func (r reader) readJetStream(ctx context.Context, target Target, into *Answer) error {
	var checks monitorapi.Healthz
	var unchecked error
	if r.health != nil {
		checks, unchecked = r.health.Healthz(ctx, target.At)
	}
	if err := r.readGroups(ctx, target, into); err != nil {
		return err
	}
	into.Health = summarizeHealth(checks, unchecked, into.Reports)
	into.JetStreamUp = into.JetStreamUp && !into.Health.AccountMissing
	return nil
}

var (
	errOtherProcess = errors.New("the process was replaced while it was read")
	errMoved        = errors.New("the accounts changed while they were read")
)

// readGroups reads all pages of a server's groups. Inconsistent pages are an error, because an account that moved
// between pages could be missed.
func (r reader) readGroups(ctx context.Context, target Target, into *Answer) error {
	at := target.At
	var total int
	var last string // the previous account ID; accounts are sorted by ID
	for offset := 0; offset == 0 || offset < total; offset += r.page {
		page, err := r.api.Jsz(ctx, at, offset, r.page)
		if err != nil {
			return err
		}

		if page.ServerID != into.ID {
			return fmt.Errorf("%s: %w", at, errOtherProcess)
		}
		if offset == 0 {
			total = page.Total
			into.JetStreamUp = !page.Disabled
			into.UniqueTag = page.Config.UniqueTag
			into.Memory = Store{Used: int64(page.Memory), Reserved: int64(page.ReservedMemory), Limit: page.Config.MaxMemory}
			into.File = Store{Used: int64(page.Storage), Reserved: int64(page.ReservedStorage), Limit: page.Config.MaxStorage}
			into.Consumers.DefaultLimit = page.GroupLimits.DefaultMaxConsumers
			into.addMeta(page.Meta)
		}

		if page.Total != total || len(page.Accounts) != min(r.page, total-offset) {
			return fmt.Errorf("%s: %w", at, errMoved)
		}
		for _, account := range page.Accounts {
			if account.ID <= last {
				return fmt.Errorf("%s: %w", at, errMoved)
			}
			last = account.ID
			into.addAccount(account)
			into.countConsumers(target.Name, account)
		}
	}

	byName := func(a, b loss.Item) int { return cmp.Compare(a.Name, b.Name) }
	slices.SortFunc(into.Unreplicated, byName)
	slices.SortFunc(into.InMemory, byName)
	slices.SortFunc(into.StandaloneConsumers, byName)
	return nil
}

func (a *Answer) addMeta(meta *monitorapi.Meta) {
	if meta == nil {
		return
	}
	a.KnowsMetaLeader = meta.Leader != ""
	a.MetaLog = meta.Log
	a.Reports = append(a.Reports, Report{Raft: true, Leader: meta.Leader, Members: meta.Replicas})
}

func (a *Answer) addAccount(account monitorapi.Account) {
	a.addLimits(account)
	if !a.hasMetaGroup() {
		a.Memory.Accounts += max(0, int64(account.MaxMemory))
		a.File.Accounts += max(0, int64(account.MaxStorage))
	}

	for _, stream := range account.Streams {
		group := Group{Account: account.ID, Stream: stream.Name}
		a.Streams = append(a.Streams, storedStream(account.ID, stream))
		a.addGroup(group, account.Name, stream.WantedReplicas(), stream.Cluster)
		report := &a.Reports[len(a.Reports)-1]
		report.IsNew = a.isNew(stream.Created)
		report.LastSeq = stream.State.LastSeq
		report.Empty = stream.State.Messages == 0
		report.Contents = contents(stream, a.Start.Add(a.Uptime))
		report.Contents.Overdue = a.isOverdue(stream)
		if deletesAcknowledged(stream) {
			report.Ephemeral = stream.Ephemeral
		}

		name := account.Name + "/" + stream.Name
		count := stream.State.Messages
		switch {
		case stream.IsUnreplicatedFile():
			a.Unreplicated = append(a.Unreplicated, loss.Exactly("stream", name, count, "message"))
		case stream.WantedReplicas() == 1:
			a.InMemory = append(a.InMemory, loss.Exactly("memory stream", name, count, "message"))
		}

		isMirror := stream.Config != nil && stream.Config.Mirror.Name != ""
		if stream.IsUnreplicatedFile() && !isMirror && !report.Raft && !report.Moving {
			a.Progress = append(a.Progress, StreamProgress{Group: group, Created: stream.Created, StreamState: stream.State})
		}

		a.addPredating(name, stream)
		for _, consumer := range stream.Consumers {
			if !a.hasMetaGroup() {
				a.StandaloneConsumers = append(a.StandaloneConsumers,
					loss.Whole("consumer", account.Name+"/"+stream.Name+"/"+consumer.Name))
			}
			if stream.WantedReplicas() > 1 && consumer.WantedReplicas(stream) == 1 {
				a.UnreplicatedConsumers = append(a.UnreplicatedConsumers, name+"/"+consumer.Name)
			}
			if stream.WantedReplicas() > 2 && consumer.WantedReplicas(stream) == 2 {
				a.TwoReplicaConsumers = append(a.TwoReplicaConsumers, name+"/"+consumer.Name)
			}
			group.Consumer = consumer.Name
			a.addGroup(group, account.Name, consumer.WantedReplicas(stream), consumer.Cluster)
			report := &a.Reports[len(a.Reports)-1]
			report.IsNew = a.isNew(consumer.Created)
			report.Passed = consumer.Delivered.Sequence
			report.Overrun = consumer.Overrun()
			if consumer.Delivered.Count > 0 { // a new consumer can start at any sequence
				report.Position = consumer.Delivered.Sequence
			}
		}
	}
}

// addPredating adds a stream to PredatingStreams and its consumers to PredatingConsumers, if they belong there.
func (a *Answer) addPredating(name string, stream monitorapi.Stream) {
	if stream.IsUnreplicatedFile() && stream.Created.Before(a.Start) {
		a.PredatingStreams = append(a.PredatingStreams, name)
	}

	endsWithProcess := stream.WantedReplicas() == 1 && !stream.IsUnreplicatedFile()
	for _, consumer := range stream.Consumers {
		if !endsWithProcess && consumer.WantedReplicas(stream) == 1 && consumer.Created.Before(a.Start) {
			a.PredatingConsumers = append(a.PredatingConsumers, name+"/"+consumer.Name)
		}
	}
}

func (a *Answer) addGroup(group Group, accountName string, size int, seen *monitorapi.Group) {
	report := Report{Group: group, AccountName: accountName, Replicas: size}
	if seen != nil {
		report.Raft = seen.RaftGroup != ""
		report.Leader = seen.Leader
		report.Members = seen.Replicas
		report.Moving = seen.Desired != nil
		report.RaftGroup = seen.RaftGroup
	}
	a.Reports = append(a.Reports, report)
}

const (
	// maxPolls and pollInterval limit Check to about one second of waiting.
	maxPolls     = 6
	pollInterval = 200 * time.Millisecond
)

// Check observes the cluster and returns its verdict. While the worst problem is a leaderless or lagging group, or
// replicas differ by more than is tolerated, it polls for about a second and merges the observations; see
// Observation.Merge. It also reads a second time if a restart would delete an overdue message.
func Check(
	ctx context.Context, api MonitorAPI, targets []Target, jetstream bool, tolerated ...v1beta1.ToleratedDifference,
) Verdict {
	r := newReader(api, jetstream)
	r.silent = map[string]Server{}
	tolerances := replicas.Tolerances(tolerated)
	return poll(ctx, func() (Observation, func()) {
		observed, release := r.observeLeased(ctx, targets)
		observed.Tolerances = tolerances
		endedEarly := func(server Server) bool {
			answer, _ := server.Answer.Get()
			return answer.Health.endedEarly()
		}
		if !slices.ContainsFunc(observed.Servers, endedEarly) { // the later polls reuse complete health checks
			r.health = nil
		}
		for _, server := range observed.Servers {
			if _, answers := server.Answer.Get(); !answers {
				r.silent[server.Name] = server
			}
		}
		return observed, release
	})
}

// CheckAccount is like Check for a client that can only list the streams and consumers of its own account. Such a list
// has the report of each group's leader, which includes the replicas that are still copying messages. It does not show
// the meta group or write errors.
func CheckAccount(ctx context.Context, list func() (monitorapi.Account, error)) (Verdict, error) {
	var err error
	verdict := poll(ctx, func() (Observation, func()) {
		var account monitorapi.Account
		account, err = list()
		return fromLeaders(account), func() {}
	})
	return verdict, err
}

// fromLeaders returns an observation in which each server reports the groups that it leads.
func fromLeaders(account monitorapi.Account) Observation {
	var listed Answer
	listed.addAccount(account)
	led := map[string][]Report{"": nil} // "" has the groups without a leader
	for _, report := range listed.Reports {
		report.LastSeq = 0 // the followers' sequences are unknown
		report.Position = 0
		report.Overrun = 0
		led[report.Leader] = append(led[report.Leader], report)
		for _, member := range report.Members {
			if _, known := led[member.Name]; !known {
				led[member.Name] = nil // a server that leads no group
			}
		}
	}

	o := Observation{JetStream: true, OneAccount: true}
	for _, name := range slices.Sorted(maps.Keys(led)) {
		answer := Answer{ServerFacts: ServerFacts{ID: name}, JetStreamUp: true, Reports: led[name]}
		o.Servers = append(o.Servers, Server{Name: name, Answer: fact.Known(answer)})
	}
	return o
}

// mayClearSoon reports whether another observation is likely to show that the problem was brief.
func (v *Verdict) mayClearSoon() bool {
	if v.Reason == v1beta1.ReasonGroupsLeaderless || v.Reason == v1beta1.ReasonGroupsCatchingUp {
		return true
	}
	if len(v.Silent) > 0 { // the removal of a lost server needs the other servers to be current
		return len(v.Except(v.isSilent).Groups) > 0
	}

	endedEarly := func(server string) bool { return v.Servers[server].Health.endedEarly() }
	mayLag := len(v.Lagging) > 0
	return mayLag || v.HasFindings() || slices.ContainsFunc(v.Unchecked, endedEarly)
}

// poll judges the observations that observe returns, each with the function that releases its memory.
func poll(ctx context.Context, observe func() (Observation, func())) Verdict {
	start := time.Now()
	observed, release := observe()
	defer func() { release() }()

	pollTime := time.Since(start) + pollInterval
	verdict := Judge(observed)
	for polls := 1; polls < pollLimit(observed, verdict); polls++ {
		pause := pollInterval
		if verdict.needsSecondReading() {
			pause = stayTime
		} else if !verdict.mayClearSoon() {
			break
		}

		// The second poll is always tried, because one shows no busy stream as current. It also skips the health checks.
		if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < pollTime && polls > 1 {
			break
		}
		if sleep.For(ctx, pause) != nil {
			return verdict
		}

		next, releaseNext := observe()
		if ctx.Err() != nil { // an interrupted poll reports slow servers as silent
			releaseNext()
			break
		}
		observed = next.Merge(observed)
		release()
		release = releaseNext
		verdict = judgeAfter(observed, verdict)
	}
	return verdict
}

// maxStartDelay is the longest expected time between container start and process start on an overloaded node.
const maxStartDelay = 10 * time.Second

// hasRecovered reports whether the process that started at start has recovered its data. Comparing start times rejects
// a stale container status that describes the previous process.
func (s Server) hasRecovered(start time.Time) bool {
	return !s.ContainerStart.IsZero() && start.Before(s.ContainerStart.Add(maxStartDelay))
}

// Streams returns all streams as account/stream, sorted. The result is unknown unless every server responded and has
// recovered its data, because any server may have the only replica of a stream. It is never empty if a server may store
// a stream that it does not report. It omits a stream that the servers created for MQTT if every replica is empty.
func (o Observation) Streams() fact.Fact[[]string] {
	found := map[string]bool{}
	unlisted := ""
	for _, server := range o.Servers {
		answer, ok := server.Answer.Get()
		if !ok {
			return fact.Unknown[[]string](server.Name + " does not answer")
		}

		recovered := answer.hasMetaGroup() || (len(o.Servers) == 1 && server.hasRecovered(answer.Start))
		if !answer.JetStreamUp || !recovered {
			return fact.Unknown[[]string](msgfmt.Because("JetStream is not up on "+server.Name, answer.Health.Unlisted))
		}
		unlisted = cmp.Or(unlisted, answer.Health.DescribeUnlisted(server.Name))
		for _, report := range answer.Reports {
			if report.Group.Stream != "" && !report.isUnusedMQTT() {
				found[report.AccountName+"/"+report.Group.Stream] = true
			}
		}
	}

	if len(found) == 0 && unlisted != "" {
		return fact.Unknown[[]string](unlisted)
	}
	return fact.Known(slices.Sorted(maps.Keys(found)))
}

// isUnusedMQTT reports whether the replica belongs to one of the servers' MQTT streams and has no message. The servers
// create those streams at the first MQTT login, and never delete them. Their consumers do not count, because a session
// is also a message in $MQTT_sess.
func (r Report) isUnusedMQTT() bool {
	return strings.HasPrefix(r.Group.Stream, "$MQTT_") && (r.Empty || r.Group.Consumer != "")
}
