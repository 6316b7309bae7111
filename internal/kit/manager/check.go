package manager

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

const checkTimeout = 10 * time.Second

// Check sends one GET request to url and returns an error unless it gets status 200 within 10 seconds. The Helm chart
// tests use it because the image has no other HTTP client.
func Check(ctx context.Context, url string) error {
	ctx, stop := context.WithTimeout(ctx, checkTimeout)
	defer stop()

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}

	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}

	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s returned %s", url, response.Status)
	}
	return nil
}
