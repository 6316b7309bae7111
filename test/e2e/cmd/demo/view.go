//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
)

// view is one frame of the live display.
type view struct {
	head row
	rows []row
	// message is the reason and message of the most relevant condition.
	message string
	// note describes an injected node failure or the time that a drain must still wait, if any.
	note string
}

type row [5]string

func frame(cluster *v1beta1.NatsCluster, restarts steps, now time.Time) view {
	p := view{head: row{"SERVER", "STATE", "VERSION", "REVISION", "TOOK"}, message: "waiting for the operator"}
	if c := meta.FindStatusCondition(cluster.Status.Conditions, v1beta1.ConditionProgressing); c != nil &&
		c.ObservedGeneration == cluster.Generation {
		p.message = fmt.Sprintf("%s: %s", c.Reason, c.Message)
	}
	for _, server := range cluster.Status.Servers {
		took := ""
		if i := slices.IndexFunc(restarts, func(s step) bool { return s.server == server.Name }); i >= 0 {
			took = fmt.Sprintf("%.0f s", restarts[i].duration(now).Seconds())
		}
		p.rows = append(p.rows, row{server.Name, stateOf(cluster, server), server.Version, server.ConfigRevision, took})
	}
	return p
}

func stateOf(cluster *v1beta1.NatsCluster, server v1beta1.ServerStatus) string {
	rollout := cluster.Status.Rollout
	isReady := server.Ready != nil && *server.Ready
	phase := removalPhase(cluster, server.Name)
	switch {
	case phase != "":
		return strings.ToLower(string(phase))
	case rollout != nil && rollout.Current == server.Name && isReady:
		return "catching up"
	case rollout != nil && rollout.Current == server.Name:
		return "restarting"
	case !isReady:
		return "not ready"
	case rollout != nil && slices.Contains(rollout.Pending, server.Name):
		return "pending"
	case rollout != nil:
		return "done"
	}
	return "ready"
}

// String renders the view with a constant height, so that the display does not jump.
func (p view) String() string {
	nameWidth := 18
	for _, r := range p.rows {
		nameWidth = max(nameWidth, len(r[0]))
	}

	var text strings.Builder
	text.WriteString("\n")
	for _, r := range append([]row{p.head}, p.rows...) {
		fmt.Fprintf(&text, "  %-*s %-18s %-9s %-12s %s\n", nameWidth, r[0], r[1], r[2], r[3], r[4])
	}
	fmt.Fprintf(&text, "\n  %s\n  %s\n", p.message, p.note)
	return text.String()
}

// headline returns the first clause of the message, without details or advice.
func (p view) headline() string {
	sentence, _, _ := strings.Cut(p.message, ". ")
	clause, _, _ := strings.Cut(sentence, "; ")
	return strings.TrimSuffix(clause, ".")
}

// duration returns the time that the restart took, or has taken so far.
func (s step) duration(now time.Time) time.Duration {
	if s.end.IsZero() {
		return now.Sub(s.begin)
	}
	return s.end.Sub(s.begin)
}
