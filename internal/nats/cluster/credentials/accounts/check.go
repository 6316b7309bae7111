package accounts

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/apply"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
	"github.com/holdfast-dev/holdfast/internal/kit/msgfmt"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/observe"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/render"
	"github.com/holdfast-dev/holdfast/internal/nats/cluster/step"
	"github.com/holdfast-dev/holdfast/internal/nats/health/settled"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/natsconf"
)

// limits maps each account that has JetStream to its limits.
type limits = map[string]v1beta1.AccountJetStream

var (
	// gateUnused waits for a spec that keeps JetStream for every account that has streams.
	gateUnused = wait.Gate{Name: "AccountKeepsStreams", Reason: v1beta1.ReasonAccountInUse}
	// gateReported waits for every server to report its streams before an account loses JetStream or gets lower
	// limits.
	gateReported = wait.Gate{
		Name: "AccountStreamsReported", Patience: wait.Startup, Reason: v1beta1.ReasonAccountInUse,
	}
)

// checkSystemAccount blocks renaming the system account of existing servers, which would delete their streams. Only a
// recreated NatsCluster gets that past the CRD.
func checkSystemAccount(applier *apply.Applier, snap observe.Snapshot) wait.Wait {
	if snap.Cluster.Spec.Auth != nil || snap.NeverReady() {
		return wait.Wait{}
	}

	for _, server := range snap.Known().Existing() {
		if server.ConfigMap == nil || server.Edited(applier) {
			continue
		}

		var config struct {
			Operator      string `json:"operator"`
			SystemAccount string `json:"system_account"`
		}

		if err := json.Unmarshal(natsconf.JSON(server.ConfigMap.Data[render.ConfigKey]), &config); err != nil {
			continue
		}

		has := cmp.Or(config.SystemAccount, render.DefaultSystemAccount)
		wants := render.StaticSystemAccount(snap.Cluster.Spec)
		toggled := config.Operator != "" && wants == render.DefaultSystemAccount // package workload reports that
		if has != wants && !toggled {
			return step.GateSupported.Closedf("The system account would be %s, but %s runs with %s, and a change would "+
				"delete every stream", wants, server.Name, has).With(wait.Do("Delete the NatsCluster with --cascade=orphan, "+
				"which keeps the servers running, and apply it with the previous spec.auth or spec.staticAuth.systemAccount",
				wait.Kubectl("delete", snap.Cluster, "--cascade=orphan")...))
		}
	}
	return wait.Wait{}
}

// checkEdit blocks a spec that the servers' streams do not fit. record is the value of keyJetStream, and inUse is true
// if a server mounts the file.
func checkEdit(snap observe.Snapshot, spec v1beta1.NatsClusterSpec, record []byte, inUse bool) wait.Wait {
	if spec.JetStream == nil {
		return wait.Wait{}
	}

	wanted := render.JetStreamAccounts(spec)
	streams := streamsOf(snap)
	blocker := step.First(
		CheckStranded(snap, wanted),
		checkLimits(wanted, streams),
		checkStandalone(snap, wanted, streams),
	)
	if blocker.Blocks() {
		return blocker
	}

	var previous limits
	_ = json.Unmarshal(record, &previous) // a lost file is restored without waiting, since no server can start without it
	takesNothing := inUse && !shrinks(previous, wanted)
	if takesNothing || snap.NeverReady() {
		return wait.Wait{}
	}
	return checkReported(snap)
}

// checkReported blocks while a server that can start has not reported its streams.
func checkReported(snap observe.Snapshot) wait.Wait {
	for _, server := range snap.Known().Existing() {
		_, answers := snap.Settled.Servers[server.Name]
		reports := answers && server.WithoutSidecars().IsServing()
		if !reports && !server.Stuck() {
			return gateReported.Closedf("spec.staticAuth may take JetStream from streams of %s, which is not ready or does "+
				"not respond", server.Name).With(
				wait.InspectPod(snap.Cluster.Namespace, render.PodName(server.Name)),
				wait.EditSpec("To cancel, revert the change"))
		}
	}
	return wait.Wait{}
}

// shrinks reports whether an account loses JetStream or has a lower limit.
func shrinks(previous, wanted limits) bool {
	lower := func(from, to int64) bool { return to != unlimited && (from == unlimited || to < from) }
	for name, from := range previous {
		to, kept := wanted[name]
		lessMemory := lower(bytesOf(from.MaxMemoryStore), bytesOf(to.MaxMemoryStore))
		lessFile := lower(bytesOf(from.MaxFileStore), bytesOf(to.MaxFileStore))
		fewerConsumers := lower(int64(cmp.Or(from.MaxConsumers, unlimited)), int64(cmp.Or(to.MaxConsumers, unlimited)))
		if !kept || lessMemory || lessFile || fewerConsumers {
			return true
		}
	}
	return false
}

