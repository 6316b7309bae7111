package repairplan

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/kit/wait"
	"github.com/holdfast-dev/holdfast/internal/nats/replicas"
)

var orders = v1beta1.GroupReference{Account: "shop", Stream: "orders"}

// group returns a stream with a letter for each of the servers a, b and c. The leader's is in upper case.
func group(letters string) replicas.Group {
	kinds := map[rune]replicas.Replica{
		'f': {State: replicas.Current, Contents: replicas.Sample(1, 100, 100)},  // full
		'h': {State: replicas.Current, Contents: replicas.Sample(1, 100, 80)},   // hole
		's': {State: replicas.Current, Contents: replicas.Sample(1, 99, 99)},    // shorter
		'p': {State: replicas.Current, Contents: replicas.Sample(11, 100, 90)},  // purged
		'l': {State: replicas.Lagging, Contents: replicas.Sample(1, 120, 120)},  // longer
		'u': {State: replicas.Unloaded, Contents: replicas.Sample(1, 100, 100)}, // unloaded
		'w': {Contents: replicas.Sample(1, 120, 120)},                           // without a leader
		'c': {},                                                                 // copying
	}
	g := replicas.Group{RaftGroup: "S", Size: len(letters)}
	for i, letter := range strings.ToLower(letters) {
		r, answers := kinds[letter]
		r.Server, r.Bytes = string(rune('a'+i)), 10
		if answers {
			g.Replicas = append(g.Replicas, r)
		}
		if rune(letters[i]) != letter {
			g.Leader = r.Server
		}
	}
	if g.Size == 1 {
		g.RaftGroup = ""
	}
	g.Finding = g.Compare()
	return g
}

func request(server, keep string, streams ...string) Request {
	r := Request{Server: server, Groups: Groups{}}
	r.Keeps = func(_ v1beta1.DamagedStream, server string) bool { return strings.Contains(keep, server) }
	for i, letters := range streams {
		id, g := orders, group(letters)
		id.Stream += strings.Repeat("x", i)
		r.Groups[id] = g
		r.Damage = append(r.Damage,
			v1beta1.DamagedStream{GroupReference: id, Reason: g.Reason, Damaged: g.Damaged, Intact: g.Intact})
	}
	return r
}

// corrupt makes all replicas of the first stream damaged. That on a is corrupt, and cannot be trimmed if discards is 0.
func corrupt(r Request, discards int64) Request {
	scan := v1beta1.ReplicaScan{Server: "a", Damage: "corrupt data", Corrupt: new(true)}
	if discards > 0 {
		scan.Discards, scan.Unreadable = new(2*discards), discards
	}
	r.Damage[0] = v1beta1.DamagedStream{
		GroupReference: orders, ID: "id", Reason: v1beta1.ReasonFilesDamaged, Scans: []v1beta1.ReplicaScan{scan},
		Damaged: []string{"a", "b", "c"}[:r.Groups[orders].Size],
	}
	return r
}

