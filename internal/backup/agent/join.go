package agent

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/backup/repository"
	"github.com/holdfast-dev/holdfast/internal/backup/streams"
	"github.com/holdfast-dev/holdfast/internal/backup/task"
)

// joinArguments is the number of arguments that follow the word "join".
const joinArguments = 4

// join writes one copy of a stream for the nats command. It needs only a directory with the decrypted files of a
// schedule's folder.
func join(ctx context.Context, folder, run, stream, output string) error {
	source, name, _ := strings.Cut(stream, "/")
	if source == "" || name == "" {
		return fmt.Errorf("%q is not SOURCE/STREAM, such as demo/ORDERS", stream)
	}
	if !task.IsRunName(run) {
		return fmt.Errorf("%q is not the name of a run, such as 20300101T020000Z-1a2b3c4d", run)
	}

	repo, err := repository.Open(ctx, task.Destination{Directory: folder}, os.TempDir())
	if err != nil {
		return err
	}
	record, err := repo.Record(ctx, task.Item{Kind: task.Stream, Source: source, Name: name, Run: run})
	if err != nil {
		return err
	}
	return streams.Export(ctx, repo, record, output)
}
