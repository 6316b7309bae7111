package garagemodel

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/render"
	"github.com/holdfast-dev/holdfast/test/sim/apimodel"
	"github.com/holdfast-dev/holdfast/test/sim/fault"
	"github.com/holdfast-dev/holdfast/test/sim/steadystate"
	"github.com/holdfast-dev/holdfast/test/support/garagefake"
	"github.com/holdfast-dev/holdfast/test/support/must"
)

// A Checker verifies the controllers' actions against the true state of the simulation.
type Checker struct {
	env   *Environment
	found []error
	// at is the newest layout that any member has had.
	at adminapi.Layout
	// Replaced counts the Pods that controllers have deleted.
	Replaced int
}

func newChecker(w *Environment) *Checker {
	c := &Checker{env: w}
	w.API.OnWrite(c.onWrite)
	return c
}

func (c *Checker) report(format string, args ...any) {
	c.found = append(c.found, fmt.Errorf(format, args...))
}

// Err returns the violations found so far, or nil.
func (c *Checker) Err() error { return errors.Join(c.found...) }

// onWrite checks that a controller deletes a Pod only while every other member is ready.
func (c *Checker) onWrite(write apimodel.Write) {
	pod, is := write.Before.(*corev1.Pod)
	if !is || write.Verb != "delete" || !strings.HasPrefix(write.By, instances) || pod.DeletionTimestamp != nil {
		return
	}
	if steadystate.IsRoutineTask(pod) {
		return
	}

	c.Replaced++
	for i := range MaxNodes {
		other, exists := peek(c.env, &corev1.Pod{}, render.PodName(node(i)))
		if member := c.hasRole(c.env.Garage.ID(i)); !member || exists && other.Name == pod.Name {
			continue
		}
		if !exists || other.DeletionTimestamp != nil || !ready(other) {
			c.report("%s deleted %s while %s was unavailable", write.By, pod.Name, node(i))
		}
	}
}

func (c *Checker) hasRole(id string) bool {
	return slices.ContainsFunc(c.at.Roles, func(role adminapi.NodeRole) bool { return string(role.ID) == id })
}

// after checks any layout version that the call created. The first version must include all nodes. A later one must
// either add roles or change them. A version that does both, or neither, mixes the staging of two leaders.
func (c *Checker) after(call *fault.Call) {
	if call.Kind != "ApplyClusterLayout" {
		return
	}
	for i := range MaxNodes {
		if c.env.runs[i] == nil {
			continue
		}
		api := must.Get(adminapi.New(c.env.Garage.Admin(i), garagefake.Token, c.env.Garage))
		next, err := api.GetClusterLayout(context.Background())
		if err != nil || next.Version <= c.at.Version {
			continue
		}
		c.checkLayout(next)
		c.at = next
	}
}

func (c *Checker) checkLayout(next adminapi.Layout) {
	added, changed := c.compare(next)
	switch {
	case next.Version != c.at.Version+1:
		c.report("version %d comes after %d", next.Version, c.at.Version)
	case len(next.Roles) != len(c.at.Roles)+added:
		c.report("version %d removes roles", next.Version)
	case next.Version == 1 && added < 3, next.Version > 1 && (added > 0) == (changed > 0):
		c.report("version %d adds %d roles and changes %d", next.Version, added, changed)
	}
}

func (c *Checker) compare(next adminapi.Layout) (added, changed int) {
	for _, role := range next.Roles {
		was := slices.IndexFunc(c.at.Roles, func(r adminapi.NodeRole) bool { return r.ID == role.ID })
		switch {
		case was < 0:
			added++
		case !c.at.Roles[was].Equal(role.Role):
			changed++
		}
		if !c.recorded(role.ID) {
			c.report("version %d includes unknown node %s", next.Version, role.ID)
		}
	}
	return added, changed
}

// recorded reports whether a GarageNode has this node ID in its status.
func (c *Checker) recorded(id adminapi.NodeID) bool {
	for i := range MaxNodes {
		if known, exists := peek(c.env, &v1beta1.GarageNode{}, node(i)); exists && known.Status.NodeID == string(id) {
			return true
		}
	}
	return false
}
