package garageenv

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/internal/garage/agent/diskscan"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/metadatadir"
	"github.com/holdfast-dev/holdfast/internal/garage/agent/volumecheck"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/lostnode"
	"github.com/holdfast-dev/holdfast/internal/garage/cluster/operation/replicationfactor"
)

// RunTask stands in for the commands of disk-scan and task Pods.
func RunTask(args []string, folder func(string) (string, error)) (message string, code int32) {
	if output, err := metadataTask(args, folder); err == nil {
		return output, 0
	} else if !errors.Is(err, metadatadir.ErrNoTask) {
		return err.Error(), 1
	}

	if task := replicationfactor.Tasks[args[0]]; task != nil {
		metadata, err := folder(args[1])
		if err == nil {
			err = task(context.Background(), metadata, args[2])
		}
		if err != nil {
			return err.Error(), 1
		}
		return "", 0
	}

	var directories []string
	for _, path := range args[1:] {
		directory, err := folder(path)
		if err != nil {
			return err.Error(), 1
		}
		directories = append(directories, directory)
	}

	if task := lostnode.Tasks[args[0]]; task != nil {
		if err := task(context.Background(), directories[0], directories[1:]); err != nil {
			return err.Error(), 1
		}
		return "", 0
	}
	return "unknown command " + args[0], 1
}

// metadataTask runs a subcommand of package metadatadir, diskscan or volumecheck on the host's directories.
func metadataTask(args []string, folder func(string) (string, error)) (string, error) {
	if args[0] == volumecheck.Task {
		return checkVolumes(args[1], folder)
	}

	args = slices.Clone(args)
	for i, arg := range args {
		mount := strings.TrimSuffix(arg, "/snapshots")
		if directory, err := folder(mount); err == nil {
			args[i] = directory + arg[len(mount):]
		}
	}
	if diskscan.IsScan(args[0]) {
		return diskscan.Run(context.Background(), args)
	}
	return metadatadir.Run(args)
}

func checkVolumes(argument string, folder func(string) (string, error)) (string, error) {
	var request volumecheck.Request
	if err := json.Unmarshal([]byte(argument), &request); err != nil {
		return "", err
	}
	for i, disk := range request.Disks {
		request.Disks[i].Root, _ = folder(disk.Root) // a PVC has no directory before its first use
	}
	return volumecheck.Run(request.Args()[1])
}