func TestAccept(t *testing.T) {
	meta := Request{Server: "b", Damage: []v1beta1.DamagedStream{{Damaged: []string{"a", "b"}}}}
	healed := request("b", "", "Fhf")
	healed.Groups[orders] = group("Fff")
	moved, forked := request("b", "", "Fhf"), request("b", "", "Fuf")
	moved.Groups[orders] = group("Ffh")
	forked.Damage[0].Consumer = "billing"
	forked.Groups[forked.Damage[0].GroupReference] = group("Fcf")
	for name, tc := range map[string]struct {
		request Request
		want    string // each step's action, server, and numbers of Raft groups and message stores
	}{
		"hole":                   {request("b", "", "Fhf"), "Rb11 Cb11"},
		"only its own damage":    {request("b", "", "Fhf", "Ffh", "Fuf"), "Rb21 Cb21"},
		"intact server":          {request("a", "b", "Fhf"), ""},
		"outdated report":        {healed, ""},
		"damage has moved":       {moved, ""},
		"forked consumer log":    {forked, "Rb10 Cb10"},
		"meta group":             {meta, "Rb10 Cb10"},
		"no choice":              {request("b", "", "Fhh"), ""},
		"two choices":            {request("b", "ac", "Fhh"), ""},
		"larger minority":        {request("b", "a", "Fhh"), "Rb11 Rc11 Cb11 Cc11"},
		"smaller majority":       {request("a", "b", "Fhh"), "Rc11 Ra11 Cc11 Ca11"},
		"unloaded first":         {request("b", "a", "Fhu"), "Rc11 Rb11 Cc11 Cb11"},
		"unloaded is not kept":   {request("b", "c", "Fhu"), ""},
		"longer without consent": {request("c", "", "Ffl"), ""},
		"longer is given up":     {request("c", "a", "Ffl"), "Rc11 Cc11"},
		"longer is kept":         {request("a", "c", "Hff", "Ffl", "Ffl"), "Sb22 Ra22 Rb22 Ca22 Cb22"},
		"corrupt is trimmed":     {corrupt(request("b", "a", "Fhh", "Fhf"), 1), "Ta01 Rb11 Rc11 Cb11 Cc11 Ca01"},
		"cannot be trimmed":      {corrupt(request("b", "a", "Fhh"), 0), ""},
		"single replica":         {corrupt(request("a", "a", "F"), 1), "Ta01 Ca01"},
		"single on another":      {corrupt(request("b", "a", "F"), 1), ""},
		"no quorum":              {request("b", "a", "wuu"), "Sc11 Rb11 Rc11 Cb11 Cc11"},
	} {
		var got []string
		if j := Accept(tc.request, metav1.Time{}); j != nil && tc.want == "" {
			t.Errorf("%s: accepted", name)
		} else if j != nil {
			for _, s := range Steps(j) {
				got = append(got, fmt.Sprintf("%.1s%s%d%d", s.Action, s.Server, len(s.RaftGroups), len(s.Streams)))
			}
		}
		if strings.Join(got, " ") != tc.want {
			t.Errorf("%s: got %v, want %s", name, got, tc.want)
		}
	}
}

func input(r Request, restarts int32, now string) Input {
	j := Accept(r, metav1.Time{})
	j.Restarts = restarts
	in := Input{Journal: *j, Step: Steps(j)[restarts], Groups: Groups{}, PodUID: "old", Up: true, Free: 10}
	if now != "" {
		in.Groups[orders] = group(now)
	}
	return in
}

func TestGates(t *testing.T) {
	one, two, raft := request("b", "", "Fhf"), request("b", "a", "Fhh"), request("b", "", "Fuf")
	offline := request("a", "c", "Ffl")
	accepted := input(two, 2, "Hhh")
	accepted.Accepted = true
	several, full, raftOnly := input(request("b", "", "Fhf", "Fhf"), 0, "Fh-"), input(one, 1, "Fff"), input(raft, 0, "Fuf")
	several.Groups[several.Journal.Groups[1].GroupReference] = group("Fhf")
	tight := input(request("b", "", "Fhf", "Fhf"), 0, "Fhf")
	tight.Groups[tight.Journal.Groups[1].GroupReference] = group("Fhf")
	several.Free, full.Free, raftOnly.Free = 20, 0, 0
	for name, tc := range map[string]struct {
		in   Input
		want wait.Gate
	}{
		"intact leader":             {input(one, 0, "Fhf"), gateRestarted},
		"the only damaged leads":    {input(one, 0, "fHf"), gateRestarted},
		"kept replica is silent":    {input(one, 0, "Fh-"), gateSource},
		"kept replica has a hole":   {input(one, 0, "Hhf"), gateSource},
		"kept replica lost a part":  {input(one, 0, "Fhp"), gateSource},
		"kept replicas are shorter": {input(one, 0, "Shs"), gateSource},
		"first of two streams":      {several, gateSource},
		"kept replica is copying":   {input(raft, 0, "Fuc"), gateSource},
		"room for one of two":       {tight, gateRoom},
		"cleaning needs no room":    {full, gateRestarted},
		"Raft state needs no room":  {raftOnly, gateRestarted},
		"stream is gone":            {input(one, 0, ""), gateSource},
		"another damaged one leads": {input(two, 0, "fhH"), GateLeader},
		"one of two damaged leads":  {input(two, 0, "fHh"), GateLeader},
		"smaller replica is kept":   {input(request("a", "b", "Fhh"), 0, "fHh"), gateRestarted},
		"first is still copying":    {input(two, 1, "Fch"), GateRebuilt},
		"first has copied":          {input(two, 1, "Ffh"), gateRestarted},
		"offline":                   {input(offline, 2, "cuw"), gateRestarted},
		"offline without the kept":  {input(offline, 1, "Fu-"), gateSource},
		"offline copied the others": {input(offline, 3, "Fff"), gateChecked},
		"checked":                   {input(one, 1, "Fff"), gateRestarted},
		"copying":                   {input(one, 1, "Fcf"), GateRebuilt},
		"copying without a leader":  {input(one, 1, "wcw"), gateChecked},
		"rebuilt server is silent":  {input(one, 1, "F-f"), gateChecked},
		"witness is silent":         {input(one, 1, "Ff-"), gateChecked},
		"still different":           {input(one, 1, "Fhf"), gateChecked},
		"same new hole everywhere":  {input(two, 2, "Hhh"), GateAccepted},
		"same new start everywhere": {input(two, 2, "Ppp"), GateAccepted},
		"accepted":                  {accepted, gateRestarted},
		"one kept, nothing removed": {input(two, 2, "Fff"), gateRestarted},
		"deletions with a witness":  {input(one, 1, "Hhh"), gateRestarted},
		"deleted after the rebuild": {input(one, 1, ""), gateRestarted},
		"copies have more":          {input(request("a", "b", "Fhh"), 2, "fHf"), gateRestarted},
		"one copy has less":         {input(two, 2, "Ffh"), gateChecked},
		"kept ones differ":          {input(one, 1, "Ffh"), gateChecked},
		"trimmed as agreed":         {input(corrupt(request("b", "a", "Fhh"), 20), 3, "Hhh"), gateRestarted},
		"trimmed by more":           {input(corrupt(request("b", "a", "Fhh"), 19), 3, "Hhh"), GateAccepted},
		"still unloaded":            {input(raft, 1, "Fuf"), gateChecked},
		"loaded with a hole":        {input(raft, 1, "Fhf"), gateRestarted},
		"healthy and not listed":    {input(raft, 1, ""), gateRestarted},
	} {
		plan := Next(tc.in)
		if plan.Wait.Gate != tc.want || (plan.Journal.PodUID != "") != (tc.want == gateRestarted) {
			t.Errorf("%s: got %+v, want gate %s", name, plan, tc.want.Name)
		}
	}
}

