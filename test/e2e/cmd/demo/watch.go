//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	tea "charm.land/bubbletea/v2"
	"golang.org/x/term"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
)

// step is the observed restart of one server.
type step struct {
	server     string
	begin, end time.Time
}

type steps []step

// observe records a status update. A step lasts until the next server is selected or the rollout ends.
func (s steps) observe(cluster *v1beta1.NatsCluster, now time.Time) steps {
	current := ""
	if cluster.Status.Rollout != nil {
		current = cluster.Status.Rollout.Current
	}
	if last := len(s) - 1; last >= 0 && s[last].end.IsZero() && s[last].server != current {
		s[last].end = now
	}
	if current != "" && (len(s) == 0 || s[len(s)-1].server != current) {
		s = append(s, step{server: current, begin: now})
	}
	return s
}

// watch displays the NatsCluster until it is up to date, and injects the outage if there is one.
func watch(ctx context.Context, e *framework.Env, namespace string, within time.Duration, lost *outage) (steps, error) {
	show, finish := newDisplay()
	var restarts steps
	var broken error
	_, err := e.UntilCluster(ctx, within, namespace, name, "up to date",
		func(cluster *v1beta1.NatsCluster) (bool, string) {
			restarts = restarts.observe(cluster, time.Now())
			view := frame(cluster, restarts, time.Now())
			if lost != nil {
				broken = lost.observe(ctx, e, cluster)
				view.note = lost.String()
			}
			show(view)
			done, state := framework.UpToDate(cluster)
			return done || broken != nil, state
		})

	finish()
	return restarts, errors.Join(err, broken)
}

// newDisplay returns a live display on a terminal, and a line printer otherwise.
func newDisplay() (show func(view), finish func()) {
	if term.IsTerminal(int(os.Stdout.Fd())) {
		return liveScreen()
	}
	return printLines(), func() {}
}

// printLines prints a view's headline and its note whenever they change.
func printLines() func(view) {
	last := ""
	note := ""
	return func(p view) {
		if p.note != note && p.note != "" {
			logf("%s", p.note)
			note = p.note
		}
		if headline := p.headline(); headline != last {
			logf("%s", headline)
			last = headline
		}
	}
}

type screen struct{ view view }

// Init implements tea.Model.
func (s screen) Init() tea.Cmd { return nil }

// Update handles a new view, or Ctrl-C, which sends no signal while the terminal is in raw mode.
func (s screen) Update(message tea.Msg) (tea.Model, tea.Cmd) {
	switch message := message.(type) {
	case view:
		s.view = message
	case tea.KeyPressMsg:
		if message.String() == "ctrl+c" {
			_ = syscall.Kill(-syscall.Getpgrp(), syscall.SIGINT) // as the terminal would
			return s, tea.Quit
		}
	}
	return s, nil
}

// View implements tea.Model.
func (s screen) View() tea.View { return tea.NewView(s.view.String() + reporter.String() + "\n") }

// liveScreen runs the display until finish is called. The last view stays on the terminal.
func liveScreen() (show func(view), finish func()) {
	reporter.Pause() // the display shows the step itself
	program := tea.NewProgram(screen{}, tea.WithoutSignalHandler())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if _, err := program.Run(); err != nil {
			fmt.Fprintln(os.Stderr, "demo: display failed:", err)
		}
	}()
	return func(p view) { program.Send(p) }, func() {
		program.Quit()
		<-done
		reporter.Resume()
	}
}
