package packets

import (
	"net"
	"testing"
)

// TestFrozenProgram checks that a program that neither accepts nor responds is no fault of the network.
func TestFrozenProgram(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	address := ln.Addr().String()
	var m Meter
	for range 2 {
		conn, err := m.Dial(t.Context(), &net.Dialer{}, address)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		conn.Close()
		conn.Close()
	}
	if p := m.Paths()[address]; p.Sent != 2 || p.Resent != 0 {
		t.Errorf("got %+v after two connections with one packet each", p)
	}
	if LosesLarge(t.Context(), address) {
		t.Error("the large packet counts as lost")
	}
}
