// Package operator is the program garage-operator.
package operator

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"

	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/clock"
	ctrlmanager "sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/holdfast-dev/holdfast/api/garage/v1beta1"
	"github.com/holdfast-dev/holdfast/api/garage/v1beta2"
	garagecontroller "github.com/holdfast-dev/holdfast/internal/garage/cluster/controller"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/topology/drain"
	"github.com/holdfast-dev/holdfast/internal/kit/events"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
	kitmetrics "github.com/holdfast-dev/holdfast/internal/kit/metrics"
)

// defaultImage is Garage's image where neither the GarageCluster nor the installation names one.
const defaultImage = "dxflrs/garage:v2.4.1"

// Run is what the program does with its arguments. clock is the time that the controller goes by.
func Run(ctx context.Context, args []string, clock clock.PassiveClock) error {
	if len(args) > 1 && args[0] == "blocks" {
		return look(ctx, args[1:], terminationLog)
	}
	options, images, err := parse(args)
	if err != nil {
		return err
	}
	return manager.Run(ctx, options, func(mgr ctrlmanager.Manager) error {
		reconciler := &garagecontroller.Reconciler{
			Client:       mgr.GetClient(),
			Live:         mgr.GetAPIReader(),
			Events:       events.Recorder{Events: mgr.GetEventRecorder(garagecontroller.Owner), Log: mgr.GetLogger()},
			Metrics:      kitmetrics.New(metrics.Registry, "garage_operator"),
			Clock:        clock,
			DefaultImage: images.garage,
			LookerImage:  images.own,

			ResyncPeriod: options.ResyncPeriod,
		}
		return reconciler.Setup(mgr, options.Controller())
	})
}

// images are those that the controller has Pods run.
type images struct {
	// garage is Garage's, where neither the GarageCluster nor the installation names one; own is the controller's.
	garage, own string
}

func parse(args []string) (options manager.Options, images images, err error) {
	options = manager.Options{Scheme: runtime.NewScheme(), FieldOwner: garagecontroller.Owner, Cached: garagecontroller.Cached()}
	flags := flag.NewFlagSet("garage-operator", flag.ContinueOnError)
	options.Bind(flags, v1beta2.GroupVersion.Group)
	flags.StringVar(&images.garage, "default-garage-image", defaultImage, "Garage's image where a GarageCluster names none")
	flags.StringVar(&images.own, "operator-image", "", "the image of this program: a Pod of it looks at the disks of a node that is taken away, without which no drain ends")
	alone := flags.Bool("unsafe-allow-no-leader-election", false,
		"admit --leader-elect=false: only where no second replica can ever run, since two would both write layouts")
	if err := flags.Parse(args); err != nil {
		return options, images, err
	}
	switch {
	case flags.NArg() > 0:
		return options, images, fmt.Errorf("unknown argument %q", flags.Arg(0))
	case images.garage == "":
		return options, images, errors.New("--default-garage-image is empty: name an image, or leave the flag out")
	case !options.LeaderElection && !*alone:
		return options, images, errors.New("--leader-elect=false lets two replicas write one layout: " +
			"run one replica and say --unsafe-allow-no-leader-election, or leave leader election on")
	}
	return options, images, errors.Join(clientgoscheme.AddToScheme(options.Scheme), v1beta1.AddToScheme(options.Scheme), v1beta2.AddToScheme(options.Scheme))
}

// terminationLog is where a container says how it has ended.
const terminationLog = "/dev/termination-log"

// look counts the blocks in directories, and says it in the file.
func look(ctx context.Context, directories []string, file string) error {
	found, err := drain.Look(ctx, directories)
	if err != nil {
		return err
	}
	return os.WriteFile(file, []byte(found.Say()), 0o600)
}