func TestRestartHappensOnce(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*Input)
		want   string
	}{
		"old Pod":       {func(*Input) {}, "0 old RepairRestart"},
		"became unsafe": {func(in *Input) { in.Unsafe = wait.GateProgress.Closed("") }, "0  NextStep"},
		"no room":       {func(in *Input) { in.Free-- }, "0  RoomForRepair"},
		"no Pod":        {func(in *Input) { in.PodUID = "" }, "0 old RepairRestart"},
		"no Pod yet":    {func(in *Input) { in.PodUID, in.Journal.PodUID, in.Free = "", "", 0 }, "0  RepairRestart"},
		"no receipt":    {func(in *Input) { in.PodUID, in.Receipt = "new", "other" }, "0 old RepairRestart"},
		"confirmed":     {func(in *Input) { in.PodUID, in.Receipt = "new", in.Step.Receipt() }, "1  "},
		"starting":      {func(in *Input) { in.Receipt, in.Up = in.Step.Receipt(), false }, "0 old RepairRestart"},
	} {
		in := input(request("b", "", "Fhf"), 0, "Fhf")
		in.Journal.PodUID = "old"
		tc.change(&in)
		plan := Next(in)
		if got := fmt.Sprintf("%d %s %s", plan.Journal.Restarts, plan.Journal.PodUID, plan.Wait.Gate.Name); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestLeaderMoves(t *testing.T) {
	for want, r := range map[string]Request{
		`a ["x"]`: request("", "", "Fhf"), `a ["" "x"]`: request("", "", "fHf"),
		`b ["" "y"]`: request("a", "b", "Fhh"), ` ["" "x"]`: request("", "", "fHh"),
		` ["x"]`: request("", "", "Fh"), ` []`: request("a", "c", "Ffl"),
	} {
		now := r.Groups[orders]
		now.Consumers = map[string]string{"x": "b", "y": "a", "z": ""}
		to, consumers := LeaderMoves(r.Damage[0], now, Accept(r, metav1.Time{}))
		if got := fmt.Sprintf("%s %q", to, consumers); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestHasRebuilt(t *testing.T) {
	before, after := input(request("b", "a", "Fhh"), 1, "").Journal, input(request("b", "a", "Fhh"), 2, "").Journal
	if HasRebuilt(nil, orders) || HasRebuilt(&before, orders) || HasRebuilt(&after, v1beta1.GroupReference{}) ||
		!HasRebuilt(&after, orders) {
		t.Error("only a group whose last replica was rebuilt counts")
	}
}

func TestReportedDamageCountsWhileTrafficHidesIt(t *testing.T) {
	r, busy := request("b", "", "fHf"), group("fHf")
	busy.Finding = replicas.Finding{}
	r.Groups[orders] = busy
	if to, moves := LeaderMoves(r.Damage[0], busy, nil); to != "a" || len(moves) != 1 || Accept(r, metav1.Time{}) == nil {
		t.Error("the leader stays, or the repair is refused")
	}
	if _, moves := LeaderMoves(r.Damage[0], group("fFf"), nil); moves != nil {
		t.Error("the leader of a healed stream moves")
	}
}

func TestConsumersMustNotBePastTheSharedMessages(t *testing.T) {
	longer, shorter := request("a", "c", "Ffl"), request("c", "a", "Ffl")
	const before, after = 1, 3 // the diverged replica's last message has the time 2
	for name, tc := range map[string]struct {
		request  Request
		restarts int32
		now      string
		written  int64
		passed   uint64
		want     string // the sequence to rewind to
	}{
		"nothing written since":  {longer, 0, "Ffl", before, 100, ""},
		"read the discarded end": {shorter, 0, "Ffl", before, 101, "101"},
		"written since":          {longer, 0, "Ffl", after, 1, "1"},
		"the other choice":       {shorter, 0, "Ffl", after, 1, "1"},
		"time is unknown":        {longer, 0, "Ffl", 0, 1, "1"},
		"discarded is silent":    {shorter, 0, "Ff-", before, 1, "1"},
		"rewound":                {longer, 0, "Ffl", after, 0, ""},
		"below the first kept":   {shorter, 0, "Ppl", after, 10, ""},
		"advanced again":         {longer, 1, "Ful", after, 1, "1"},
		"already discarded":      {longer, 2, "ccw", after, 1, ""},
		"only stopped":           {request("b", "a", "wu"), 0, "wu", after, 120, ""},
		"one history":            {request("b", "", "Fhf"), 0, "Fhf", after, 101, ""},
	} {
		in := input(tc.request, tc.restarts, tc.now)
		in.Damage = tc.request.Damage
		in.Journal.Groups = slices.Insert(in.Journal.Groups, 0, v1beta1.RepairedGroup{})
		for i, r := range in.Groups[orders].Replicas {
			if r.Server == "c" {
				in.Groups[orders].Replicas[i].LastTime = time.Unix(2, 0)
			} else if tc.written > 0 {
				in.Groups[orders].Replicas[i].LastTime = time.Unix(tc.written, 0)
			}
		}
		in.Groups[v1beta1.GroupReference{Account: "shop", Stream: "orders", Consumer: "x"}] = replicas.Group{
			Passed: tc.passed,
		}
		in.Groups[v1beta1.GroupReference{Account: "shop", Stream: "other", Consumer: "a"}] = replicas.Group{Passed: 999}
		got := ""
		if w := Next(in).Wait; w.Gate != gateRestarted {
			got = w.Remedies[0].Command[4]
		}
		in.MaySkip = true
		if got != tc.want || Next(in).Wait.Gate != gateRestarted {
			t.Errorf("%s: got %q, want %q, and no wait with consent", name, got, tc.want)
		}
	}
}

func TestALongCopyDoesNotNeedTheUser(t *testing.T) {
	if w := Next(input(request("b", "", "Fhf"), 1, "Fcf")).Wait; w.Gate.Patience < time.Hour {
		t.Errorf("got %+v", w.Gate)
	}
}

func TestServerIsNotExcusedAfterItsLastRestart(t *testing.T) {
	other := v1beta1.GroupReference{Account: "shop", Stream: "other"}
	for name, tc := range map[string]struct {
		restarts int32
		reported v1beta1.GroupReference
		want     bool
	}{
		"rebuilt":            {2, orders, true},
		"cleaned":            {3, orders, false},
		"has further damage": {3, other, true},
	} {
		j := &v1beta1.RepairStatus{
			Restarts: tc.restarts, Groups: []v1beta1.RepairedGroup{{GroupReference: orders, Rebuild: []string{"a", "b"}}},
		}
		got := Damaged(j, []v1beta1.DamagedStream{{GroupReference: tc.reported, Damaged: []string{"a"}}})
		if slices.Contains(got, "a") != tc.want || !slices.Contains(got, "b") {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestOnlyTwoVerifiedReplicasAllowARepairInPlace(t *testing.T) {
	const inPlace, blocked = "RepairRestart true", "RoomForRepair false"
	for name, tc := range map[string]struct {
		change func(*Input)
		want   string
	}{
		"verified":          {func(*Input) {}, inPlace},
		"room has appeared": {func(in *Input) { in.Free, in.Journal.InPlace = 20, new(true) }, "RepairRestart false"},
		"one is unverified": {func(in *Input) { in.Damage[2].Scans = in.Damage[2].Scans[:1] }, blocked},
		"a choice":          {func(in *Input) { in.Damage[2].Reason = v1beta1.ReasonFilesDamaged }, blocked},
		"old scans":         {func(in *Input) { in.Rescanned = false }, blocked},
		"old image":         {func(in *Input) { in.Extended = false }, blocked},
		"another server":    {func(in *Input) { in.Journal.Groups[1].Rebuild = []string{"b", "d"} }, blocked},
		"still no room":     {func(in *Input) { in.Groups[orders].Replicas[1].Bytes-- }, blocked},
	} {
		r := request("b", "", "Fhf", "Fuf", "Fhf")
		in := input(r, 0, "")
		in.Groups, in.Damage = r.Groups, r.Damage
		in.Rescanned, in.Extended = true, true
		in.Free = 0
		for i := range in.Damage {
			in.Damage[i].Scans = []v1beta1.ReplicaScan{{Server: "a", Discards: new(int64)}, {Server: "c", Discards: new(int64)}}
		}
		tc.change(&in)
		plan := Next(in)
		if got := fmt.Sprint(plan.Wait.Gate.Name, " ", Steps(&plan.Journal)[0].InPlace); got != tc.want {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

func TestRepairOfAFullListContinuesWithOtherStreams(t *testing.T) {
	r := request("b", "", slices.Repeat([]string{"Fhf"}, v1beta1.MaxDamagedStreams)...)
	r.After = Accept(r, metav1.Time{}).ContinueAfter
	if Accept(r, metav1.Time{}) != nil {
		t.Error("a stream is rebuilt twice")
	}

	r.After, r.Damage = &orders, r.Damage[:4]
	r.Damage[3].Damaged, r.Damage[3].Scans = []string{"b", "c"}, []v1beta1.ReplicaScan{{}} // this would restart c
	if j := Accept(r, metav1.Time{}); len(j.Groups) != 2 || j.ContinueAfter != nil {
		t.Errorf("got %+v", j)
	}
}

func TestRaftRepairFollowsNoCorruptReplica(t *testing.T) {
	r := request("b", "", "Fuf")
	r.Damage[0].Scans = []v1beta1.ReplicaScan{{Server: "a", Damage: "corrupt data", Corrupt: new(true)}}
	for state, want := range map[string]wait.Gate{"Fuf": GateLeader, "fuF": gateRestarted} {
		if got := Next(input(r, 0, state)).Wait.Gate; got != want {
			t.Errorf("%s: got %s", state, got.Name)
		}
	}
}

func TestTrimNeedsRoomOnlyForTheCorruptBlocks(t *testing.T) {
	r := corrupt(request("a", "a", "F"), 1000)
	r.Damage[0].Scans[0].CorruptBlocks = 2
	in := input(r, 0, "F")
	in.Damage = r.Damage
	in.Journal.Groups = slices.Repeat(in.Journal.Groups, 2)
	in.Groups[orders].Replicas[0].Bytes = 100 * blockSize
	for free, want := range map[uint64]wait.Gate{4 * blockSize: gateRestarted, 3 * blockSize: gateRoom} {
		in.Free = free
		if got := Next(in).Wait.Gate; got != want {
			t.Errorf("%d bytes: got %s", free, got.Name)
		}
	}
}

func TestReplacedStreamOrUnloadedSourceStopsARepair(t *testing.T) {
	replaced := input(request("b", "", "Fhf"), 0, "Fhf")
	replaced.Journal.Groups[0].RaftGroup = "earlier"
	unloaded := input(request("a", "c", "Ffl"), 0, "Ffl")
	unloaded.Groups[orders].Replicas[2].State = replicas.Unloaded
	for _, in := range []Input{replaced, unloaded} {
		if w := Next(in).Wait; w.Gate != gateSource {
			t.Errorf("got %+v", w)
		}
	}
}

func TestLeadersMoveToAMinorityOnlyWithProof(t *testing.T) {
	for _, tc := range []struct {
		reason, examination string
		scans               int
		want                string
	}{
		{v1beta1.ReasonMessagesMissing, "1", 3, "a 1"},
		{v1beta1.ReasonMessagesMissing, "", 0, " 1"},
		{v1beta1.ReasonFilesDamaged, "1", 3, " 1"},
		{v1beta1.ReasonFilesDamaged, "", 1, " 0"},
	} {
		d := v1beta1.DamagedStream{
			Reason: tc.reason, Examination: tc.examination, Intact: []string{"a"}, Scans: make([]v1beta1.ReplicaScan, tc.scans),
		}
		to, moves := LeaderMoves(d, group("fHh"), nil)
		if got := fmt.Sprint(to, " ", len(moves)); got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}

func TestAcceptComparesTheEntryWithTheServers(t *testing.T) {
	renamed := request("b", "a", "Fuf")
	renamed.Damage[0].Reason = v1beta1.ReasonReplicasDiverged
	renamed.Damage[0].Comparison = renamed.Groups[orders].Digest()
	shrunk := corrupt(request("a", "a", "Fhh"), 1)
	shrunk.Groups[orders] = group("F")
	if Accept(renamed, metav1.Time{}) == nil || Accept(shrunk, metav1.Time{}) != nil {
		t.Error("only an entry that still describes the replicas can be repaired")
	}
}

// suspect marks the damage of the request as suspected.
func suspect(r Request) Request {
	for i := range r.Damage {
		r.Damage[i].ID = "id"
		r.Damage[i].Suspected = new(true)
	}
	return r
}

func TestSuspectedStreamIsRepairedOnlyByChoice(t *testing.T) {
	if j := Accept(suspect(request("b", "", "Fpf")), metav1.Time{}); j != nil {
		t.Errorf("without a choice: got %+v", j)
	}
	if j := Accept(suspect(request("b", "b", "Fpf")), metav1.Time{}); j != nil {
		t.Errorf("with the shorter replica: got %+v", j)
	}

	j := Accept(suspect(request("b", "a", "Fpf")), metav1.Time{})
	if j == nil || !slices.Equal(j.Groups[0].Rebuild, []string{"b"}) {
		t.Errorf("with a choice: got %+v", j)
	}
}

func TestRepairOfAFullListContinuesAfterItsProvenDamage(t *testing.T) {
	r := request("b", "a", slices.Repeat([]string{"Fhf"}, v1beta1.MaxDamagedStreams+1)...)
	r.Damage[v1beta1.MaxDamagedStreams].Suspected = new(true)

	j := Accept(r, metav1.Time{})

	last := r.Damage[v1beta1.MaxDamagedStreams-1].GroupReference
	if len(j.Groups) != v1beta1.MaxDamagedStreams || *j.ContinueAfter != last {
		t.Errorf("got %d groups, and then those after %v", len(j.Groups), j.ContinueAfter)
	}
}

func TestFullerMinorityLeadsOnlyTheSuspectedStream(t *testing.T) {
	r := suspect(request("a", "", "Ppf"))
	stream := r.Groups[orders]
	stream.Consumers = map[string]string{"billing": "a"}

	to, consumers := LeaderMoves(r.Damage[0], stream, nil)

	if to != "c" || !slices.Equal(consumers, []string{""}) {
		t.Errorf("got %q for %q", to, consumers)
	}
}

func TestRepairEndsWithItsDamageUntilTheFirstRestart(t *testing.T) {
	r := suspect(request("b", "a", "Fpf", "Fpf"))
	for name, tc := range map[string]struct {
		change   func(*v1beta1.RepairStatus)
		reported []v1beta1.DamagedStream
		groups   int
		ends     bool
	}{
		"both remain":  {reported: r.Damage, groups: 2},
		"one remains":  {reported: r.Damage[1:], groups: 1},
		"none remains": {ends: true},
		"nothing to copy": {
			reported: []v1beta1.DamagedStream{{GroupReference: orders, ID: "id", Reason: v1beta1.ReasonMessagesLost}},
			ends:     true,
		},
		"restarting":   {change: func(j *v1beta1.RepairStatus) { j.PodUID = "pod" }, groups: 2},
		"restarted":    {change: func(j *v1beta1.RepairStatus) { j.Restarts = 1 }, groups: 2},
		"more to come": {change: func(j *v1beta1.RepairStatus) { j.ContinueAfter = &orders }},
	} {
		j := Accept(r, metav1.Time{})
		if tc.change != nil {
			tc.change(j)
		}

		got := WithoutEnded(j, tc.reported)

		if (got == nil) != tc.ends || (got != nil && len(got.Groups) != tc.groups) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
