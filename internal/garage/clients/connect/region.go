package connect

import (
	"cmp"
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/internal/garage/clients/adminapi"
	"github.com/holdfast-dev/holdfast/internal/kit/latency"
	"github.com/holdfast-dev/holdfast/internal/kit/memlimit"
)

const (
	probeTimeout = 3 * time.Second
	// probeLifetime is the interval between checks of an S3 endpoint, and regionLifetime between queries to the Admin API
	// while that endpoint does not answer.
	probeLifetime  = time.Minute
	regionLifetime = time.Hour
	defaultRegion  = "garage"
	maxProbeReply  = 4096
)

// RegionAt returns the region that Garage recently reported at an S3 endpoint, or "" if it did not answer.
func (p *Pool) RegionAt(ctx context.Context, garage Connection, endpoint string) string {
	probed, known := p.probes.Get(garage.Member + endpoint)
	if !known {
		probed = p.probe(ctx, endpoint)
		p.probes.Set(garage.Member+endpoint, probed, probeLifetime)
	}
	return probed.(string)
}

// ConfiguredRegion returns the declared region, or the default.
func (t Target) ConfiguredRegion() string { return cmp.Or(t.DeclaredRegion(), defaultRegion) }

// Region returns the region that S3 clients must sign for. External servers are asked for it.
func (p *Pool) Region(ctx context.Context, target Target, garage Connection) (string, error) {
	declared := target.ConfiguredRegion()
	if !target.IsExternal() {
		return declared, nil
	}
	if probed := p.RegionAt(ctx, garage, target.S3); probed != "" {
		return probed, nil
	}

	reported, known := p.regions.Get(garage.Member)
	if !known {
		// Only an error of the Admin API has the region, so this requests a bucket that does not exist.
		const bucketIDLength = 64
		_, err := garage.GetBucket(ctx, strings.Repeat("0", bucketIDLength))
		if adminapi.IgnoreNotFound(err) != nil {
			return "", err
		}
		reported = adminapi.RegionOf(err)
		p.regions.Set(garage.Member, reported, regionLifetime)
	}
	return cmp.Or(reported.(string), declared), nil
}

// probe returns the region in Garage's refusal of an anonymous S3 request, or "" if there is no such reply.
func (p *Pool) probe(ctx context.Context, endpoint string) string {
	ctx, cancel := latency.WithTimeout(ctx, probeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, endpoint+"/", http.NoBody)
	if err != nil {
		return ""
	}

	request.Close = true
	transport := p.transport
	if transport == nil {
		transport = &http.Transport{MaxResponseHeaderBytes: memlimit.MaxHeaderBytes} // no proxy, as for the Admin API
	}

	response, err := transport.RoundTrip(request)
	if err != nil {
		return ""
	}
	defer func() { _ = response.Body.Close() }()

	var refusal struct {
		XMLName xml.Name `xml:"Error"`
		Region  string
	}

	body := io.LimitReader(response.Body, maxProbeReply)
	if err := xml.NewDecoder(body).Decode(&refusal); err != nil {
		return ""
	}
	return refusal.Region
}
