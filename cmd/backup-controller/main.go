// Command backup-controller reconciles backup schedules, backups and restores.
//
//	backup-controller [flags]     run the controller
//	backup-controller check URL   request URL once and exit 0 if it returns HTTP 200
package main

import (
	"context"

	_ "golang.org/x/crypto/x509roots/fallback" // the image has no roots, and a server may have a public certificate

	"github.com/holdfast-dev/holdfast/internal/backup/controller"
	"github.com/holdfast-dev/holdfast/internal/kit/manager"
)

func main() { manager.Main("backup-controller", run) }

func run(ctx context.Context, args []string) error {
	program, err := controller.NewProgram(args)
	if err != nil {
		return err
	}
	return manager.Run(ctx, program)
}
