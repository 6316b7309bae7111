package lifecycle

import (
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/common"
	"github.com/holdfast-dev/holdfast/api/nats/jetstream/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/config"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/jsapi"
	"github.com/holdfast-dev/holdfast/internal/nats/resources/jetstream/managed"
)

var restarting = jsapi.Peer{Name: "b", Offline: true, Active: time.Minute}

// replicated returns a stream with three replicas, of which one is the given follower.
func replicated(settings config.Config, follower jsapi.Peer) *jsapi.Info {
	return &jsapi.Info{
		Config:  settings.With(config.Config{"name": "s"}).WithInt("num_replicas", 3),
		Cluster: jsapi.Cluster{Name: "demo", Leader: "a", Replicas: []jsapi.Peer{follower}},
	}
}

// edited returns a NatsStream whose second generation is not applied yet.
func edited(current *jsapi.Info) State {
	stream := &v1beta1.NatsStream{ObjectMeta: metav1.ObjectMeta{Name: "s", UID: "uid", Generation: 2}}
	stream.Status.Applied.Generation = 1
	return State{Resource: managed.View(stream), Current: current}
}

func TestEditWaitsOnlyWhileAReplicaIsBrieflyBehind(t *testing.T) {
	now := time.Now()
	waitingFor := func(age time.Duration) func(State) {
		return func(s State) {
			s.Status.Waits = common.Waits{{Gate: gateCurrent.Name, Since: metav1.NewTime(now.Add(-age))}}
		}
	}
	accepting := func(token string) func(State) {
		return func(s State) {
			s.Object.SetAnnotations(map[string]string{v1beta1.AnnotationAcceptLaggingReplicas: token})
		}
	}

	for name, c := range map[string]struct {
		follower     jsapi.Peer
		prepare      func(State)
		waits, warns bool
	}{
		"current":          {follower: jsapi.Peer{Current: true, Active: time.Second}},
		"busy":             {follower: jsapi.Peer{Lag: 50, Active: time.Millisecond}},
		"restarting":       {follower: restarting, waits: true},
		"killed":           {follower: jsapi.Peer{Current: true, Active: 4 * time.Second}, waits: true},
		"never heard":      {follower: jsapi.Peer{}, waits: true},
		"catching up":      {follower: jsapi.Peer{Lag: 5000, Active: time.Millisecond}, waits: true},
		"long outage":      {follower: jsapi.Peer{Offline: true, Active: time.Hour}, warns: true},
		"waited briefly":   {follower: restarting, prepare: waitingFor(restartTime - time.Second), waits: true},
		"waited long":      {follower: restarting, prepare: waitingFor(restartTime), warns: true},
		"accepted":         {follower: restarting, prepare: accepting("uid:2"), warns: true},
		"accepted earlier": {follower: restarting, prepare: accepting("uid:1"), waits: true},
		"drift":            {follower: restarting, prepare: func(s State) { s.Status.Applied.Generation = 2 }},
		"no leader": {
			follower: jsapi.Peer{Current: true}, prepare: func(s State) { s.Current.Cluster.Leader = "" }, waits: true,
		},
	} {
		s := edited(replicated(parseConfig(t, `{"max_msgs": 10}`), c.follower))
		if c.prepare != nil {
			c.prepare(s)
		}

		delay, err := s.AwaitReplicas(Step{Action: Update, Desired: s.Current.Config.WithInt("max_msgs", 20)}, now)

		if err != nil || delay.Wait.Blocks() != c.waits || (delay.Warning != "") != c.warns {
			t.Errorf("%s: delay = %+v, %v, want a wait %t and a warning %t", name, delay, err, c.waits, c.warns)
		}
	}
}

func TestWaitSaysWhatTheOldSettingsDiscard(t *testing.T) {
	for _, c := range []struct{ current, change, want string }{
		{current: `{"max_age": 20000000000}`, change: `{"max_age": 0}`, want: "discards messages older than 20s"},
		{current: `{"max_age": 20000000000}`, change: `{"sealed": true}`, want: "discards messages older than 20s"},
		{current: `{"max_msgs": 5}`, change: `{"max_msgs": -1}`, want: "discards its oldest messages beyond a count of 5"},
		{current: `{"max_msgs": 5}`, change: `{"discard": "new"}`, want: "discards its oldest messages beyond a count of 5"},
		{current: `{"max_bytes": 5, "discard": "new"}`, change: `{"max_bytes": 9}`, want: "refuses new messages"},
		{current: `{"max_msgs_per_subject": 1}`, change: `{"max_msgs_per_subject": 5}`, want: "1 per subject or key"},
		{current: `{"retention": "interest"}`, change: `{"retention": "limits"}`, want: "that no consumer needs"},
		{current: `{"max_msgs": 5}`, change: `{"max_msgs": 4}`, want: "discards nothing that the new settings would keep"},
	} {
		s := edited(replicated(parseConfig(t, c.current), restarting))
		next := Step{Action: Update, Desired: s.Current.Config.With(parseConfig(t, c.change))}

		delay, _ := s.AwaitReplicas(next, time.Now())

		if !strings.Contains(delay.Wait.Cause, c.want) {
			t.Errorf("%s to %s: cause = %q, want %q", c.current, c.change, delay.Wait.Cause, c.want)
		}
	}
}

func TestConsumerWaitsOnlyIfItAddsInterest(t *testing.T) {
	narrow := config.Config{"filter_subject": "a.b"}
	wide := config.Config{"filter_subject": "a.*"}
	for name, c := range map[string]struct {
		retention        string
		action           Action
		current, desired config.Config
		waits            bool
	}{
		"new":          {retention: "interest", action: Create, desired: narrow, waits: true},
		"wider":        {retention: "interest", action: Update, current: narrow, desired: wide, waits: true},
		"recreated":    {retention: "interest", action: Recreate, current: wide, desired: wide, waits: true},
		"narrower":     {retention: "interest", action: Update, current: wide, desired: narrow},
		"other stream": {retention: "limits", action: Create, desired: narrow},
	} {
		parent := replicated(config.Config{"retention": c.retention}, restarting)
		s := State{Resource: managed.View(&v1beta1.NatsConsumer{}), Parent: parent}
		if c.current != nil {
			s.Current = &jsapi.Info{Config: c.current}
		}

		delay, err := s.AwaitReplicas(Step{Action: c.action, Desired: c.desired}, time.Now())

		if err != nil || delay.Wait.Blocks() != c.waits {
			t.Errorf("%s: delay = %+v, %v, want a wait %t", name, delay, err, c.waits)
		}
	}
}
