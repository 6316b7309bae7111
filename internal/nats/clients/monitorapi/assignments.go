package monitorapi

// An Assignment is a stream or consumer as the meta leader lists it. The list includes those whose servers are offline.
type Assignment struct {
	// Name is set for a consumer that runs. Otherwise the name is in Config.
	Name   string `json:"name"`
	Config struct {
		Name     string `json:"name"`
		Durable  string `json:"durable_name"`
		Storage  string `json:"storage"`
		Replicas int    `json:"num_replicas"`
	} `json:"config"`
	// Cluster omits the offline servers whose name the meta leader does not know.
	Cluster Group `json:"cluster"`
}

// IsInMemory reports whether it is a memory stream.
func (a Assignment) IsInMemory() bool { return a.Config.Storage == storageMemory }
