//go:build linux

package ports

import (
	"net"
	"net/netip"
	"os"
	"os/exec"
	"sync"
	"testing"
)

// TestMain ends this process at once if the only argument is "end". TestFree starts many such
// processes.
func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == "end" {
		return
	}
	os.Exit(m.Run())
}

// TestFree frees a port and listens on it again, many times, while other goroutines start
// processes. With Close instead of Free, the test usually fails.
func TestFree(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	stop := make(chan struct{})
	var starters sync.WaitGroup
	defer starters.Wait()
	defer close(stop)
	for range 3 {
		starters.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
					// Ignore the result, because the test only needs the start of a process.
					_ = exec.Command(self, "end").Run()
				}
			}
		})
	}
	first, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := first.Addr().String()
	for n, ln := 0, first; n < 1000; n++ {
		if err := Free(ln); err != nil {
			t.Fatal(err)
		}
		if ln, err = net.Listen("tcp", addr); err != nil {
			t.Fatalf("the port was not free after call %d of Free: %v", n+1, err)
		}
		if n == 999 {
			ln.Close()
		}
	}
}

// TestTake checks that each subnet is reserved only once.
func TestTake(t *testing.T) {
	held := map[string]bool{}
	for range 300 {
		n, err := Take()
		if err != nil {
			t.Fatal(err)
		}
		defer n.Return()
		if held[n.String()] {
			t.Fatalf("Take returned the subnet %s twice", n)
		}
		held[n.String()] = true
	}
}

// TestPortUsedAtAllAddresses checks that Listenable and Ports notice a program that listens on a
// port at all addresses.
func TestPortUsedAtAllAddresses(t *testing.T) {
	n, err := Take()
	if err != nil {
		t.Fatal(err)
	}
	defer n.Return()
	all, err := net.Listen("tcp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	defer all.Close()
	if n.Listenable(all.Addr().(*net.TCPAddr).Port) {
		t.Error("Listenable reports a port as free, although a program listens on it at all addresses")
	}
	ports, err := n.Ports(3)
	if err != nil {
		t.Fatal(err)
	}
	for _, port := range ports {
		ln, err := net.Listen("tcp", netip.AddrPortFrom(n.Addr(11), uint16(port)).String())
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
	}
}
