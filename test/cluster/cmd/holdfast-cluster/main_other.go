//go:build !linux

package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr, "holdfast-cluster: the local cluster requires Linux namespaces and cgroups")
	os.Exit(1)
}
