//go:build e2e

// Package e2e_test tells every story, in lanes side by side: each lane has a local Kubernetes of its own and tells its
// stories in order. The first that fails ends it.
package e2e_test

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	certificaterenewal "github.com/holdfast-dev/holdfast/test/e2e/certificate-renewal"
	chartreinstall "github.com/holdfast-dev/holdfast/test/e2e/chart-reinstall"
	controllerloss "github.com/holdfast-dev/holdfast/test/e2e/controller-loss"
	deletion "github.com/holdfast-dev/holdfast/test/e2e/delete"
	editinthemiddle "github.com/holdfast-dev/holdfast/test/e2e/edit-in-the-middle"
	foreignobject "github.com/holdfast-dev/holdfast/test/e2e/foreign-object"
	garagediskswap "github.com/holdfast-dev/holdfast/test/e2e/garage-disk-swap"
	garagedrain "github.com/holdfast-dev/holdfast/test/e2e/garage-drain"
	garagedraincancel "github.com/holdfast-dev/holdfast/test/e2e/garage-drain-cancel"
	garagedrainlosses "github.com/holdfast-dev/holdfast/test/e2e/garage-drain-losses"
	garageimagechange "github.com/holdfast-dev/holdfast/test/e2e/garage-image-change"
	garagenamespacedelete "github.com/holdfast-dev/holdfast/test/e2e/garage-namespace-delete"
	garagenodeloss "github.com/holdfast-dev/holdfast/test/e2e/garage-node-loss"
	garageonecopy "github.com/holdfast-dev/holdfast/test/e2e/garage-one-copy"
	garagequickstart "github.com/holdfast-dev/holdfast/test/e2e/garage-quickstart"
	garagetwocopies "github.com/holdfast-dev/holdfast/test/e2e/garage-two-copies"
	"github.com/holdfast-dev/holdfast/test/e2e/lab"
	"github.com/holdfast-dev/holdfast/test/e2e/lab/garagelab"
	memorychange "github.com/holdfast-dev/holdfast/test/e2e/memory-change"
	nodecut "github.com/holdfast-dev/holdfast/test/e2e/node-cut"
	nodekill "github.com/holdfast-dev/holdfast/test/e2e/node-kill"
	nodestop "github.com/holdfast-dev/holdfast/test/e2e/node-stop"
	podtemplate "github.com/holdfast-dev/holdfast/test/e2e/pod-template"
	"github.com/holdfast-dev/holdfast/test/e2e/quickstart"
	"github.com/holdfast-dev/holdfast/test/e2e/reload"
	versionchange "github.com/holdfast-dev/holdfast/test/e2e/version-change"
)

// A story's name is its folder's.
type story struct {
	name   string
	system lab.System
	run    func(*lab.Story)
}

func nats(name string, run func(*lab.Story)) story { return story{name, lab.NATS(), run} }

func garage(name string, tell func(*garagelab.Story)) story {
	return story{name, lab.Garage(), garagelab.Run(tell)}
}

func light(name string, tell func(*garagelab.Story)) story {
	return story{name, lab.GarageLight(), garagelab.Run(tell)}
}

func sooner(name string, tell func(*garagelab.Story)) story {
	return story{name, lab.GarageSooner(), garagelab.Run(tell)}
}

// A lane is a local Kubernetes with tracks that are told side by side on it. The stories of a track are told in order.
type lane struct {
	name   string
	tracks [][]story
}

// lanes are told side by side too, for a story waits more than it works; they take about as long as each other, and so do their
// stories of faults, which are also told alone, many times in a row. More than three clusters would watch more files than
// Linux lets a user watch by default. A drain of ten minutes is told where no machine is lost.
var lanes = []lane{
	{"changes", [][]story{
		{
			nats("quickstart", quickstart.Run),
			nats("foreign-object", foreignobject.Run),
			nats("memory-change", memorychange.Run),
			nats("version-change", versionchange.Run),
			nats("reload", reload.Run),
			nats("certificate-renewal", certificaterenewal.Run),
			nats("edit-in-the-middle", editinthemiddle.Run),
			light("garage-namespace-delete", garagenamespacedelete.Tell),
			garage("garage-drain-cancel", garagedraincancel.Tell),
		},
		{garage("garage-drain", garagedrain.Tell)},
	}},
	{"losses", [][]story{{
		nats("pod-template", podtemplate.Run),
		nats("chart-reinstall", chartreinstall.Run),
		nats("node-stop", nodestop.Run),
		nats("node-kill", nodekill.Run),
		nats("node-cut", nodecut.Run),
		nats("controller-loss", controllerloss.Run),
		nats("delete", deletion.Run),
		light("garage-disk-swap", garagediskswap.Tell),
		sooner("garage-one-copy", garageonecopy.Tell),
		sooner("garage-two-copies", garagetwocopies.Tell),
	}}},
	{"garage", [][]story{{
		garage("garage-quickstart", garagequickstart.Tell),
		garage("garage-image-change", garageimagechange.Tell),
		light("garage-node-loss", garagenodeloss.Tell),
		sooner("garage-drain-losses", garagedrainlosses.Tell),
	}}},
}

