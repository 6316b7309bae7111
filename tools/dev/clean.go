package main

import (
	"context"
	"flag"
	"os"
)

// cleanCommand removes what the verbs left in the checkout, and on request what they keep outside it.
func cleanCommand(_ context.Context, r *repo, args []string) error {
	set := flag.NewFlagSet("clean", flag.ContinueOnError)
	cache := set.Bool("cache", false, "also remove the tools that were built")
	if err := parse(set, args); err != nil {
		return err
	}
	if err := os.RemoveAll(r.path("out")); err != nil {
		return err
	}
	if !*cache {
		r.printf("removed out/; built tools stay in %s (make clean CLEAN_CACHE=1 removes them)", r.box.Cache)
		return nil
	}
	if err := os.RemoveAll(r.box.Cache); err != nil {
		return err
	}
	r.printf("removed out/ and %s; Go's own caches are cleaned by: go clean -cache -modcache", r.box.Cache)
	return nil
}
