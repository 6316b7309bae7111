// Command cmd writes the reference of waits. "make generate" runs it in the root of the repository.
package main

import (
	"log"
	"os"

	"github.com/holdfast-dev/holdfast/test/support/gatecatalog"
)

func main() {
	entries, err := gatecatalog.Scan(".")
	if err == nil {
		err = os.WriteFile("docs/reference/waits.md", []byte(gatecatalog.Page(entries)), 0o644)
	}
	if err != nil {
		log.Fatal(err)
	}
}
