package leader

import (
	"context"
	"fmt"
	"sync"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	ctrlelection "sigs.k8s.io/controller-runtime/pkg/leaderelection"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// Options name the Lease and its timings.
type Options struct {
	// Namespace defaults to the Pod's namespace.
	Namespace, Name string
	// LeaseDuration is how long a standby must see no renewal before it takes the Lease.
	LeaseDuration time.Duration
	// RenewDeadline is how long the leader acts after its last renewal.
	RenewDeadline time.Duration
	// RetryPeriod is the interval between attempts to acquire or renew the Lease.
	RetryPeriod time.Duration
}

// An electedManager replaces the leader election of controller-runtime, which stops a manager for good when one
// renewal is late.
type electedManager struct {
	manager.Manager
	lock    *lock
	elector *leaderelection.LeaderElector
	// running is closed when the manager is ready to lead, elected when the first term begins, and replaced when another
	// replica has taken the Lease.
	running, elected, replaced chan struct{}
}

// Elect adds leader election to a manager that has none, and whose base context is that of the Tenure. Start of the
// result returns ErrReplaced if another replica takes the Lease.
func Elect(inner manager.Manager, tenure *Tenure, o Options) (manager.Manager, error) {
	// Renewing the Lease must not queue behind the controller's own requests.
	cluster := rest.CopyConfig(inner.GetConfig())
	cluster.RateLimiter = nil
	lease, err := ctrlelection.NewResourceLock(cluster, inner, ctrlelection.Options{
		LeaderElection: true, LeaderElectionNamespace: o.Namespace, LeaderElectionID: o.Name,
		RenewDeadline: o.RenewDeadline,
	})
	if err != nil {
		return nil, fmt.Errorf("setting up leader election: %w", err)
	}

	m := &electedManager{
		Manager: inner, running: make(chan struct{}), elected: make(chan struct{}), replaced: make(chan struct{}),
	}
	m.lock = &lock{
		Interface: lease, tenure: tenure, validity: o.RenewDeadline,
		onReplaced: sync.OnceFunc(func() { close(m.replaced) }),
	}

	onElected := sync.OnceFunc(func() { close(m.elected) })
	m.elector, err = leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Lock: m.lock, Name: o.Name,
		LeaseDuration: o.LeaseDuration, RenewDeadline: o.RenewDeadline, RetryPeriod: o.RetryPeriod,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(context.Context) { onElected() },
			OnStoppedLeading: func() {}, // the Tenure has ended the term already
		},
	})
	if err != nil {
		return nil, fmt.Errorf("setting up leader election: %w", err)
	}
	return m, inner.Add(manager.RunnableFunc(m.runUntilReplaced))
}

// runUntilReplaced is a runnable, so it starts when the caches have synced, and its error stops the manager.
func (m *electedManager) runUntilReplaced(ctx context.Context) error {
	close(m.running)
	select {
	case <-m.replaced:
		return ErrReplaced
	case <-ctx.Done():
		return nil
	}
}

// Start implements manager.Manager. It renews the Lease until the controllers have stopped, and then releases it.
func (m *electedManager) Start(ctx context.Context) error {
	election, stop := context.WithCancel(context.WithoutCancel(ctx))
	var campaign sync.WaitGroup
	campaign.Go(func() { m.campaign(election) })
	defer campaign.Wait()
	defer stop()

	return m.Manager.Start(ctx)
}

func (m *electedManager) campaign(ctx context.Context) {
	select {
	case <-m.running:
	case <-ctx.Done():
		return
	}

	for ctx.Err() == nil {
		m.elector.Run(ctx) // returns when a renewal has failed
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), m.lock.validity)
	defer cancel()
	if err := m.lock.release(ctx); err != nil {
		m.GetLogger().Error(err, "Cannot release the Lease, so the next leader waits until it expires")
	}
}

// Elected implements manager.Manager.
func (m *electedManager) Elected() <-chan struct{} { return m.elected }

// Add implements manager.Manager. A runnable that needs leader election starts with the first term, and keeps running
// between terms. It must therefore change things only through Act or Complete.
func (m *electedManager) Add(r manager.Runnable) error {
	if optional, ok := r.(manager.LeaderElectionRunnable); ok && !optional.NeedLeaderElection() {
		return m.Manager.Add(r)
	}
	return m.Manager.Add(afterElection{runnable: r, elected: m.elected})
}

// afterElection delays the start of a runnable until the replica is elected.
type afterElection struct {
	runnable manager.Runnable
	elected  <-chan struct{}
}

// Start implements manager.Runnable.
func (a afterElection) Start(ctx context.Context) error {
	select {
	case <-a.elected:
		return a.runnable.Start(ctx)
	case <-ctx.Done():
		return nil
	}
}

// Warmup lets a controller fill its queue while the replica is on standby.
func (a afterElection) Warmup(ctx context.Context) error {
	if controller, ok := a.runnable.(interface{ Warmup(context.Context) error }); ok {
		return controller.Warmup(ctx)
	}
	return nil
}
