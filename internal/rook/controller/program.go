package controller

import (
	"context"
	"errors"
	"flag"
	"time"

	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/clock"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	"github.com/holdfast-dev/holdfast/internal/kit/metrics"
)

const defaultPollPeriod = 10 * time.Second

// Program is rook-osd-controller.
type Program struct {
	manager.Options
	// OSDs has the settings of this controller. Setup fills in those that come from the manager.
	OSDs *Reconciler
}

// NewProgram parses the command line.
func NewProgram(args []string) (*Program, error) {
	p := &Program{OSDs: &Reconciler{Clock: clock.RealClock{}}, Options: manager.Options{
		Scheme: manager.NewScheme(clientgoscheme.AddToScheme), FieldOwner: Owner, Cached: Cached(),
		ResyncPeriod: defaultPollPeriod,
	}}

	flags := flag.NewFlagSet(Owner, flag.ContinueOnError)
	p.Bind(flags, "osd.rook.io")
	// An idle cluster is never resynced, so the period applies only during a replacement.
	flags.Lookup("resync-period").Usage = "interval between checks while an OSD is draining or waiting for a disk"
	p.OSDs.PodDefaults.Bind(flags)
	flags.StringVar(&p.OSDs.AgentImage, "agent-image", "",
		"the controller's own image, which its Jobs also use (required)")
	if err := manager.Parse(flags, args); err != nil {
		return nil, err
	}
	if p.OSDs.AgentImage == "" {
		return nil, errors.New("set --agent-image to the controller's own image")
	}
	return p, nil
}

// Setup implements manager.Program.
func (p *Program) Setup(_ context.Context, mgr ctrlmanager.Manager) error {
	r := p.OSDs
	if r.Exec == nil {
		exec, err := NewExec(mgr.GetConfig())
		if err != nil {
			return err
		}
		r.Exec = exec
	}

	r.Client = mgr.GetClient()
	r.Live = mgr.GetAPIReader()
	r.Events = events.Recorder{Events: mgr.GetEventRecorder(Owner), Log: mgr.GetLogger()}
	r.Metrics = metrics.New(p.Registry, "rook_osd_replacement")
	r.PollPeriod = p.ResyncPeriod
	return r.Setup(mgr, p.Controller(), p.WatchNamespaces)
}
