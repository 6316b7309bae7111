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
	"github.com/holdfast-dev/holdfast/internal/nats/health/replicas"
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
		r.Server = string(rune('a' + i))
		r.Bytes = 10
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
		id := orders
		g := group(letters)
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
		scan.Discards = new(2 * discards)
		scan.Unreadable = discards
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
	moved := request("b", "", "Fhf")
	forked := request("b", "", "Fuf")
	moved.Groups[orders] = group("Ffh")
	forked.Damage[0].Consumer = "billing"
	forked.Groups[forked.Damage[0].GroupReference] = group("Fcf")

	for name, tc := range map[string]struct {
		request Request
		want    string // each step's action, server, and numbers of Raft groups and message stores
	}{
		"hole":                   {request: request("b", "", "Fhf"), want: "Rb11 Cb11"},
		"only its own damage":    {request: request("b", "", "Fhf", "Ffh", "Fuf"), want: "Rb21 Cb21"},
		"intact server":          {request: request("a", "b", "Fhf"), want: ""},
		"outdated report":        {request: healed, want: ""},
		"damage has moved":       {request: moved, want: ""},
		"forked consumer log":    {request: forked, want: "Rb10 Cb10"},
		"meta group":             {request: meta, want: "Rb10 Cb10"},
		"no choice":              {request: request("b", "", "Fhh"), want: ""},
		"two choices":            {request: request("b", "ac", "Fhh"), want: ""},
		"larger minority":        {request: request("b", "a", "Fhh"), want: "Rb11 Rc11 Cb11 Cc11"},
		"smaller majority":       {request: request("a", "b", "Fhh"), want: "Rc11 Ra11 Cc11 Ca11"},
		"unloaded first":         {request: request("b", "a", "Fhu"), want: "Rc11 Rb11 Cc11 Cb11"},
		"unloaded is not kept":   {request: request("b", "c", "Fhu"), want: ""},
		"longer without consent": {request: request("c", "", "Ffl"), want: ""},
		"longer is given up":     {request: request("c", "a", "Ffl"), want: "Rc11 Cc11"},
		"longer is kept":         {request: request("a", "c", "Hff", "Ffl", "Ffl"), want: "Sb22 Ra22 Rb22 Ca22 Cb22"},
		"corrupt is trimmed": {
			request: corrupt(request("b", "a", "Fhh", "Fhf"), 1),
			want:    "Ta01 Rb11 Rc11 Cb11 Cc11 Ca01",
		},
		"cannot be trimmed": {request: corrupt(request("b", "a", "Fhh"), 0), want: ""},
		"single replica":    {request: corrupt(request("a", "a", "F"), 1), want: "Ta01 Ca01"},
		"single on another": {request: corrupt(request("b", "a", "F"), 1), want: ""},
		"no quorum":         {request: request("b", "a", "wuu"), want: "Sc11 Rb11 Rc11 Cb11 Cc11"},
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
	one := request("b", "", "Fhf")
	two := request("b", "a", "Fhh")
	raft := request("b", "", "Fuf")
	offline := request("a", "c", "Ffl")
	accepted := input(two, 2, "Hhh")
	accepted.Accepted = true
	several := input(request("b", "", "Fhf", "Fhf"), 0, "Fh-")
	full := input(one, 1, "Fff")
	raftOnly := input(raft, 0, "Fuf")
	several.Groups[several.Journal.Groups[1].GroupReference] = group("Fhf")
	tight := input(request("b", "", "Fhf", "Fhf"), 0, "Fhf")
	tight.Groups[tight.Journal.Groups[1].GroupReference] = group("Fhf")
	several.Free = 20
	full.Free = 0
	raftOnly.Free = 0

	for name, tc := range map[string]struct {
		in   Input
		want wait.Gate
	}{
		"intact leader":             {in: input(one, 0, "Fhf"), want: gateRestarted},
		"the only damaged leads":    {in: input(one, 0, "fHf"), want: gateRestarted},
		"kept replica is silent":    {in: input(one, 0, "Fh-"), want: gateSource},
		"kept replica has a hole":   {in: input(one, 0, "Hhf"), want: gateSource},
		"kept replica lost a part":  {in: input(one, 0, "Fhp"), want: gateSource},
		"kept replicas are shorter": {in: input(one, 0, "Shs"), want: gateSource},
		"first of two streams":      {in: several, want: gateSource},
		"kept replica is copying":   {in: input(raft, 0, "Fuc"), want: gateSource},
		"room for one of two":       {in: tight, want: gateRoom},
		"cleaning needs no room":    {in: full, want: gateRestarted},
		"Raft state needs no room":  {in: raftOnly, want: gateRestarted},
		"stream is gone":            {in: input(one, 0, ""), want: gateSource},
		"another damaged one leads": {in: input(two, 0, "fhH"), want: GateLeader},
		"one of two damaged leads":  {in: input(two, 0, "fHh"), want: GateLeader},
		"smaller replica is kept":   {in: input(request("a", "b", "Fhh"), 0, "fHh"), want: gateRestarted},
		"first is still copying":    {in: input(two, 1, "Fch"), want: GateRebuilt},
		"first has copied":          {in: input(two, 1, "Ffh"), want: gateRestarted},
		"offline":                   {in: input(offline, 2, "cuw"), want: gateRestarted},
		"offline without the kept":  {in: input(offline, 1, "Fu-"), want: gateSource},
		"offline copied the others": {in: input(offline, 3, "Fff"), want: gateChecked},
		"checked":                   {in: input(one, 1, "Fff"), want: gateRestarted},
		"copying":                   {in: input(one, 1, "Fcf"), want: GateRebuilt},
		"copying without a leader":  {in: input(one, 1, "wcw"), want: gateChecked},
		"rebuilt server is silent":  {in: input(one, 1, "F-f"), want: gateChecked},
		"witness is silent":         {in: input(one, 1, "Ff-"), want: gateChecked},
		"still different":           {in: input(one, 1, "Fhf"), want: gateChecked},
		"same new hole everywhere":  {in: input(two, 2, "Hhh"), want: GateAccepted},
		"same new start everywhere": {in: input(two, 2, "Ppp"), want: GateAccepted},
		"accepted":                  {in: accepted, want: gateRestarted},
		"one kept, nothing removed": {in: input(two, 2, "Fff"), want: gateRestarted},
		"deletions with a witness":  {in: input(one, 1, "Hhh"), want: gateRestarted},
		"deleted after the rebuild": {in: input(one, 1, ""), want: gateRestarted},
		"copies have more":          {in: input(request("a", "b", "Fhh"), 2, "fHf"), want: gateRestarted},
		"one copy has less":         {in: input(two, 2, "Ffh"), want: gateChecked},
		"kept ones differ":          {in: input(one, 1, "Ffh"), want: gateChecked},
		"trimmed as agreed":         {in: input(corrupt(request("b", "a", "Fhh"), 20), 3, "Hhh"), want: gateRestarted},
		"trimmed by more":           {in: input(corrupt(request("b", "a", "Fhh"), 19), 3, "Hhh"), want: GateAccepted},
		"still unloaded":            {in: input(raft, 1, "Fuf"), want: gateChecked},
		"loaded with a hole":        {in: input(raft, 1, "Fhf"), want: gateRestarted},
		"healthy and not listed":    {in: input(raft, 1, ""), want: gateRestarted},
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
		"old Pod":       {change: func(*Input) {}, want: "0 old RepairRestart"},
		"became unsafe": {change: func(in *Input) { in.Unsafe = wait.GateProgress.Closed("") }, want: "0  NextStep"},
		"no room":       {change: func(in *Input) { in.Free-- }, want: "0  RoomForRepair"},
		"no Pod":        {change: func(in *Input) { in.PodUID = "" }, want: "0 old RepairRestart"},
		"no Pod yet": {
			change: func(in *Input) {
				in.PodUID = ""
				in.Journal.PodUID = ""
				in.Free = 0
			},
			want: "0  RepairRestart",
		},
		"no receipt": {
			change: func(in *Input) {
				in.PodUID = "new"
				in.Receipt = "other"
			},
			want: "0 old RepairRestart",
		},
		"confirmed": {
			change: func(in *Input) {
				in.PodUID = "new"
				in.Receipt = in.Step.Receipt()
			},
			want: "1  ",
		},
		"starting": {
			change: func(in *Input) {
				in.Receipt = in.Step.Receipt()
				in.Up = false
			},
			want: "0 old RepairRestart",
		},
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
	before := input(request("b", "a", "Fhh"), 1, "").Journal
	after := input(request("b", "a", "Fhh"), 2, "").Journal
	// Otherwise only a group whose last replica was rebuilt counts.
	if HasRebuilt(nil, orders) {
		t.Error("HasRebuilt(nil, orders) = true, want false")
	}
	if HasRebuilt(&before, orders) {
		t.Error("HasRebuilt(&before, orders) = true, want false")
	}
	if HasRebuilt(&after, v1beta1.GroupReference{}) {
		t.Error("HasRebuilt(&after, v1beta1.GroupReference{}) = true, want false")
	}
	if !HasRebuilt(&after, orders) {
		t.Error("HasRebuilt(&after, orders) = false, want true")
	}
}

func TestReportedDamageCountsWhileTrafficHidesIt(t *testing.T) {
	r := request("b", "", "fHf")
	busy := group("fHf")
	busy.Finding = replicas.Finding{}
	r.Groups[orders] = busy
	to, moves := LeaderMoves(r.Damage[0], busy, nil)
	if to != "a" {
		t.Errorf(`the leader stays, or the repair is refused: to = %q, want "a"`, to)
	}
	if len(moves) != 1 {
		t.Errorf("the leader stays, or the repair is refused: len(moves) = %v, want 1: %q", len(moves), moves)
	}
	if Accept(r, metav1.Time{}) == nil {
		t.Error("the leader stays, or the repair is refused: Accept(r, metav1.Time{}) = nil, want a value")
	}

	if _, moves := LeaderMoves(r.Damage[0], group("fFf"), nil); moves != nil {
		t.Error("the leader of a healed stream moves")
	}
}

func TestConsumersMustNotBePastTheSharedMessages(t *testing.T) {
	longer := request("a", "c", "Ffl")
	shorter := request("c", "a", "Ffl")
	const before, after = 1, 3 // the diverged replica's last message has the time 2
	for name, tc := range map[string]struct {
		request  Request
		restarts int32
		now      string
		written  int64
		passed   uint64
		want     string // the sequence to rewind to
	}{
		"nothing written since":  {request: longer, restarts: 0, now: "Ffl", written: before, passed: 100, want: ""},
		"read the discarded end": {request: shorter, restarts: 0, now: "Ffl", written: before, passed: 101, want: "101"},
		"written since":          {request: longer, restarts: 0, now: "Ffl", written: after, passed: 1, want: "1"},
		"the other choice":       {request: shorter, restarts: 0, now: "Ffl", written: after, passed: 1, want: "1"},
		"time is unknown":        {request: longer, restarts: 0, now: "Ffl", written: 0, passed: 1, want: "1"},
		"discarded is silent":    {request: shorter, restarts: 0, now: "Ff-", written: before, passed: 1, want: "1"},
		"rewound":                {request: longer, restarts: 0, now: "Ffl", written: after, passed: 0, want: ""},
		"below the first kept":   {request: shorter, restarts: 0, now: "Ppl", written: after, passed: 10, want: ""},
		"advanced again":         {request: longer, restarts: 1, now: "Ful", written: after, passed: 1, want: "1"},
		"already discarded":      {request: longer, restarts: 2, now: "ccw", written: after, passed: 1, want: ""},
		"only stopped": {
			request:  request("b", "a", "wu"),
			restarts: 0,
			now:      "wu",
			written:  after,
			passed:   120,
			want:     "",
		},
		"one history": {
			request:  request("b", "", "Fhf"),
			restarts: 0,
			now:      "Fhf",
			written:  after,
			passed:   101,
			want:     "",
		},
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
		"rebuilt":            {restarts: 2, reported: orders, want: true},
		"cleaned":            {restarts: 3, reported: orders, want: false},
		"has further damage": {restarts: 3, reported: other, want: true},
	} {
		j := &v1beta1.RepairStatus{
			Restarts: tc.restarts, Groups: []v1beta1.RepairedGroup{{GroupReference: orders, Rebuild: []string{"a", "b"}}},
		}
		got := Damaged(j, []v1beta1.DamagedStream{{GroupReference: tc.reported, Damaged: []string{"a"}}})
		if slices.Contains(got, "a") != tc.want {
			t.Errorf(`%s: got %q, want it to contain "a": %t`, name, got, tc.want)
		}
		if !slices.Contains(got, "b") {
			t.Errorf(`%s: got %q, want it to contain "b"`, name, got)
		}
	}
}

func TestOnlyTwoVerifiedReplicasAllowARepairInPlace(t *testing.T) {
	const inPlace, blocked = "RepairRestart true", "RoomForRepair false"
	for name, tc := range map[string]struct {
		change func(*Input)
		want   string
	}{
		"verified": {change: func(*Input) {}, want: inPlace},
		"room has appeared": {
			change: func(in *Input) {
				in.Free = 20
				in.Journal.InPlace = new(true)
			},
			want: "RepairRestart false",
		},
		"one is unverified": {change: func(in *Input) { in.Damage[2].Scans = in.Damage[2].Scans[:1] }, want: blocked},
		"a choice":          {change: func(in *Input) { in.Damage[2].Reason = v1beta1.ReasonFilesDamaged }, want: blocked},
		"old scans":         {change: func(in *Input) { in.Rescanned = false }, want: blocked},
		"another server":    {change: func(in *Input) { in.Journal.Groups[1].Rebuild = []string{"b", "d"} }, want: blocked},
		"still no room":     {change: func(in *Input) { in.Groups[orders].Replicas[1].Bytes-- }, want: blocked},
	} {
		r := request("b", "", "Fhf", "Fuf", "Fhf")
		in := input(r, 0, "")
		in.Groups = r.Groups
		in.Damage = r.Damage
		in.Rescanned = true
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

	r.After = &orders
	r.Damage = r.Damage[:4]

	// this would restart c
	r.Damage[3].Damaged = []string{"b", "c"}
	r.Damage[3].Scans = []v1beta1.ReplicaScan{{}}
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
		{reason: v1beta1.ReasonMessagesMissing, examination: "1", scans: 3, want: "a 1"},
		{reason: v1beta1.ReasonMessagesMissing, scans: 0, want: " 1"},
		{reason: v1beta1.ReasonFilesDamaged, examination: "1", scans: 3, want: " 1"},
		{reason: v1beta1.ReasonFilesDamaged, scans: 1, want: " 0"},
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

// The operator moves the leader off a damaged replica just as the status begins to name the repair.
func TestRepairWithoutAChoiceIsAcceptedDuringAnElection(t *testing.T) {
	for name, tc := range map[string]struct {
		keep, reported, now string
		accepted            bool
	}{
		"no leader":               {reported: "fHf", now: "www", accepted: true},
		"intact follower is late": {reported: "fHf", now: "Fhw", accepted: true},
		"damaged one is late":     {reported: "fHf", now: "Fwf", accepted: true},
		"damaged one is ahead":    {reported: "fHf", now: "Flf"},
		"damaged one is down":     {reported: "fHf", now: "F-f"},
		"choice":                  {keep: "a", reported: "fHh", now: "www"},
	} {
		r := request("b", tc.keep, tc.reported)
		now := group(tc.now)
		for i, replica := range now.Replicas {
			if replica.State == replicas.Unknown { // it still has the reported messages
				now.Replicas[i].Contents = r.Groups[orders].On(replica.Server).Contents
			}
		}
		now.Finding = now.Compare()
		r.Groups[orders] = now

		if accepted := Accept(r, metav1.Time{}) != nil; accepted != tc.accepted {
			t.Errorf("%s: accepted is %t", name, accepted)
		}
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

// examinedAgo returns the request for a repair of b, whose scans ended at that time before the zero time.
func examinedAgo(age time.Duration, verified ...string) Request {
	r := request("b", "", "Fhf")
	r.Damage[0].Examination = "occasion"
	r.Damage[0].ExaminedAt = new(metav1.NewTime(time.Time{}.Add(-age)))
	for _, server := range verified {
		r.Damage[0].Scans = append(r.Damage[0].Scans, v1beta1.ReplicaScan{Server: server, Discards: new(int64(0))})
	}
	return r
}

func TestRepairReusesOnlyScansThatHaveJustProvenItHarmless(t *testing.T) {
	withdrawn := examinedAgo(time.Second, "a", "c")
	withdrawn.Damage[0].Examination = ""
	undated := examinedAgo(time.Second, "a", "c")
	undated.Damage[0].ExaminedAt = nil
	chosen := examinedAgo(time.Second, "a", "c")
	chosen.Damage[0].Reason = v1beta1.ReasonReplicasDiffer
	chosen.Keeps = func(_ v1beta1.DamagedStream, server string) bool { return server == "a" }

	for name, tc := range map[string]struct {
		request Request
		reuses  bool
	}{
		"fresh":                {request: examinedAgo(time.Second, "a", "c"), reuses: true},
		"old":                  {request: examinedAgo(freshTime, "a", "c")},
		"one verified replica": {request: examinedAgo(time.Second, "a")},
		"withdrawn":            {request: withdrawn},
		"undated":              {request: undated},
		"a choice":             {request: chosen},
		"only Raft state":      {request: request("b", "", "Fuf")},
	} {
		if got := Accept(tc.request, metav1.Time{}).ReusesScans != nil; got != tc.reuses {
			t.Errorf("%s: reuses = %t, want %t", name, got, tc.reuses)
		}
	}
}

func TestRepairWithoutRoomScansAgain(t *testing.T) {
	r := examinedAgo(time.Second, "a", "c")
	in := input(r, 0, "Fhf")
	in.Damage = r.Damage
	in.Free = 0

	next := Next(in).Journal

	if next.ReusesScans != nil {
		t.Error("the repair still reuses the scans")
	}
	if next.PodUID != "" || next.InPlace != nil {
		t.Errorf("the repair goes ahead: %+v", next)
	}
}

func TestForceHoldsForOneRestart(t *testing.T) {
	in := input(request("b", "", "Fhf"), 0, "Fhf")
	if Next(in).Journal.Forced != nil {
		t.Error("a restart without the annotation is forced")
	}

	in.Forced = true
	in.Journal = Next(in).Journal
	in.Forced = false
	if Next(in).Journal.Forced == nil {
		t.Error("the consent ends when its annotation is removed")
	}

	blocked := in
	blocked.Unsafe = wait.GateProgress.Closed("")
	if Next(blocked).Journal.Forced != nil {
		t.Error("the consent outlasts a cancelled restart")
	}

	in.Receipt = in.Step.Receipt()
	if Next(in).Journal.Forced != nil {
		t.Error("the consent outlasts its restart")
	}
}
