// Command backup-agent runs one backup operation in a Job that the backup controller created.
//
//	backup-agent FILE
//		Run the task in the file, and report its progress and result on standard output.
//	backup-agent join FOLDER RUN SOURCE/STREAM OUTPUT
//		Join the pieces of a stream's copy in a local folder, for "nats backup restore". It needs no cluster.
package main

import (
	"os"

	// The image may have no certificate store.
	_ "golang.org/x/crypto/x509roots/fallback"

	"github.com/holdfast-dev/holdfast/internal/backup/agent"
)

func main() { os.Exit(agent.Main(os.Args[1:])) }
