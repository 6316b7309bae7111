package monitorapi

import (
	"context"
	"net/url"
	"strconv"
)

const (
	connectionsPerPage = 1024
	maxConnections     = 64 * connectionsPerPage // the default of max_connections
)

// IgnoresCredentials reports whether the server at base admits everyone, and has a client that sent credentials anyway.
func (c Client) IgnoresCredentials(ctx context.Context, base string) (bool, error) {
	var authRequired bool
	if err := c.get(ctx, requestTimeout, base, "/varz", nil, Fields{"auth_required": &authRequired}); err != nil {
		return false, err
	}
	if authRequired {
		return false, nil
	}

	total := 1 // until the first page reports it
	for offset := 0; offset < min(total, maxConnections); offset += connectionsPerPage {
		var page []struct {
			User string `json:"authorized_user"`
		}

		query := url.Values{"auth": {"true"}, "offset": {strconv.Itoa(offset)}, "limit": {strconv.Itoa(connectionsPerPage)}}
		reply := Fields{"total": &total, "connections": &page}
		if err := c.get(ctx, requestTimeout, base, "/connz", query, reply); err != nil {
			return false, err
		}

		for _, connection := range page {
			if connection.User != "" {
				return true, nil
			}
		}
	}
	return false, nil
}
