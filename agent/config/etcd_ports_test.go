package config

import "testing"

func TestPortBlocks(t *testing.T) {
	for _, c := range []struct{ address, urls, want string }{
		{":2382", "https://10.0.0.1:2379, https://127.0.0.1:2382", "https://127.0.0.1:2382"},
		{"10.0.0.1:2382", "http://0.0.0.0:2382", "http://0.0.0.0:2382"},
		{"10.0.0.1:2382", "http://[::]:2382/", "http://[::]:2382"},
		{"127.0.0.1:2383", "http://localhost:2383", "http://localhost:2383"},
		{"node.example:2382", "http://10.0.0.1:2382", "http://10.0.0.1:2382"},
		{"10.0.0.1:2382", "https://127.0.0.1:2382", ""},
		{":2382", "https://127.0.0.1:2379,unix://localhost:2382,:", ""},
		{":2382", "", ""},
	} {
		if got := (Port{Address: c.address}).Blocks([]string{"", c.urls}); got != c.want {
			t.Errorf("%s next to %q: got %q, want %q", c.address, c.urls, got, c.want)
		}
	}
}
