//go:build linux && e2e

// Package site_test tests the documentation site in Chromium. It starts no cluster, and needs HOLDFAST_FULL=1.
package site_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/holdfast-dev/holdfast/test/support/must"
	"github.com/holdfast-dev/holdfast/test/support/tier"
	"github.com/holdfast-dev/holdfast/tools/toolbox"
)

// questions maps what users ask to the page that answers it. If one fails, improve the page's title and headings, and
// leave the question as it is.
var questions = map[string]string{
	"kubectl drain hangs":                        "how-to/node-maintenance",
	"how do I reboot a node safely?":             "how-to/node-maintenance",
	"s3 tls":                                     "how-to/garage-ingress",
	"backup":                                     "how-to/backups",
	"restore a deleted stream":                   "how-to/backup-restore",
	"my server died, what now?":                  "how-to/lost-node",
	"how much disk space do I need":              "how-to/sizing",
	"can I run it on a single node?":             "how-to/sizing",
	"nats username and password":                 "how-to/nats-auth",
	"create a bucket":                            "how-to/garage-clients",
	"rotate s3 access keys":                      "how-to/garage-keys",
	"upgrading nats to a new version":            "how-to/nats-upgrade",
	"add more garage nodes":                      "how-to/garage-scale",
	"jetstream disk is full":                     "how-to/expand-volumes",
	"set up prometheus and grafana":              "how-to/monitoring",
	"does it work with argocd":                   "how-to/gitops",
	"moving from minio":                          "how-to/migrate-from-minio",
	"replace a failed ceph disk":                 "how-to/rook-replace-osd",
	"supported Kubernetes versions":              "install",
	"does deleting a resource delete data":       "how-to/delete",
	"how to uninstall":                           "install",
	"where do I report a bug or ask a question?": "help",
}

func TestSearchFindsTheGuide(t *testing.T) {
	tier.FullOnly(t)
	browser := openSite(t)

	for question, page := range questions {
		t.Run(question, func(t *testing.T) {
			found := search(browser, t, question)

			if first := found[:min(3, len(found))]; !slices.Contains(first, page) {
				t.Errorf("the first results are %q, want %s among them", first, page)
			}
		})
	}

	t.Run("without decision records and design notes", func(t *testing.T) {
		for _, page := range search(browser, t, "drain proof decision") {
			if strings.HasPrefix(page, "adr/") || strings.HasPrefix(page, "repository/internal/") {
				t.Errorf("found %s, want no such page", page)
			}
		}
	})
}

// openSite builds and serves the site, and returns the context of a browser tab that shows its home page.
func openSite(t *testing.T) context.Context {
	t.Helper()
	box, err := toolbox.New(".", os.Stdout)
	must.Succeed(t, err)
	must.Succeed(t, toolbox.EnsureNeeds(t.Context(), os.Stdout, toolbox.Need{Command: "chromium", Package: "chromium"}))

	build := exec.CommandContext(t.Context(), "go", "run", ".", "docs")
	build.Dir = filepath.Join(box.Root, "tools", "dev")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the site: %v\n%s", err, out)
	}

	server := httptest.NewServer(http.FileServer(http.Dir(filepath.Join(box.Root, "out", "site"))))
	t.Cleanup(server.Close)

	browser, closeBrowser := chromedp.NewContext(t.Context(), chromedp.WithAllocatorOptions(chromedp.ExecPath("chromium")))
	t.Cleanup(closeBrowser)
	must.Succeed(t, chromedp.Do(browser, chromedp.Navigate(server.URL)))
	return browser
}

// search returns the pages that the search box lists for a question, best first.
func search(browser context.Context, t *testing.T, question string) []string {
	t.Helper()
	const pages = `[...document.querySelectorAll(".md-search-result__item > a:first-child")]
		.map(link => link.pathname.slice(1, -1))`
	// The first search waits for the browser to build the index.
	patience := chromedp.WithPollingTimeout(5 * time.Minute)
	often := chromedp.WithPollingInterval(100 * time.Millisecond)

	// Without the earlier results, any that appear belong to this question.
	paste(browser, t, "")
	_, err := chromedp.Run(browser, chromedp.Poll[bool](pages+".length == 0", patience, often))
	must.Succeed(t, err)

	paste(browser, t, question)
	found, err := chromedp.Run(browser, chromedp.Poll[[]string](pages+".length > 0 && "+pages, patience, often))
	must.Succeed(t, err)
	return found
}

// paste replaces the text in the search box at once. Typing would also show the results for each prefix.
func paste(browser context.Context, t *testing.T, text string) {
	t.Helper()
	script := fmt.Sprintf(`{
		const box = document.querySelector(".md-search__input");
		box.focus();
		box.value = %q;
		box.dispatchEvent(new KeyboardEvent("keyup"));
	}`, text)

	_, err := chromedp.Run(browser, chromedp.Evaluate[bool](script))
	must.Succeed(t, err)
}
