package monitorapi

import "testing"

func TestOnlyDamageMakesAPositionImpossible(t *testing.T) {
	delivered := Position{Count: 9, Sequence: 9}
	for name, c := range map[string]struct {
		floor        Position
		config       ConsumerConfig
		first        uint64
		isImpossible bool
	}{
		"all acknowledged":       {floor: delivered, first: 1},
		"damaged sequence":       {floor: Position{Count: 9, Sequence: 73}, first: 1, isImpossible: true},
		"damaged count":          {floor: Position{Count: 73, Sequence: 9}, first: 100, isImpossible: true},
		"idle while they expire": {floor: Position{Count: 9, Sequence: 73}, first: 74},
		"count from a client":    {floor: Position{Count: 73, Sequence: 5}, config: ConsumerConfig{AckPolicy: "all"}},
		"flow control":           {floor: Position{Count: 10, Sequence: 10}, config: ConsumerConfig{FlowControl: true}},
	} {
		consumer := Consumer{Config: &c.config, Delivered: delivered, AckFloor: c.floor}
		if got := consumer.Overrun().IsImpossible(c.first); got != c.isImpossible {
			t.Errorf("%s: IsImpossible = %t, want %t", name, got, c.isImpossible)
		}
	}
}
