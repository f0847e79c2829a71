package sim

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"hash/crc32"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy"
)

var digests = flag.Bool("digests", false, "print a digest of all decisions for each seed of each mode")

// TestDigests checks that a digest depends only on the seed and on the decisions. With -digests, it
// prints one line for each seed. If two commits print the same lines, they decide in the same way.
func TestDigests(t *testing.T) {
	if *digests {
		for seed := *from; seed < *from+uint64(*seeds); seed++ {
			for _, o := range []Options{{Seed: seed}, {Seed: seed, Recover: true}, {Seed: seed, Restore: true}, {Seed: seed, Static: true}} {
				fmt.Println(mode(o), seed, digest(o, policy.Next))
			}
		}
		return
	}
	o := Options{Seed: 1, Restore: true}
	first := digest(o, policy.Next)
	if again := digest(o, policy.Next); again != first {
		t.Errorf("two runs of one seed have the digests %s and %s", first, again)
	}
	otherText := func(cfg model.Config, st model.State, v model.View) (model.State, model.Decision) {
		st, d := policy.Next(cfg, st, v)
		d.Summary.Cause += "."
		return st, d
	}
	if digest(o, otherText) == first {
		t.Error("the digest is the same although the decisions have another text")
	}
}

// digest simulates one seed, and returns the number and a checksum of all states and decisions.
func digest(o Options, next func(model.Config, model.State, model.View) (model.State, model.Decision)) string {
	o.Audit = 1 << 30 // an audit only repeats decisions
	w, sum, n := newWorld(o.withDefaults()), crc32.NewIEEE(), 0
	var b []byte
	var result struct {
		state    model.State
		decision model.Decision
	}
	w.decide = func(cfg model.Config, st model.State, v model.View) (model.State, model.Decision) {
		result.state, result.decision = next(cfg, st, v)
		b = appendValue(b[:0], reflect.ValueOf(&result))
		sum.Write(b)
		n++
		return result.state, result.decision
	}
	w.simulate()
	return fmt.Sprintf("%d %08x", n, sum.Sum32())
}

// appendValue appends all that v contains, also its private fields. It ignores the names of fields
// and packages. JSON would take as long as the simulation itself.
func appendValue(b []byte, v reflect.Value) []byte {
	if v.IsZero() {
		return append(b, 0)
	}
	switch v.Kind() {
	case reflect.Bool:
		return append(b, 1)
	case reflect.String:
		return append(append(b, v.String()...), 0)
	case reflect.Struct:
		b = append(b, '{')
		for i := range v.NumField() {
			b = appendValue(b, v.Field(i))
		}
		return b
	case reflect.Array, reflect.Slice:
		for i := range v.Len() {
			b = appendValue(b, v.Index(i))
		}
		return append(b, ']')
	case reflect.Map:
		var entries [][]byte
		for it := v.MapRange(); it.Next(); {
			entries = append(entries, appendValue(appendValue(nil, it.Key()), it.Value()))
		}
		slices.SortFunc(entries, bytes.Compare)
		return append(append(b, bytes.Join(entries, nil)...), '}')
	case reflect.Pointer, reflect.Interface:
		if v.Type() == reflect.TypeFor[*time.Location]() {
			return append(b, 0)
		}
		return appendValue(append(b, v.Elem().Type().Name()...), v.Elem())
	}
	switch {
	case v.CanInt():
		return binary.AppendVarint(b, v.Int())
	case v.CanUint():
		return binary.AppendUvarint(b, v.Uint())
	}
	return binary.AppendUvarint(b, math.Float64bits(v.Float()))
}
