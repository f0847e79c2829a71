package fakesystemd

import (
	"bufio"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
)

// handshake is the server's part of D-Bus authentication. It supports only the mechanism EXTERNAL,
// in which the server reads the client's uid from the socket. The client must have the same uid as
// this process.
func handshake(conn *net.UnixConn, in *bufio.Reader, guid string) error {
	uid, err := peerUID(conn)
	if err != nil {
		return err
	}
	if int(uid) != os.Getuid() {
		return fmt.Errorf("the client has uid %d, must be %d", uid, os.Getuid())
	}
	if b, err := in.ReadByte(); err != nil || b != 0 {
		return errors.Join(errors.New("the first byte must be a null byte"), err)
	}
	authenticated := false
	for range 32 { // a client must not send more than 32 lines
		line, err := in.ReadString('\n')
		if err != nil {
			return fmt.Errorf("read handshake: %w", err)
		}
		// Clients send their uid either after AUTH EXTERNAL or after DATA. Treat both as DATA.
		line = strings.Replace(strings.TrimSpace(line), "AUTH EXTERNAL ", "DATA ", 1)
		reply := "REJECTED EXTERNAL"
		switch cmd, sent, _ := strings.Cut(line, " "); {
		case line == "AUTH EXTERNAL":
			reply = "DATA"
		case cmd == "DATA":
			if authenticated = validUID(sent, uid); authenticated {
				reply = "OK " + guid
			}
		case cmd == "BEGIN" && authenticated:
			return nil
		case cmd == "BEGIN":
			return errors.New("the client sent BEGIN before authentication")
		case cmd != "AUTH" && cmd != "CANCEL":
			reply = "ERROR"
		}
		if _, err := conn.Write([]byte(reply + "\r\n")); err != nil {
			return fmt.Errorf("write handshake: %w", err)
		}
	}
	return errors.New("too many lines in the handshake")
}

// validUID reports whether a client has sent its own uid in hexadecimal. A client can also send
// nothing, because the server reads the uid from the socket.
func validUID(sent string, uid uint32) bool {
	name, err := hex.DecodeString(sent)
	return sent == "" || err == nil && string(name) == strconv.Itoa(int(uid))
}
