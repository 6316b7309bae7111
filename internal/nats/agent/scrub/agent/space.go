package agent

import (
	"context"
	"encoding/json"
	"net/http"
)

const spacePath = "/v1/space"

// Space describes the file system of a server's volume, in bytes.
type Space struct {
	Size uint64 `json:"size"`
	// Free is what the server can still write. It is zero if no inode is left.
	Free uint64 `json:"free"`
}

// serveSpace replies with the Space of the file system that has dir.
func serveSpace(dir string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		space, err := measure(dir)
		if err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		_ = json.NewEncoder(w).Encode(space) // the client asks again
	}
}

// Space measures the server's volume.
func (c Client) Space(ctx context.Context) (space Space, err error) {
	reply, err := c.send(ctx, http.MethodGet, spacePath, nil)
	if err != nil {
		return Space{}, err
	}

	err = json.Unmarshal(reply, &space)
	return space, err
}
