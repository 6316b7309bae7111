package volumecheck

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/tinylib/msgp/msgp"
)

// Garage stores a value as a prefix that names its format, followed by MessagePack.
const (
	layoutFormat     = "G010lh"
	dataLayoutFormat = "G09bmdl"
)

// decode reads one field of a stored value.
func decode(content []byte, format, field string, into any) (valid bool) {
	packed, hasFormat := bytes.CutPrefix(content, []byte(format))
	if !hasFormat {
		return false
	}

	var text bytes.Buffer
	if _, err := msgp.UnmarshalAsJSON(&text, msgp.Locate(field, packed)); err != nil {
		return false
	}
	err := json.Unmarshal(text.Bytes(), into)
	return err == nil
}

type layoutVersion struct {
	Factor int32 `json:"replication_factor"`
	// Nodes has the public keys of the storage nodes, and then those of the gateways.
	Nodes        [][]byte `json:"node_id_vec"`
	StorageNodes int      `json:"nongateway_node_count"`
}

func (v layoutVersion) storesOn(publicKey []byte) bool {
	i := slices.IndexFunc(v.Nodes, func(node []byte) bool { return bytes.Equal(node, publicKey) })
	return i >= 0 && i < v.StorageNodes
}

// decodeLayout returns the current version in a cluster_layout file.
func decodeLayout(content []byte) (current layoutVersion, valid bool) {
	var versions []layoutVersion
	valid = decode(content, layoutFormat, "versions", &versions)
	if !valid || len(versions) == 0 {
		return layoutVersion{}, false
	}
	return versions[len(versions)-1], true
}

// decodeMarkers returns the marker of each directory in a data_layout file, by mount path. It returns nil for an
// invalid file, which Garage replaces.
func decodeMarkers(content []byte) map[string]string {
	var markers map[string]string
	if valid := decode(content, dataLayoutFormat, "markers", &markers); !valid {
		return nil
	}
	return markers
}
