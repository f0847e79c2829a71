package defrag

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// maxAttribute is Linux's limit for the value of an extended attribute, and for the list of names.
const maxAttribute = 64 << 10

// copyAttributes gives a file the owner, the mode and the extended attributes of another file. The
// extended attributes include the SELinux label and the access control list. Without them, an etcd
// in a container or with its own user could not open the file.
func copyAttributes(to, from *os.File) error {
	info, err := from.Stat()
	if err != nil {
		return err
	}
	if err := copyExtended(to, from); err != nil {
		return err
	}
	if err := to.Chown(int(stat(info).Uid), int(stat(info).Gid)); err != nil {
		return err
	}
	return to.Chmod(info.Mode().Perm())
}

func copyExtended(to, from *os.File) error {
	want, have := make([]byte, maxAttribute), make([]byte, maxAttribute)
	n, err := unix.Flistxattr(int(from.Fd()), want)
	if errors.Is(err, unix.ENOTSUP) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("list the attributes of %s: %w", from.Name(), err)
	}
	for name := range strings.FieldsFuncSeq(string(want[:n]), func(r rune) bool { return r == 0 }) {
		n, err := unix.Fgetxattr(int(from.Fd()), name, want)
		if err != nil {
			return fmt.Errorf("read the attribute %s of %s: %w", name, from.Name(), err)
		}
		// A new file usually inherits the right label, and the agent may lack the permission to set one.
		if m, err := unix.Fgetxattr(int(to.Fd()), name, have); err == nil && bytes.Equal(have[:m], want[:n]) {
			continue
		}
		if err := unix.Fsetxattr(int(to.Fd()), name, want[:n], 0); err != nil {
			return fmt.Errorf("set the attribute %s of %s: %w", name, to.Name(), err)
		}
	}
	return nil
}
