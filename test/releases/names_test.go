//go:build linux

package releases

import (
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/kit/checkout"
)

// This file describes the exported Go names of a build, and compares them with the lines of names.txt.

const module = "github.com/quorumd/quorumd/"

// goNames has the exported names of some packages. A line has a name such as agent/model.View.Now, its kind, and its type.
type goNames struct {
	packages map[string]*types.Package // by directory
	lines    map[string]string         // by name
}

// notOffered matches the directories that other programs cannot import, or that only serve the tests.
var notOffered = regexp.MustCompile(`^(cmd|test|agent/sim)(/|$)|(^|/)internal(/|$)`)

// goNames reads the compiler's description of the packages, which is in the build cache.
func (b build) goNames(t *testing.T) goNames {
	t.Helper()
	list := func(args ...string) []string {
		env := must(checkout.GoEnv())(t)
		return strings.FieldsFunc(must(output(t.Context(), b.source, env, "go", append([]string{"list"}, args...)...))(t), func(r rune) bool { return r == '\n' })
	}
	offered := slices.DeleteFunc(list("-find", "-f", `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`, "./..."), func(path string) bool {
		return notOffered.MatchString(strings.TrimPrefix(path, module))
	})
	files := map[string]string{}
	for _, line := range list(append([]string{"-export", "-f", "{{.ImportPath}} {{.Export}}"}, offered...)...) {
		path, file, _ := strings.Cut(line, " ")
		files[path] = file
	}
	compiled := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
	var packages []*types.Package
	for _, path := range offered {
		packages = append(packages, must(compiled.Import(path))(t))
	}
	return namesOf(packages...)
}

func namesOf(packages ...*types.Package) goNames {
	n := goNames{map[string]*types.Package{}, map[string]string{}}
	for _, p := range packages {
		n.packages[directory(p)] = p
		for _, name := range p.Scope().Names() {
			if token.IsExported(name) {
				n.addObject(directory(p)+"."+name, p.Scope().Lookup(name))
			}
		}
	}
	return n
}

func directory(p *types.Package) string { return strings.TrimPrefix(p.Path(), module) }

func (n goNames) add(name, kind, typ string) { n.lines[name] = name + " " + kind + " " + typ }

func (n goNames) addObject(name string, o types.Object) {
	switch o.(type) {
	case *types.Const:
		n.add(name, "const", typeText(o.Type()))
	case *types.Var:
		n.add(name, "var", typeText(o.Type()))
	case *types.Func:
		n.add(name, "func", signatureText(o.Type().(*types.Signature)))
	case *types.TypeName:
		n.addType(name, o.Type())
	}
}

// addType adds a type with its methods and fields, including the promoted ones.
func (n goNames) addType(name string, typ types.Type) {
	switch u := typ.Underlying().(type) {
	case *types.Struct:
		n.add(name, "type", "struct")
		n.addFields(name, typ, u, map[*types.Struct]bool{})
	default: // an interface has all its methods in this line, because a further one breaks each implementation
		n.add(name, "type", typeText(u))
	}
	// The methods of the value come last, so that they replace those of the pointer.
	for _, of := range []struct {
		kind     string
		receiver types.Type
	}{{pointerMethod, types.NewPointer(typ)}, {valueMethod, typ}} {
		for m := range types.NewMethodSet(of.receiver).Methods() {
			if m.Obj().Exported() {
				n.add(name+"."+m.Obj().Name(), of.kind, signatureText(m.Type().(*types.Signature)))
			}
		}
	}
}

// The kinds of members. A keyed literal cannot set a promoted field, and a value lacks the methods of its pointer.
const (
	ownField, promotedField    = "field", "promoted"
	valueMethod, pointerMethod = "method", "*method"
)

// addFields adds those fields of s, and of the structs in it, that a selector reaches on the outer type.
func (n goNames) addFields(name string, outer types.Type, s *types.Struct, seen map[*types.Struct]bool) {
	seen[s] = true
	for f := range s.Fields() {
		if found, path, _ := types.LookupFieldOrMethod(outer, true, nil, f.Name()); f.Exported() && found == f {
			kind := ownField
			if len(path) > 1 {
				kind = promotedField
			}
			n.add(name+"."+f.Name(), kind, typeText(f.Type()))
		}
		inner := f.Type().Underlying()
		if p, ok := inner.(*types.Pointer); ok {
			inner = p.Elem().Underlying()
		}
		if inner, ok := inner.(*types.Struct); ok && f.Embedded() && !seen[inner] {
			n.addFields(name, outer, inner, seen)
		}
	}
}

// text returns the content of names.txt.
func (n goNames) text() []byte {
	return []byte(strings.Join(slices.Sorted(maps.Values(n.lines)), "\n") + "\n")
}

var (
	// typeName matches a type of a package in a line, after the line's own name.
	typeName = regexp.MustCompile(`[\w/.-]*\w\.[A-Z]\w*`)
	// typeParameters matches the end of a generic type without arguments.
	typeParameters = regexp.MustCompile(`\[\$\d[$\d, ]*\]$`)
)

// keeps reports whether code that uses a line of names.txt still compiles.
func (n goNames) keeps(line string) bool {
	parts := strings.SplitN(line, " ", 3)
	name, kind := parts[0], parts[1]
	// A type can have moved to another package, if an alias has its old name.
	typ := typeName.ReplaceAllStringFunc(parts[2], func(old string) string {
		dot := strings.LastIndexByte(old, '.')
		if p := n.packages[old[:dot]]; p != nil {
			if o, ok := p.Scope().Lookup(old[dot+1:]).(*types.TypeName); ok && o.IsAlias() {
				return typeParameters.ReplaceAllString(typeText(o.Type()), "") // the line has the arguments
			}
		}
		return old
	})
	wider := map[string]string{promotedField: ownField + " ", pointerMethod: valueMethod + " ", "func": "var func"}[kind]
	return n.lines[name] == name+" "+kind+" "+typ || n.lines[name] == name+" "+wider+typ
}
