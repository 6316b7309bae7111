package lifecycle

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
)

func TestDecide(t *testing.T) {
	const adopt, either = v1beta1.AdoptionAdopt, v1beta1.AdoptionAdoptOrCreate
	owned := v1beta1.ResourceStatus{Ownership: v1beta1.Ownership{UID: "me"}, Server: v1beta1.ServerStatus{Created: "t1"}}
	used := owned
	empty := owned
	used.Server.HadMessages = new(true)
	empty.Server.HadMessages = new(false)
	do := func(action Action) Plan { return Plan{Action: action} }
	block := func(reason string) Plan { return Plan{Reason: reason} }
	replicated := used
	replicated.Server.RaftGroup = "a"
	replacement := &Object{Created: "t2"}
	me := owner.Identity{ID: "default", Kind: "NatsStream", Namespace: "a", Name: "s"}
	earlier := &Object{Owner: "x", Identity: me.String()}
	remote := &Object{Owner: "x", Identity: "dr/NatsStream/a/s"}
	tenant := &Object{Owner: "x", Identity: "default/NatsStream/b/s"}
	applied := owned
	restored := used
	checked := used
	applied.Applied.Generation = 1
	restored.Ownership.UID = ""
	checked.Server.Checkpoint.Time = "t3"
	emptied := &Object{Owner: "me", Created: "t1", Emptied: true}
	displaced := owned
	displaced.Conditions = []metav1.Condition{{Type: v1beta1.ConditionDisplaced, Status: metav1.ConditionTrue}}

	changed := &Object{Owner: "me", ImmutableChange: true}
	for name, c := range map[string]struct {
		in   Input
		want Plan
	}{
		"new":                     {in: Input{}, want: do(Create)},
		"new under AdoptOrCreate": {in: Input{Adoption: either}, want: do(Create)},
		"nothing to adopt":        {in: Input{Adoption: adopt, MayRecreate: true}, want: block("NotFound")},
		"adopted and gone":        {in: Input{Adoption: adopt, Status: owned}, want: block("NotFound")},
		"interrupted recreation":  {in: Input{Adoption: adopt, Status: owned, MayRecreate: true}, want: do(Create)},
		"unused and gone":         {in: Input{Status: owned}, want: do(Create)},
		"empty and gone":          {in: Input{Status: empty}, want: do(Create)},
		"used and gone":           {in: Input{Status: used}, want: block("DataLossSuspected")},
		"earlier loss accepted":   {in: Input{Status: used, AcceptedLoss: "t0"}, want: block("DataLossSuspected")},
		"loss accepted":           {in: Input{Status: used, AcceptedLoss: "t1", Adoption: adopt}, want: do(Create)},

		"used and replaced": {
			in:   Input{Status: used, Adoption: either, Object: replacement},
			want: block("DataLossSuspected"),
		},
		"replaced by a rival": {
			in:   Input{Status: used, Object: &Object{Owner: "x", Created: "t2"}},
			want: block("DataLossSuspected"),
		},
		"replacement adopted": {
			in:   Input{Status: used, AcceptedLoss: "t1", Adoption: either, Object: replacement},
			want: do(Update),
		},
		"replacement refused": {
			in:   Input{Status: used, AcceptedLoss: "t1", Object: replacement},
			want: block("ExistsUnowned"),
		},
		"restored":          {in: Input{Status: used, Object: &Object{Owner: "me", Created: "t2"}}, want: do(Update)},
		"used and unmarked": {in: Input{Status: used, Object: &Object{Created: "t1"}}, want: do(Update)},

		"recreation not allowed": {in: Input{Status: applied, Object: changed}, want: block("ImmutableField")},

		"unmarked, other leader": {
			in:   Input{Status: replicated, Object: &Object{Created: "t0", RaftGroup: "a"}},
			want: do(Update),
		},
		"unmarked, scaled": {
			in:   Input{Status: replicated, Object: &Object{Created: "t1", RaftGroup: "b"}},
			want: do(Update),
		},
		"older foreign stream": {
			in:   Input{Status: replicated, Object: &Object{Created: "t0", RaftGroup: "b"}},
			want: block("DataLossSuspected"),
		},

		"marker only": {
			in:   Input{Adoption: adopt, Object: &Object{Owner: "me", OwnerExists: true}},
			want: do(Update),
		},
		"marker removed":     {in: Input{Status: owned, Object: &Object{Created: "t1"}}, want: do(Update)},
		"replaced":           {in: Input{Status: owned, Object: &Object{Created: "t2"}}, want: block("ExistsUnowned")},
		"unowned":            {in: Input{Object: &Object{}}, want: block("ExistsUnowned")},
		"orphan under Never": {in: Input{Object: &Object{Owner: "x"}}, want: block("ExistsUnowned")},
		"orphan under Adopt": {
			in:   Input{Adoption: adopt, Object: &Object{Owner: "x", ImmutableChange: true}},
			want: do(Import),
		},
		"AdoptOrCreate": {in: Input{Adoption: either, Object: &Object{}}, want: do(Update)},
		"other owner": {
			in:   Input{Adoption: adopt, Object: &Object{Owner: "x", OwnerExists: true}},
			want: block("OwnedByOther"),
		},
		"unmarked, owned": {in: Input{Adoption: adopt, Object: &Object{OwnerExists: true}}, want: block("OwnedByOther")},
		"not a bucket":    {in: Input{Adoption: adopt, Object: &Object{WrongLayout: true}}, want: block("NotABucket")},
		"adopted elsewhere": {
			in:   Input{Adoption: either, Status: owned, Object: &Object{Owner: "x", Created: "t1"}},
			want: block("OwnedByOther"),
		},

		"Adopt differs": {in: Input{Adoption: adopt, Object: &Object{Differs: true}}, want: block("SpecDiffers")},
		"harmless":      {in: Input{Adoption: either, Object: &Object{Differs: true}}, want: do(Update)},
		"harmful": {
			in:   Input{Adoption: either, Object: &Object{Differs: true, Harmful: true}},
			want: block("SpecDiffers"),
		},
		"later edit": {
			in:   Input{Adoption: adopt, Object: &Object{Owner: "me", Differs: true, Harmful: true}},
			want: do(Update),
		},
		"used, lost":   {in: Input{Status: used, Adoption: adopt, RecreateOnLoss: true}, want: do(Create)},
		"unused, lost": {in: Input{Status: owned, Adoption: adopt, RecreateOnLoss: true}, want: do(Create)},
		"never owned":  {in: Input{Adoption: adopt, RecreateOnLoss: true}, want: block("NotFound")},
		"client was first": {
			in:   Input{Status: used, RecreateOnLoss: true, Object: replacement},
			want: block("ExistsUnowned"),
		},

		"reclaimed":                  {in: Input{Object: earlier}, want: do(Update)},
		"reclaimed under Adopt":      {in: Input{Adoption: adopt, Object: earlier}, want: do(Update)},
		"both restored":              {in: Input{Status: restored, Object: earlier}, want: do(Update)},
		"only the resource restored": {in: Input{Status: restored}, want: block("DataLossSuspected")},
		"displaced": {
			in:   Input{Status: used, Adoption: either, Object: earlier},
			want: block("Displaced"),
		},
		"displaced again":      {in: Input{Status: used, Reclaim: "y", Object: earlier}, want: block("Displaced")},
		"reclaimed on request": {in: Input{Status: used, Reclaim: "x", Object: earlier}, want: do(Update)},
		"displaced, marker removed": {
			in:   Input{Status: displaced, Object: &Object{Created: "t1"}},
			want: block("Displaced"),
		},
		"displaced, object deleted": {in: Input{Status: displaced}, want: block("Displaced")},
		"unmarked, reclaimed": {
			in:   Input{Status: displaced, Reclaim: "me", Object: &Object{Created: "t1"}},
			want: do(Update),
		},
		"another namespace": {in: Input{Object: tenant}, want: block("ExistsUnowned")},
		"another owner ID":  {in: Input{Adoption: either, Object: remote}, want: block("OwnedByOther")},
		"handed over":       {in: Input{Adoption: either, Reclaim: "x", Object: remote}, want: do(Update)},
		"annotation alone":  {in: Input{Reclaim: "x", Object: remote}, want: block("ExistsUnowned")},

		"emptied": {in: Input{Status: checked, Object: emptied}, want: block("DataLossSuspected")},
		"emptied again": {
			in:   Input{Status: checked, AcceptedLoss: "t1", Object: emptied},
			want: block("DataLossSuspected"),
		},
		"emptied, accepted": {in: Input{Status: checked, AcceptedLoss: "t3", Object: emptied}, want: do(Update)},
		"emptied cache":     {in: Input{Status: checked, RecreateOnLoss: true, Object: emptied}, want: do(Update)},

		"immutable change":   {in: Input{Object: changed}, want: block("ImmutableField")},
		"recreation allowed": {in: Input{MayRecreate: true, Status: applied, Object: changed}, want: do(Recreate)},
		"never synced": {
			in:   Input{MayRecreate: true, Status: owned, Object: changed},
			want: block("ImmutableField"),
		},
		"recreation unneeded": {in: Input{MayRecreate: true, Object: &Object{Owner: "me"}}, want: do(Update)},
		"recreation of an unowned consumer": {
			in:   Input{Adoption: either, MayRecreate: true, Object: &Object{ImmutableChange: true}},
			want: block("ImmutableField"),
		},
	} {
		c.in.UID = "me"
		c.in.Identity = me
		if got := Decide(c.in); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestMayDelete(t *testing.T) {
	for _, c := range []struct {
		policy     v1beta1.DeletionPolicy
		uid, owner string
		want       bool
	}{
		{policy: "Delete", uid: "me", owner: "me", want: true},
		{policy: "Retain", uid: "me", owner: "me", want: false},
		{policy: "", uid: "me", owner: "me", want: false},
		{policy: "Delete", uid: "me", owner: "other", want: false},
		{policy: "Delete", uid: "me", want: false},
		{policy: "Delete", want: false},
	} {
		if got := MayDelete(c.policy, c.uid, c.owner); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestOnlyTheRecordedStreamCanBeEmptied(t *testing.T) {
	const (
		older            = "2026-01-01T00:00:00Z"
		beforeCheckpoint = "2026-01-01T00:00:02Z"
		newer            = "2026-01-02T00:00:01Z"
	)
	me := owner.Identity{ID: "default", Kind: "NatsStream", Namespace: "shop", Name: "orders"}

	last := v1beta1.ServerStatus{
		Created:     "2026-01-01T00:00:01Z",
		RaftGroup:   "a",
		HadMessages: new(true),
		Checkpoint:  v1beta1.Checkpoint{Sequence: 5, Time: "2026-01-02T00:00:00Z"},
	}

	for name, c := range map[string]struct {
		empty Contents
		want  bool
	}{
		"marked, older":                 {empty: Contents{Created: older, Identity: me.String()}, want: true},
		"marked, before the checkpoint": {empty: Contents{Created: beforeCheckpoint, Identity: me.String()}, want: true},
		"marked, newer":                 {empty: Contents{Created: newer, Identity: me.String()}, want: false},
		"same group, newer":             {empty: Contents{Created: newer, RaftGroup: "a"}, want: true},
		"foreign, older":                {empty: Contents{Created: older, RaftGroup: "b"}, want: false},
		"no reply":                      {empty: Contents{}, want: false},
	} {
		c.empty.Authoritative = true
		if got := c.empty.IsEmptied(me, last); got != c.want {
			t.Errorf("%s: emptied is %t", name, got)
		}
	}

	restored := v1beta1.ServerStatus{Created: last.Created, HadMessages: new(true)}
	if empty := (Contents{Created: older, Identity: me.String(), Authoritative: true}); !empty.IsEmptied(me, restored) {
		t.Error("an earlier creation time hides the loss from a resource that was restored without its status")
	}
}

func TestIsEmptied(t *testing.T) {
	recorded := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	before := recorded.Add(-time.Hour)
	after := recorded.Add(time.Hour)
	stored := func(first, last uint64, at time.Time) jsapi.State {
		return jsapi.State{Messages: int64(last + 1 - first), FirstSeq: first, LastSeq: last, FirstTime: at, LastTime: at}
	}
	last := v1beta1.ServerStatus{
		HadMessages: new(true),
		Checkpoint:  ContentsOf(&jsapi.Info{Time: recorded, State: stored(1, 100, before)}).Checkpoint(),
	}

	for name, c := range map[string]struct {
		state                                   jsapi.State
		leaderless, latched, noCheckpoint, want bool
	}{
		"unchanged":                      {state: stored(1, 100, before)},
		"purged":                         {state: stored(101, 100, time.Time{})},
		"purged and used":                {state: stored(101, 105, after)},
		"consumed":                       {state: stored(201, 200, after)},
		"replica behind":                 {state: stored(1, 90, before)},
		"empty replica without a leader": {leaderless: true},
		"empty":                          {want: true},
		"empty without a checkpoint":     {noCheckpoint: true, want: true},
		"used without a checkpoint":      {state: stored(1, 5, after), noCheckpoint: true},
		"used again":                     {state: stored(1, 5, after), want: true},
		"used and consumed":              {state: stored(6, 5, after), want: true},
		"past the checkpoint":            {state: stored(1, 500, after), want: true},
		"reported, then consumed":        {state: stored(501, 500, after), latched: true, want: true},
		"reported, then restored":        {state: stored(1, 90, before), latched: true},

		"consumed without a checkpoint": {state: stored(2, 1, after), noCheckpoint: true},
		"last sequence used again":      {state: stored(100, 500, after), want: true},
		"consumed replica behind":       {state: jsapi.State{FirstSeq: 91, LastSeq: 90, LastTime: before}},
		"used and purged":               {state: stored(6, 5, time.Unix(0, 0)), want: true},
	} {
		info := &jsapi.Info{State: c.state}
		if c.leaderless {
			info.Cluster.Name = "east"
		}
		status := last
		status.Created = info.CreatedAt()
		status.Emptied = &c.latched

		if c.noCheckpoint {
			status.Checkpoint = v1beta1.Checkpoint{}
		}
		if got := ContentsOf(info).IsEmptied(owner.Identity{}, status); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