// streamsOf returns the streams by account/stream. For a server that cannot start, it has the names from the status.
func streamsOf(snap observe.Snapshot) map[string]settled.StoredStream {
	found := map[string]settled.StoredStream{}
	for _, server := range snap.Known().Existing() {
		process, answers := snap.Settled.Servers[server.Name]
		for _, stream := range process.Streams {
			name := stream.Account + "/" + stream.Name
			stream.Consumers = max(stream.Consumers, found[name].Consumers)
			found[name] = stream
		}

		if answers || !server.Stuck() {
			continue
		}

		for _, name := range observe.LastSeen(snap.Cluster, server.Name).UnreplicatedStreams {
			account, stream, whole := strings.Cut(name, "/")
			if whole && found[name].Name == "" {
				found[name] = settled.StoredStream{Account: account, Name: stream}
			}
		}
	}
	return found
}

// CheckStranded blocks a configuration without JetStream for an account that has streams. It checks nothing if wanted
// is nil.
func CheckStranded(snap observe.Snapshot, wanted map[string]v1beta1.AccountJetStream) wait.Wait {
	if wanted == nil {
		return wait.Wait{}
	}

	var stranded []string
	advice := "Keep their account with jetstream enabled"
	for name, stream := range streamsOf(snap) {
		if _, kept := wanted[stream.Account]; kept {
			continue
		}
		stranded = append(stranded, name)
		if stream.Account == render.GlobalAccount {
			advice = "Account $G has JetStream only if there is no other account. Use spec.staticAuth.users instead"
		}
	}

	if len(stranded) == 0 {
		return checkVolumes(snap, wanted)
	}

	slices.Sort(stranded)
	return gateUnused.Closed("The change would make these streams unreachable: "+
		msgfmt.Within(stranded, maxStreamListBytes)).With(wait.EditSpec(advice), deleteStreams)
}

// deleteStreams is the way to remove an account that has streams. It needs none of the account's earlier logins.
var deleteStreams = wait.Do("To remove the account, list it with a new user of your own, back up and delete the " +
	"streams as that user, and repeat the edit").Discarding(loss.Whole("the messages of", "those streams"))

// checkVolumes is CheckStranded while no server responds, as in a recreated cluster. It uses the records on the PVCs.
func checkVolumes(snap observe.Snapshot, wanted limits) wait.Wait {
	anyAnswers := slices.ContainsFunc(snap.Known().Existing(), func(s observe.Server) bool {
		_, answers := snap.Settled.Servers[s.Name]
		return answers
	})
	if snap.Cluster.Spec.JetStream == nil || anyAnswers {
		return wait.Wait{}
	}

	for _, server := range snap.Known() {
		missing := slices.DeleteFunc(server.History().Accounts, func(account string) bool {
			_, kept := wanted[account]
			return kept
		})
		if len(missing) == 0 || server.PVC == nil || server.PVCTerminating() || server.Removed() {
			continue
		}

		advice := "Keep each with jetstream enabled"
		if slices.Contains(missing, render.GlobalAccount) {
			advice = "Account $G has JetStream only if there is no other account, so use only spec.staticAuth.users"
		}

		return gateUnused.Closedf("PVC %s was last seen with streams of account %s, which would be unreachable",
			server.PVC.Name, msgfmt.Within(missing, maxStreamListBytes)).With(
			wait.EditSpec(advice+" until the servers are ready and those streams are deleted"), step.StartEmpty)
	}
	return wait.Wait{}
}

// maxStreamListBytes keeps a message within the limit of a condition.
const maxStreamListBytes = 600

