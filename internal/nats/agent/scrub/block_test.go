package scrub

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"
)

func encode(sequence uint64, payload []byte) []byte {
	data := binary.LittleEndian.AppendUint32(nil, uint32(subjectOffset+len(payload)+checksumSize))
	data = binary.LittleEndian.AppendUint64(data, sequence)
	data = append(data, make([]byte, subjectOffset-len(data))...)
	checksum := newChecksum("S-1")
	checksum.Write(data[sequenceOffset:subjectLengthOffset])
	checksum.Write(payload)
	return checksum.Sum(append(data, payload...))
}

// FuzzBlock checks that no input crashes the reader, and that it finds the messages on both sides of any garbage.
func FuzzBlock(f *testing.F) {
	f.Add([]byte("cmp\x01\x05\xff\x06\x00\x00S2sTwO12345678"))
	f.Add([]byte(indexMarker + "\x01\x01\x01\x01\x01\x01\x01\x01a\x01\x01\x01\x01\x01\x01\x01\x01\x01\x01\x00\x00\x00"))
	f.Add(encode(2|flagTombstone, nil))
	f.Add(bytes.Repeat([]byte{40, 0, 0, 0x80, 0, 0}, 20))

	var p parser
	f.Fuzz(func(t *testing.T, data []byte) {
		p.parse(data, newChecksum("S-1"))
		parseIndex(data)
		unseal([][]byte{[]byte("key")}, "S", data)

		records := p.parse(slices.Concat(encode(1, data), data, encode(9, nil)), newChecksum("S-1"))
		last := records[len(records)-1]
		if records[0].sequence != 1 || (last.sequence != 9 && last.kind != unsearched) {
			t.Errorf("got %+v", records)
		}
	})
}

func TestRecordsInACorruptPayloadAreNotTrusted(t *testing.T) {
	data := encode(1, encode(7|flagTombstone, nil))
	data[sequenceOffset]++
	records := new(parser).parse(data, newChecksum("S-1"))
	if records[len(records)-1].kind != unsearched {
		t.Errorf("got %+v", records)
	}
}

func TestJudgeHeaders(t *testing.T) {
	const headers = "NATS/1.0\r\nKey: 12345\r\n\r\n" // 24 bytes
	for name, tc := range map[string]struct {
		body   string
		stated uint32
		want   kind
	}{
		"usual":                      {body: headers + "payload", stated: 24, want: message},
		"MQTT session":               {body: headers + "\r\n{}", stated: 26, want: message},
		"no empty line":              {body: "NATS/1.0\r\npayload", stated: 10, want: message},
		"lower bit":                  {body: headers + "payload", stated: 16, want: oddMessage},
		"higher bit":                 {body: headers + "payload", stated: 28, want: oddMessage},
		"changed bit of MQTT record": {body: headers + "\r\n{}", stated: 27, want: oddMessage},
		"beyond the record":          {body: headers, stated: 25, want: corrupt},
		"zero":                       {body: headers, stated: 0, want: corrupt},
	} {
		if got := judgeHeaders([]byte(tc.body), tc.stated); got != tc.want {
			t.Errorf("%s: got %d, want %d", name, got, tc.want)
		}
	}
}
