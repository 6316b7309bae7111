package claims

import (
	"slices"

	"github.com/nats-io/jwt/v2"

	"github.com/holdfast-dev/holdfast/api/nats/auth/v1beta1"
)

// monitoringExports are the exports that nsc gives a system account. The token position restricts an importer to the
// subjects that contain its own key.
var monitoringExports = []jwt.Export{
	{
		Name: "account-monitoring-services", Subject: "$SYS.REQ.ACCOUNT.*.*", AccountTokenPosition: 4,
		Type: jwt.Service, ResponseType: jwt.ResponseTypeStream,
	},
	{Name: "account-monitoring-streams", Subject: "$SYS.ACCOUNT.*.>", AccountTokenPosition: 3, Type: jwt.Stream},
}

// MonitoringExports returns the exports of a system account with the given value of spec.monitoringExports. Those that
// one of the previous JWTs has are kept as they are, with their descriptions. A previous JWT may be nil.
func MonitoringExports(enabled *bool, previous ...*jwt.AccountClaims) (exports jwt.Exports) {
	if enabled != nil && !*enabled {
		return nil
	}

	var existing jwt.Exports
	for _, account := range previous {
		if account != nil {
			existing = append(existing, account.Exports...)
		}
	}

	for _, standard := range monitoringExports {
		i := slices.IndexFunc(existing, func(export *jwt.Export) bool {
			return export != nil && export.Subject == standard.Subject && export.Type == standard.Type &&
				export.AccountTokenPosition == standard.AccountTokenPosition
		})
		switch {
		case i >= 0:
			exports.Add(new(*existing[i]))
		case enabled != nil:
			exports.Add(&standard)
		}
	}
	return exports
}

// MonitoringExportsFor returns the monitoring exports with the subjects that the account importer may import.
func MonitoringExportsFor(importer string) []v1beta1.Export {
	services := monitoringExports[0]
	streams := monitoringExports[1]
	return []v1beta1.Export{
		{Name: services.Name, Type: v1beta1.ExportService, Subject: "$SYS.REQ.ACCOUNT." + importer + ".*"},
		{Name: streams.Name, Type: v1beta1.ExportStream, Subject: "$SYS.ACCOUNT." + importer + ".>"},
	}
}
