package lifecycle

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/owner"
	"github.com/holdfast-dev/holdfast/internal/nats/jetstream/jsapi"
)

func TestDecide(t *testing.T) {
	const adopt, either = v1beta1.AdoptionAdopt, v1beta1.AdoptionAdoptOrCreate
	owned := v1beta1.ResourceStatus{Ownership: v1beta1.Ownership{UID: "me"}, Server: v1beta1.ServerStatus{Created: "t1"}}
	used, empty := owned, owned
	used.Server.HadMessages, empty.Server.HadMessages = new(true), new(false)
	do := func(action Action) Plan { return Plan{Action: action} }
	block := func(reason string) Plan { return Plan{Reason: reason} }
	replicated := used
	replicated.Server.RaftGroup = "a"
	replacement := &Object{Created: "t2"}
	me := owner.Identity{ID: "default", Kind: "NatsStream", Namespace: "a", Name: "s"}
	earlier, remote := &Object{Owner: "x", Identity: me.String()}, &Object{Owner: "x", Identity: "dr/NatsStream/a/s"}
	tenant := &Object{Owner: "x", Identity: "default/NatsStream/b/s"}
	applied, restored, checked := owned, used, used
	applied.Applied.Generation, restored.Ownership.UID, checked.Server.Checkpoint.Time = 1, "", "t3"
	emptied := &Object{Owner: "me", Created: "t1", Emptied: true}
	displaced := owned
	displaced.Conditions = []metav1.Condition{{Type: v1beta1.ConditionDisplaced, Status: metav1.ConditionTrue}}
	changed := &Object{Owner: "me", ImmutableChange: true}
	for name, c := range map[string]struct {
		in   Input
		want Plan
	}{
		"new":                     {Input{}, do(Create)},
		"new under AdoptOrCreate": {Input{Adoption: either}, do(Create)},
		"nothing to adopt":        {Input{Adoption: adopt, MayRecreate: true}, block("NotFound")},
		"adopted and gone":        {Input{Adoption: adopt, Status: owned}, block("NotFound")},
		"interrupted recreation":  {Input{Adoption: adopt, Status: owned, MayRecreate: true}, do(Create)},
		"unused and gone":         {Input{Status: owned}, do(Create)},
		"empty and gone":          {Input{Status: empty}, do(Create)},
		"used and gone":           {Input{Status: used}, block("DataLossSuspected")},
		"earlier loss accepted":   {Input{Status: used, AcceptedLoss: "t0"}, block("DataLossSuspected")},
		"loss accepted":           {Input{Status: used, AcceptedLoss: "t1", Adoption: adopt}, do(Create)},

		"used and replaced":   {Input{Status: used, Adoption: either, Object: replacement}, block("DataLossSuspected")},
		"replaced by a rival": {Input{Status: used, Object: &Object{Owner: "x", Created: "t2"}}, block("DataLossSuspected")},
		"replacement adopted": {Input{Status: used, AcceptedLoss: "t1", Adoption: either, Object: replacement}, do(Update)},
		"replacement refused": {Input{Status: used, AcceptedLoss: "t1", Object: replacement}, block("ExistsUnowned")},
		"restored":            {Input{Status: used, Object: &Object{Owner: "me", Created: "t2"}}, do(Update)},
		"used and unmarked":   {Input{Status: used, Object: &Object{Created: "t1"}}, do(Update)},

		"recreation not allowed": {Input{Status: applied, Object: changed}, block("ImmutableField")},

		"unmarked, other leader": {Input{Status: replicated, Object: &Object{Created: "t0", RaftGroup: "a"}}, do(Update)},
		"unmarked, scaled":       {Input{Status: replicated, Object: &Object{Created: "t1", RaftGroup: "b"}}, do(Update)},
		"older foreign stream": {
			Input{Status: replicated, Object: &Object{Created: "t0", RaftGroup: "b"}}, block("DataLossSuspected"),
		},

		"marker only":        {Input{Adoption: adopt, Object: &Object{Owner: "me", OwnerExists: true}}, do(Update)},
		"marker removed":     {Input{Status: owned, Object: &Object{Created: "t1"}}, do(Update)},
		"replaced":           {Input{Status: owned, Object: &Object{Created: "t2"}}, block("ExistsUnowned")},
		"unowned":            {Input{Object: &Object{}}, block("ExistsUnowned")},
		"orphan under Never": {Input{Object: &Object{Owner: "x"}}, block("ExistsUnowned")},
		"orphan under Adopt": {Input{Adoption: adopt, Object: &Object{Owner: "x", ImmutableChange: true}}, do(Import)},
		"AdoptOrCreate":      {Input{Adoption: either, Object: &Object{}}, do(Update)},
		"other owner":        {Input{Adoption: adopt, Object: &Object{Owner: "x", OwnerExists: true}}, block("OwnedByOther")},
		"unmarked, owned":    {Input{Adoption: adopt, Object: &Object{OwnerExists: true}}, block("OwnedByOther")},
		"not a bucket":       {Input{Adoption: adopt, Object: &Object{WrongLayout: true}}, block("NotABucket")},
		"adopted elsewhere": {
			Input{Adoption: either, Status: owned, Object: &Object{Owner: "x", Created: "t1"}}, block("OwnedByOther"),
		},

		"Adopt differs":    {Input{Adoption: adopt, Object: &Object{Differs: true}}, block("SpecDiffers")},
		"harmless":         {Input{Adoption: either, Object: &Object{Differs: true}}, do(Update)},
		"harmful":          {Input{Adoption: either, Object: &Object{Differs: true, Harmful: true}}, block("SpecDiffers")},
		"later edit":       {Input{Adoption: adopt, Object: &Object{Owner: "me", Differs: true, Harmful: true}}, do(Update)},
		"used, lost":       {Input{Status: used, Adoption: adopt, RecreateOnLoss: true}, do(Create)},
		"unused, lost":     {Input{Status: owned, Adoption: adopt, RecreateOnLoss: true}, do(Create)},
		"never owned":      {Input{Adoption: adopt, RecreateOnLoss: true}, block("NotFound")},
		"client was first": {Input{Status: used, RecreateOnLoss: true, Object: replacement}, block("ExistsUnowned")},

		"taken back":                 {Input{Object: earlier}, do(Update)},
		"taken back under Adopt":     {Input{Adoption: adopt, Object: earlier}, do(Update)},
		"both restored":              {Input{Status: restored, Object: earlier}, do(Update)},
		"only the resource restored": {Input{Status: restored}, block("DataLossSuspected")},
		"displaced":                  {Input{Status: used, Adoption: either, Object: earlier}, block("Displaced")},
		"displaced again":            {Input{Status: used, Reclaim: "y", Object: earlier}, block("Displaced")},
		"reclaimed on request":       {Input{Status: used, Reclaim: "x", Object: earlier}, do(Update)},
		"displaced, marker removed":  {Input{Status: displaced, Object: &Object{Created: "t1"}}, block("Displaced")},
		"displaced, object deleted":  {Input{Status: displaced}, block("Displaced")},
		"unmarked, reclaimed":        {Input{Status: displaced, Reclaim: "me", Object: &Object{Created: "t1"}}, do(Update)},
		"another namespace":          {Input{Object: tenant}, block("ExistsUnowned")},
		"another owner ID":           {Input{Adoption: either, Object: remote}, block("OwnedByOther")},
		"handed over":                {Input{Adoption: either, Reclaim: "x", Object: remote}, do(Update)},
		"annotation alone":           {Input{Reclaim: "x", Object: remote}, block("ExistsUnowned")},

		"emptied":           {Input{Status: checked, Object: emptied}, block("DataLossSuspected")},
		"emptied again":     {Input{Status: checked, AcceptedLoss: "t1", Object: emptied}, block("DataLossSuspected")},
		"emptied, accepted": {Input{Status: checked, AcceptedLoss: "t3", Object: emptied}, do(Update)},
		"emptied cache":     {Input{Status: checked, RecreateOnLoss: true, Object: emptied}, do(Update)},

		"immutable change":    {Input{Object: changed}, block("ImmutableField")},
		"recreation allowed":  {Input{MayRecreate: true, Status: applied, Object: changed}, do(Recreate)},
		"never synced":        {Input{MayRecreate: true, Status: owned, Object: changed}, block("ImmutableField")},
		"recreation unneeded": {Input{MayRecreate: true, Object: &Object{Owner: "me"}}, do(Update)},
		"recreation of an unowned consumer": {
			Input{Adoption: either, MayRecreate: true, Object: &Object{ImmutableChange: true}}, block("ImmutableField"),
		},
	} {
		c.in.UID, c.in.Identity = "me", me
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
		{"Delete", "me", "me", true}, {"Retain", "me", "me", false}, {"", "me", "me", false},
		{"Delete", "me", "other", false}, {"Delete", "me", "", false}, {"Delete", "", "", false},
	} {
		if got := MayDelete(c.policy, c.uid, c.owner); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestOnlyTheRecordedStreamCanBeEmptied(t *testing.T) {
	const older, beforeCheckpoint, newer = "2026-01-01T00:00:00Z", "2026-01-01T00:00:02Z", "2026-01-02T00:00:01Z"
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
		"marked, older":                 {Contents{Created: older, Identity: me.String()}, true},
		"marked, before the checkpoint": {Contents{Created: beforeCheckpoint, Identity: me.String()}, true},
		"marked, newer":                 {Contents{Created: newer, Identity: me.String()}, false},
		"same group, newer":             {Contents{Created: newer, RaftGroup: "a"}, true},
		"foreign, older":                {Contents{Created: older, RaftGroup: "b"}, false},
		"no reply":                      {Contents{}, false},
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
	before, after := recorded.Add(-time.Hour), recorded.Add(time.Hour)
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
		status.Created, status.Emptied = info.CreatedAt(), &c.latched
		if c.noCheckpoint {
			status.Checkpoint = v1beta1.Checkpoint{}
		}
		if got := ContentsOf(info).IsEmptied(owner.Identity{}, status); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
