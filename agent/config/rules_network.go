package config

import (
	"fmt"
	"net"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// The functions in this file are the rules for addresses and DNS names.

// hostPort reads an address to listen on. A port alone, or the host *, means all addresses.
func hostPort(s string) (string, error) {
	address := strings.TrimPrefix(strings.TrimSpace(s), "*")
	if _, err := strconv.Atoi(address); err == nil {
		address = ":" + address
	}
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", fmt.Errorf("invalid address %q: must be PORT or HOST:PORT, with an IPv6 address in brackets", s)
	}
	if n, err := strconv.Atoi(port); err != nil || n < 1 || n > 65535 {
		return "", fmt.Errorf("invalid port %q: must be from 1 to 65535", port)
	}
	return address, nil
}

// loopbackAddress requires a loopback address, because FleetLock has no authentication. On any
// other address, other machines could acquire the lock for this machine.
func loopbackAddress(s string) (string, error) {
	if s == "" || meansOff(s) {
		return "", nil
	}
	address, err := hostPort(s)
	if err != nil {
		return "", err
	}
	host, port, _ := net.SplitHostPort(address) // hostPort has checked the address
	local := net.JoinHostPort("127.0.0.1", port)
	switch {
	case s == port || fold(host) == "localhost":
		return local, nil
	case !net.ParseIP(host).IsLoopback():
		return "", fmt.Errorf("invalid address %q: must be a loopback address such as %s, or empty to turn it off", s, local)
	}
	return address, nil
}

func endpoint(s string) (string, error) {
	u, err := url.Parse(s)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.Port() == "" ||
		u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "" {
		return "", fmt.Errorf("invalid client URL %q: must have only a scheme, a host and a port, such as http://10.0.0.1:2379", s)
	}
	return u.Scheme + s[len(u.Scheme):], nil // url.Parse returns the scheme in lower case
}

var domainPattern = regexp.MustCompile(`^([a-zA-Z0-9]([a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?\.)*[a-zA-Z0-9]([a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?\.?$`)

func isDomain(s string) bool { return len(s) <= 253 && domainPattern.MatchString(s) }

// searchDomain reads a name that the agent looks up. It keeps a last dot, because the resolver then
// does not try its search domains.
func searchDomain(s string) (string, error) {
	if s == "" || isDomain(s) {
		return strings.ToLower(s), nil
	}
	for _, prefix := range []string{"", "//"} {
		if u, err := url.Parse(prefix + s); err == nil && strings.Contains(u.Hostname(), ".") && isDomain(u.Hostname()) && !isNumber(u.Hostname()) {
			return "", fmt.Errorf("invalid name %q: must have no scheme, port or path, so write %s", s, u.Hostname())
		}
	}
	return "", fmt.Errorf("invalid name %q: must have only letters from a to z, digits, dashes and single dots, such as etcd.example.com", s)
}

// domain removes a last dot, because neither a certificate nor an IAM condition works with it.
func domain(s string) (string, error) {
	name, err := searchDomain(s)
	return strings.TrimSuffix(name, "."), err
}

// certificateName reads a DNS name, a wildcard such as *.example.com, or an IP address.
func certificateName(s string) (string, error) {
	if ip := net.ParseIP(strings.Trim(s, "[]")); ip != nil {
		return ip.String(), nil
	}
	if rest, wildcard := strings.CutPrefix(s, "*."); wildcard && isDomain(rest) {
		name, err := domain(rest)
		return "*." + name, err
	}
	return domain(s)
}
