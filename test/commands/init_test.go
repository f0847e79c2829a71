package commands

import (
	"crypto/rand"
	"debug/elf"
	"debug/macho"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/root"
)

// mainAsSelf runs quorumd as if it were the file $SELF. init cannot ship the test's own binary, because that one is
// linked dynamically under the race detector.
func mainAsSelf() {
	os.Exit(root.RunProcess(cli.Program{Executable: func() (string, error) { return os.Getenv("SELF"), nil }}))
}

// writeProgram is the scripts' command "program FILE KIND". The file has the headers of quorumd, but no code.
func writeProgram(ts *testscript.TestScript, _ bool, args []string) {
	head := elf.Header64{Type: uint16(elf.ET_EXEC), Machine: uint16(elf.EM_X86_64), Version: 1, Phoff: 64, Phentsize: 56, Phnum: 2}
	const (
		names      = "\x00.go.buildinfo\x00"
		sectionsAt = 64 + 2*56
		namesAt    = sectionsAt + 3*64
		dataAt     = namesAt + uint64(len(names))
	)
	head.Shoff, head.Shentsize, head.Shnum, head.Shstrndx = sectionsAt, 64, 3, 1
	copy(head.Ident[:], elf.ELFMAG+"\x02\x01\x01")
	data := make([]byte, 4096)
	var loader elf.Prog64
	var loaderName string
	name, system, missing := "quorumd", "linux", 0
	switch args[1] {
	case "amd64":
	case "large":
		data = make([]byte, 300<<10)
	case "arm64":
		head.Machine = uint16(elf.EM_AARCH64)
	case "riscv":
		head.Machine = uint16(elf.EM_RISCV)
	case "mac":
		binary.LittleEndian.PutUint32(head.Ident[:], macho.Magic64)
	case "freebsd":
		system = "freebsd"
	case "dynamic": // the third argument names the loader
		loaderName = args[2] + "\x00"
		loader = elf.Prog64{Type: uint32(elf.PT_INTERP), Off: dataAt + uint64(len(data)), Filesz: uint64(len(loaderName))}
	case "truncated":
		missing = 1
	case "demo":
		name = "quorumd-demo"
	default:
		ts.Fatalf("unknown kind of program %q", args[1])
	}
	mark := strings.Repeat("\x00", 16)
	build := fmt.Sprintf("%spath\t%s\nbuild\tGOOS=%s\n%[1]s", mark, name, system)
	rand.Read(data)
	copy(data, fmt.Sprintf("\xff Go buildinf:\x08\x02%s\x03go1%c%s", mark, len(build), build)) // see package debug/buildinfo
	size := uint64(len(data))
	headers, err := binary.Append(nil, binary.LittleEndian, struct {
		Head         elf.Header64
		Data, Loader elf.Prog64
		Sections     [3]elf.Section64
	}{head, elf.Prog64{Type: uint32(elf.PT_LOAD), Flags: uint32(elf.PF_W), Off: dataAt, Vaddr: 4096, Filesz: size, Memsz: size}, loader, [3]elf.Section64{
		1: {Type: uint32(elf.SHT_STRTAB), Off: namesAt, Size: uint64(len(names))},
		2: {Type: uint32(elf.SHT_PROGBITS), Name: 1, Addr: 4096, Off: dataAt, Size: size},
	}})
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), slices.Concat(headers, []byte(names), data[:len(data)-missing], []byte(loaderName)), 0o755))
}
