package manager

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// Check sends one GET request to url and returns an error unless it gets status 200 within 10 seconds. The Helm chart
// tests use it because the image has no other HTTP client.
func Check(ctx context.Context, url string) error {
	ctx, stop := context.WithTimeout(ctx, 10*time.Second)
	defer stop()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s returned %s", url, answer.Status)
	}
	return nil
}
