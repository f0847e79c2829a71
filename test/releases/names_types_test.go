//go:build linux

package releases

import (
	"fmt"
	"go/types"
	"iter"
	"strings"
)

// typeText is like types.TypeString, but omits what callers cannot notice: aliases, the names of parameters and
// of unexported types, and whether an interface embeds its methods.
func typeText(typ types.Type) string {
	switch t := types.Unalias(typ).(type) {
	case *types.Named:
		switch o := t.Obj(); {
		case o.Pkg() == nil: // error and comparable
			return o.Name()
		case !o.Exported():
			return "unexported"
		default:
			return directory(o.Pkg()) + "." + o.Name() + inBrackets(listText(t.TypeArgs().Types(), typeText))
		}
	case *types.TypeParam:
		return fmt.Sprintf("$%d", t.Index())
	case *types.Pointer:
		return "*" + typeText(t.Elem())
	case *types.Slice:
		return "[]" + typeText(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), typeText(t.Elem()))
	case *types.Map:
		return "map[" + typeText(t.Key()) + "]" + typeText(t.Elem())
	case *types.Chan:
		return map[types.ChanDir]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] + typeText(t.Elem())
	case *types.Signature:
		return "func" + signatureText(t)
	case *types.Struct:
		return "struct{" + listText(t.Fields(), func(f *types.Var) string { return f.Name() + " " + typeText(f.Type()) }) + "}"
	case *types.Interface:
		return interfaceText(t)
	default:
		return types.TypeString(t, directory)
	}
}

func interfaceText(t *types.Interface) string {
	if !t.IsMethodSet() {
		return types.TypeString(t, directory)
	}
	for m := range t.Methods() {
		if !m.Exported() { // no other package can implement it, so it may get further methods
			return "sealed interface"
		}
	}
	return "interface{" + listText(t.Methods(), func(m *types.Func) string { return m.Name() + signatureText(m.Signature()) }) + "}"
}

func signatureText(s *types.Signature) string {
	varText := func(v *types.Var) string { return typeText(v.Type()) }
	text := inBrackets(listText(s.TypeParams().TypeParams(), func(p *types.TypeParam) string { return typeText(p.Constraint()) }))
	text += "(" + listText(s.Params().Variables(), varText)
	if s.Variadic() {
		text += "..."
	}
	if s.Results().Len() > 0 {
		text += ") (" + listText(s.Results().Variables(), varText)
	}
	return text + ")"
}

func listText[T any](all iter.Seq[T], text func(T) string) string {
	var texts []string
	for v := range all {
		texts = append(texts, text(v))
	}
	return strings.Join(texts, ", ")
}

func inBrackets(list string) string {
	if list == "" {
		return ""
	}
	return "[" + list + "]"
}
