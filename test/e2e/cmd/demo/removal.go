//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/holdfast-dev/holdfast/api/nats/cluster/v1beta1"
	"github.com/holdfast-dev/holdfast/test/e2e/framework"
	"github.com/holdfast-dev/holdfast/test/ledger"
)

// The default demo scales from four servers to three. The load's streams have three replicas, so each server that stays
// must then have them all.
const leavingServer = "demo-3"

var stayingServers = []string{"demo-0", "demo-1", "demo-2"}

// shrinkNATS is the NATS part of the default demo.
func (s *summary) shrinkNATS(ctx context.Context, e *framework.Env) error {
	load, err := createNATS(ctx, e, newVersion, len(stayingServers)+1)
	if err != nil {
		return err
	}

	var r removal
	if err := r.apply(ctx, e, load); err != nil {
		return err
	}
	if err := r.report(os.Stdout); err != nil {
		return err
	}

	report, err := cutPowerAndVerifyNATS(ctx, e, load)
	if err != nil {
		return err
	}
	s.results = append(s.results, result{"NATS", "a server leaving and a power cut", report})
	return asError(checkReport(report, 1, minimum))
}

// A removal is the observed scale-down of the NatsCluster.
type removal struct {
	before, after map[string]server
	// stored is the placement before the scale-down. moved is that on the staying servers when the operator began to take
	// the server out of the cluster, or nil if that was not seen.
	stored, moved placement
}

// apply lowers spec.replicas, and watches the NatsCluster until it is up to date.
func (r *removal) apply(ctx context.Context, e *framework.Env, load *ledger.Client) (err error) {
	r.before, err = running(ctx, e, natsNamespace)
	if err != nil {
		return err
	}
	r.stored, err = readPlacement(ctx, e, slices.Sorted(maps.Keys(r.before)))
	if err != nil {
		return err
	}
	if err := load.Mark(ctx, "removal of "+leavingServer); err != nil {
		return err
	}

	logf("changing replicas to %d; %s has %s", len(stayingServers), leavingServer,
		strings.Join(r.stored.streamsOn(leavingServer), ", "))
	patch := fmt.Sprintf(`{"spec":{"replicas":%d}}`, len(stayingServers))
	if err := editNATS(ctx, e, natsNamespace, patch); err != nil {
		return err
	}
	if err := r.watch(ctx, e); err != nil {
		return err
	}

	if err := load.EndAfterMinimumWrites(ctx); err != nil {
		return err
	}
	r.after, err = running(ctx, e, natsNamespace)
	return err
}

// watch displays the NatsCluster until it is up to date, and sets moved.
func (r *removal) watch(ctx context.Context, e *framework.Env) error {
	show, finish := newDisplay()
	defer finish()
	var readErr error
	_, err := e.UntilCluster(ctx, 8*time.Minute, natsNamespace, name, "up to date",
		func(cluster *v1beta1.NatsCluster) (bool, string) {
			show(frame(cluster, nil, time.Now()))
			phase := removalPhase(cluster, leavingServer)
			if r.moved == nil && (phase == v1beta1.RemovalRemoved || phase == v1beta1.RemovalDeleting) {
				r.moved, readErr = readPlacement(ctx, e, stayingServers)
			}
			return framework.UpToDate(cluster)
		})
	return errors.Join(err, readErr)
}

// removalPhase returns the phase of a server's removal, or "".
func removalPhase(cluster *v1beta1.NatsCluster, server string) v1beta1.RemovalPhase {
	for _, entry := range cluster.Status.Removals {
		if entry.Name == server {
			return entry.Phase
		}
	}
	return ""
}

// report prints where the streams of the leaving server were and are, and returns an error if any check failed.
func (r *removal) report(out io.Writer) error {
	streams := r.stored.streamsOn(leavingServer)
	switch {
	case len(streams) == 0:
		return fmt.Errorf("%s had no stream to move", leavingServer)
	case r.moved == nil:
		return fmt.Errorf("the removal of %s was not seen", leavingServer)
	}

	problems := r.checkServers()
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "\nSTREAM\tREPLICAS BEFORE\tOTHER REPLICAS WHEN %s LEFT\n", leavingServer)
	for _, stream := range streams {
		fmt.Fprintf(table, "%s\t%s\t%s\n", stream, r.stored.serversOf(stream), r.moved.serversOf(stream))
		for _, server := range stayingServers {
			last, has := r.moved[stream][server]
			if !has || last < r.stored[stream][leavingServer] {
				problems = append(problems, fmt.Sprintf("%s left before %s had copied %s", leavingServer, server, stream))
			}
		}
	}
	fmt.Fprintln(table)
	return errors.Join(table.Flush(), asError(problems))
}

// checkServers returns the unexpected differences in the servers and their Pods.
func (r *removal) checkServers() (problems []string) {
	if left := slices.Sorted(maps.Keys(r.after)); !slices.Equal(left, stayingServers) {
		return []string{fmt.Sprintf("the servers are %v, want %v", left, stayingServers)}
	}
	for _, name := range stayingServers {
		if r.after[name].pod != r.before[name].pod {
			problems = append(problems, name+" was restarted unexpectedly")
		}
	}
	return problems
}

// A placement has the last sequence number of each replica, by stream and then by server.
type placement map[string]map[string]uint64

// readPlacement asks each server for the streams that it stores. The local cluster enforces no NetworkPolicy.
func readPlacement(ctx context.Context, e *framework.Env, servers []string) (placement, error) {
	found := placement{}
	for _, server := range servers {
		path := fmt.Sprintf("/api/v1/namespaces/%s/pods/%s-0:8222/proxy/jsz?accounts=true&streams=true",
			natsNamespace, server)
		jsz, err := e.Kubectl(ctx, "get", "--raw", path)
		if err != nil {
			return nil, err
		}
		if err := found.add(server, jsz); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// add adds the streams in a server's /jsz response.
func (p placement) add(server, jsz string) error {
	var response struct {
		Accounts []struct {
			Streams []struct {
				Name  string `json:"name"`
				State struct {
					Last uint64 `json:"last_seq"`
				} `json:"state"`
			} `json:"stream_detail"`
		} `json:"account_details"`
	}
	if err := json.Unmarshal([]byte(jsz), &response); err != nil {
		return fmt.Errorf("/jsz of %s: %w", server, err)
	}

	for _, account := range response.Accounts {
		for _, stream := range account.Streams {
			if p[stream.Name] == nil {
				p[stream.Name] = map[string]uint64{}
			}
			p[stream.Name][server] = stream.State.Last
		}
	}
	return nil
}

func (p placement) streamsOn(server string) (streams []string) {
	for _, stream := range slices.Sorted(maps.Keys(p)) {
		if _, has := p[stream][server]; has {
			streams = append(streams, stream)
		}
	}
	return streams
}

func (p placement) serversOf(stream string) string {
	return strings.Join(slices.Sorted(maps.Keys(p[stream])), ", ")
}
