package clients

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/quorumd/quorumd/test/kit/checkout"
)

// These are the values that the examples in docs/clients.md use.
const (
	Name = "etcd.internal.example.com"
	Dir  = "/etc/etcd-client"
)

// Page contains the blocks of code in docs/clients.md, without their indentation.
type Page struct {
	// Endpoint is the section of quorumd.yaml with the DNS name.
	Endpoint string
	// Grants gives all clients their keys and certificates, Patroni first. Elsewhere issues the certificate of the Go
	// program on another machine. Forget ends the warning about it.
	Grants, Elsewhere, Forget string
	// Kubernetes has flags of kube-apiserver, Patroni has YAML, and Go has the function connect.
	Kubernetes, Patroni, Go string
	// Text is the whole page.
	Text string
}

var codeBlock = regexp.MustCompile(`(?m)(^ {4}.*\n)+`)

// ReadPage reads docs/clients.md.
func ReadPage() (p Page, err error) {
	root, err := checkout.Root()
	if err != nil {
		return p, err
	}
	data, err := os.ReadFile(filepath.Join(root, "docs/clients.md"))
	if err != nil {
		return p, err
	}
	blocks := func(texts ...string) (all string) {
		for _, text := range texts {
			found := 0
			for _, block := range codeBlock.FindAllString(string(data), -1) {
				if strings.Contains(block, text) {
					found++
					all += strings.ReplaceAll("\n"+block, "\n    ", "\n")[1:]
				}
			}
			if found != 1 {
				err = fmt.Errorf("docs/clients.md has %d blocks of code with %q, want one", found, text)
			}
		}
		return all
	}
	p = Page{
		Endpoint:   blocks("endpoint:"),
		Grants:     blocks("access grant patroni", "access grant kubernetes", "access grant billing"),
		Elsewhere:  blocks("--parameter"),
		Forget:     blocks("--forget"),
		Kubernetes: blocks("--etcd-servers"),
		Patroni:    blocks("etcd3:"),
		Go:         blocks("func connect()"),
		Text:       string(data),
	}
	return p, err
}
