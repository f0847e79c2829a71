// Command s3server runs an S3 server in memory (rclone's gofakes3) with an empty bucket. The server
// checks signatures and checksums, and supports multipart uploads and conditional writes. It
// accepts any access key with the secret key SECRET_KEY. The command prints the server's URL, and
// ends when its standard input is closed.
//
//	go run . BUCKET SECRET_KEY
//
// This command is a separate module, so that quorumd does not depend on gofakes3.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strings"

	"github.com/rclone/gofakes3"
	"github.com/rclone/gofakes3/s3mem"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: s3server BUCKET SECRET_KEY")
	}
	files := s3mem.New()
	if err := files.CreateBucket(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
	s3 := gofakes3.New(files, gofakes3.WithoutVersioning())
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("http://%s\n", ln.Addr())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // an error also means that the caller has ended
		os.Exit(0)
	}()
	server := s3.Server()
	log.Fatal(http.Serve(ln, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Accept every access key. The header contains "Credential=ACCESS_KEY/20261221/...".
		_, credential, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		key, _, _ := strings.Cut(credential, "/")
		s3.AddAuthKeys(map[string]string{key: os.Args[2]})
		server.ServeHTTP(w, r)
	})))
}