// clusters begins the name of each lane's cluster.
const clusters = "stories-"

func TestEveryFolderIsTold(t *testing.T) {
	pages, err := filepath.Glob("*/README.md")
	if err != nil {
		t.Fatal(err)
	}
	var folders, told []string
	for _, page := range pages {
		folders = append(folders, filepath.Dir(page))
	}
	for _, lane := range lanes {
		for _, story := range slices.Concat(lane.tracks...) {
			told = append(told, story.name)
		}
	}
	slices.Sort(folders)
	slices.Sort(told)
	if !slices.Equal(folders, told) {
		t.Errorf("folders with a README.md are %v, stories that are told %v", folders, told)
	}
}

// systemVariable is the environment variable that names the one system to tell stories of.
const systemVariable = "HOLDFAST_SYSTEM"

func TestStories(t *testing.T) {
	// An interrupt ends the stories, not the tests: the clusters are to be taken down. A second one ends those, too.
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)
	only := os.Getenv(systemVariable)
	var all sync.WaitGroup
	told := 0
	for _, lane := range lanes {
		if lane = lane.of(only); len(lane.tracks) > 0 {
			told++
			all.Go(func() { lane.tell(ctx, t) })
		}
	}
	all.Wait()
	if told == 0 {
		t.Fatalf("%s=%s is no system that there are stories of", systemVariable, only)
	}
}

// of is the lane with the stories of that system alone; empty for all.
func (l lane) of(only string) lane {
	chosen := lane{name: l.name}
	for _, track := range l.tracks {
		track = slices.DeleteFunc(slices.Clone(track), func(s story) bool { return only != "" && only != s.system.Name })
		if len(track) > 0 {
			chosen.tracks = append(chosen.tracks, track)
		}
	}
	return chosen
}

// tell tells the lane's stories. The first that is asked for brings the cluster up, which goes when the last has ended.
// After a failure, in any lane, no story begins.
func (l lane) tell(ctx context.Context, t *testing.T) {
	t.Helper()
	begun := false
	down := sync.OnceFunc(func() {
		if begun {
			l.down(t)
		}
	})
	t.Cleanup(down) // a story that panics leaves by this way
	defer down()
	var first sync.Mutex
	var on *lab.Lab
	up := func(t *testing.T) *lab.Lab {
		t.Helper()
		first.Lock()
		defer first.Unlock()
		if begun && on == nil {
			t.Fatal("the cluster did not come up for another story")
		}
		if !begun {
			begun = true
			on = l.up(ctx, t)
		}
		return on
	}
	var all sync.WaitGroup
	for _, track := range l.tracks {
		all.Go(func() { tellInOrder(ctx, t, track, up) })
	}
	all.Wait()
}

func tellInOrder(ctx context.Context, t *testing.T, track []story, up func(*testing.T) *lab.Lab) {
	t.Helper()
	for _, story := range track {
		if t.Failed() {
			return // what the next would show on a broken lab says nothing
		}
		t.Run(story.name, func(t *testing.T) {
			on := up(t)
			if err := on.Use(ctx, story.system); err != nil {
				t.Fatal(err)
			}
			on.Tell(ctx, t, story.name, story.system, story.run)
		})
	}
}

func (l lane) up(ctx context.Context, t *testing.T) *lab.Lab {
	t.Helper()
	var systems []lab.System
	for _, system := range []lab.System{lab.NATS(), lab.Garage()} {
		if slices.ContainsFunc(slices.Concat(l.tracks...), func(s story) bool { return s.system.Name == system.Name }) {
			systems = append(systems, system)
		}
	}
	on, err := lab.Up(ctx, clusters+l.name, t.Output(), systems...)
	if err != nil {
		t.Fatal(err)
	}
	return on
}

func (l lane) down(t *testing.T) {
	t.Helper()
	ctx, stop := context.WithTimeout(context.Background(), 3*time.Minute)
	defer stop()
	if err := lab.Down(ctx, clusters+l.name); err != nil {
		t.Error(err)
	}
}