// reserved returns the bytes that an account's memory or file streams reserve, and those streams.
func reserved(streams map[string]settled.StoredStream, account string, memory bool) (total int64, names []string) {
	for name, stream := range streams {
		if stream.Account == account && stream.Memory == memory && stream.Reserved > 0 {
			total = min(total+stream.Reserved, settled.MaxReserved)
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return total, names
}

// A store is the memory or the file store.
type store struct {
	field  string
	memory bool
}

var stores = []store{{field: "maxMemoryStore", memory: true}, {field: "maxFileStore"}}

// ofAccount returns the account's limit for the store, or nil if it has none.
func (s store) ofAccount(js v1beta1.AccountJetStream) *resource.Quantity {
	if s.memory {
		return js.MaxMemoryStore
	}
	return js.MaxFileStore
}

func (s store) setLimit(js *v1beta1.AccountJetStream, limit *resource.Quantity) {
	if s.memory {
		js.MaxMemoryStore = limit
	} else {
		js.MaxFileStore = limit
	}
}

// needed returns the bytes that a standalone server must have to start, or 0 if no account has a limit.
func (s store) needed(wanted limits, streams map[string]settled.StoredStream) int64 {
	var limited, others int64
	for account, js := range wanted {
		if limit := s.ofAccount(js); limit != nil {
			limited += limit.Value()
		} else {
			total, _ := reserved(streams, account, s.memory)
			others += total
		}
	}

	if limited == 0 {
		return 0
	}
	return limited + others
}

// exceedsServer reports whether the standalone server's process or ConfigMap has fewer bytes.
func (s store) exceedsServer(snap observe.Snapshot, bytes int64) bool {
	name := render.ServerName(snap.Cluster.Name, 0)
	var config struct {
		JetStream struct {
			Memory int64 `json:"max_memory_store"`
			File   int64 `json:"max_file_store"`
		} `json:"jetstream"`
	}

	if configMap := snap.Known().Get(name).ConfigMap; configMap != nil {
		_ = json.Unmarshal(natsconf.JSON(configMap.Data[render.ConfigKey]), &config) // invalid JSON has no limits
	}

	has := []int64{config.JetStream.File, snap.Settled.Servers[name].File.Limit}
	if s.memory {
		has = []int64{config.JetStream.Memory, snap.Settled.Servers[name].Memory.Limit}
	}
	return slices.ContainsFunc(has, func(limit int64) bool { return limit > 0 && limit < bytes })
}

func size(bytes int64) *resource.Quantity { return resource.NewQuantity(bytes, resource.BinarySI) }

// checkLimits blocks limits with which a restarted server would not load a stream or consumer.
func checkLimits(wanted limits, streams map[string]settled.StoredStream) wait.Wait {
	for _, account := range slices.Sorted(maps.Keys(wanted)) {
		for _, store := range stores {
			limit := store.ofAccount(wanted[account])
			if limit == nil {
				continue
			}
			if total, names := reserved(streams, account, store.memory); total > limit.Value() {
				return step.GateUsage.Closedf("%s of account %s would be %s, but %s is reserved for %s",
					store.field, account, limit, size(total), msgfmt.Within(names, maxStreamListBytes)).With(
					wait.EditSpec("Raise the limit, or lower the max_bytes of those streams"))
			}
		}
	}

	for _, name := range slices.Sorted(maps.Keys(streams)) {
		stream := streams[name]
		if limit := int(wanted[stream.Account].MaxConsumers); limit > 0 && stream.Consumers > limit {
			return step.GateUsage.Closedf("maxConsumers of account %s would be %d, but stream %s has or allows %d",
				stream.Account, limit, name, stream.Consumers).With(wait.EditSpec("Raise the limit, or change that stream"))
		}
	}
	return wait.Wait{}
}

// checkStandalone blocks account limits that a single server cannot reserve, because it would not start.
func checkStandalone(snap observe.Snapshot, wanted limits, streams map[string]settled.StoredStream) wait.Wait {
	if snap.Cluster.Spec.Replicas > 1 {
		return wait.Wait{}
	}

	planned := render.EffectiveLimits(snap.Cluster)
	process := snap.Settled.Servers[render.ServerName(snap.Cluster.Name, 0)]
	for _, store := range stores {
		available := cmp.Or(planned.MaxFileStore, size(process.File.Limit))
		if store.memory {
			available = cmp.Or(planned.MaxMemoryStore, size(process.Memory.Limit))
		}
		if needed := store.needed(wanted, streams); !available.IsZero() && needed > available.Value() {
			return step.GateSupported.Closedf("spec.staticAuth: the accounts need a %s of %s together, but the "+
				"standalone server has %s and would not start", store.field, size(needed), available).With(
				wait.EditSpec("Lower their limits, or raise spec.jetstream.limits." + store.field))
		}
	}
	return wait.Wait{}
}

// deferLimits returns spec.staticAuth without the new or higher limits that a standalone server cannot reserve yet. Its
// own limit follows the spec only after a volume expansion, reload or restart, and it could not start until then.
// record is the value of keyJetStream.
func deferLimits(snap observe.Snapshot, spec v1beta1.NatsClusterSpec, record []byte) *v1beta1.StaticAuth {
	if spec.Replicas > 1 {
		return spec.StaticAuth
	}

	var previous limits
	_ = json.Unmarshal(record, &previous) // empty if the Secret is new
	auth := spec.StaticAuth.DeepCopy()
	wanted := render.JetStreamAccounts(spec)
	streams := streamsOf(snap)
	for _, store := range stores {
		if !store.exceedsServer(snap, store.needed(wanted, streams)) {
			continue
		}

		for _, account := range auth.Accounts {
			if account.JetStream == nil {
				continue
			}
			limit := store.ofAccount(*account.JetStream)
			before := store.ofAccount(previous[string(account.Name)])
			if limit != nil && (before == nil || before.Cmp(*limit) < 0) {
				store.setLimit(account.JetStream, before)
			}
		}
	}
	return auth
}
