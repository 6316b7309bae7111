// Command backup-agent runs one backup operation in a Job that the backup controller created.
//
//	backup-agent FILE  run the task in the file, and report its progress and result on standard output
package main

import (
	"os"

	// The image may have no certificate store.
	_ "golang.org/x/crypto/x509roots/fallback"

	"github.com/holdfast-dev/holdfast/internal/backup/agent"
)

func main() { os.Exit(agent.Main(os.Args[1:])) }
