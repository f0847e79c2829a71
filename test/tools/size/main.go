// Command size fails if a file is larger than a limit:
//
//	go run ./test/tools/size FILE MAX
//
// CI checks the agent's binary with this command, because a small change can double its size. For
// example, if the code stores a client of the AWS SDK in an interface value, the binary contains
// every operation of this AWS service.
package main

import (
	"fmt"
	"io"
	"os"
	"strconv"
)

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	if len(args) != 2 {
		fmt.Fprintln(stderr, "usage: size FILE MAX")
		return 2
	}
	most, err := strconv.ParseInt(args[1], 10, 64)
	if err != nil || most < 0 {
		fmt.Fprintf(stderr, "size: %q is not a number of bytes\n", args[1])
		return 2
	}
	info, err := os.Stat(args[0])
	if err != nil {
		fmt.Fprintf(stderr, "size: %v\n", err)
		return 1
	}
	if info.Size() > most {
		fmt.Fprintf(stderr, "size: %s has %d bytes, %d more than the limit of %d\n", args[0], info.Size(), info.Size()-most, most)
		return 1
	}
	fmt.Fprintf(stdout, "%s: %d bytes, limit %d\n", args[0], info.Size(), most)
	return 0
}
