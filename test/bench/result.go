//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// result is one row of the table. It contains all samples of one measurement.
type result struct {
	Part    string    `json:"part"`
	What    string    `json:"what"`
	Unit    string    `json:"unit"`
	Samples []float64 `json:"samples"`
	Median  float64   `json:"median"`
	P90     float64   `json:"p90"`
	N       int       `json:"n"`
	// Limit is the highest allowed median, or the lowest if IsMinimum is true. It is nil if there
	// is no limit.
	Limit     *float64 `json:"promise,omitempty"`
	IsMinimum bool     `json:"at_least,omitempty"`
}

// add adds a row without a limit. The caller can add a limit to the returned row.
func (b *bench) add(part, what, unit string, samples []float64) *result {
	r := result{Part: part, What: what, Unit: unit, Samples: samples,
		Median: quantile(samples, 0.5), P90: quantile(samples, 0.9), N: len(samples)}
	b.results = append(b.results, r)
	b.say("%s: %s: median %s", part, what, number(r.Median, unit))
	return &b.results[len(b.results)-1]
}

func (r *result) atMost(limit float64)  { r.Limit = &limit }
func (r *result) atLeast(limit float64) { r.Limit, r.IsMinimum = &limit, true }

// withinLimit reports whether the median is within the limit. Without a limit, it returns true.
func (r result) withinLimit() bool {
	switch {
	case r.Limit == nil:
		return true
	case r.N == 0:
		return false
	case r.IsMinimum:
		return r.Median >= *r.Limit
	}
	return r.Median <= *r.Limit
}

// quantile returns a quantile of the samples, for example the median if q is 0.5. It interpolates
// linearly between the two nearest samples. Without samples, it returns 0.
func quantile(samples []float64, q float64) float64 {
	if len(samples) == 0 {
		return 0
	}
	s := slices.Sorted(slices.Values(samples))
	at := q * float64(len(s)-1)
	i := min(int(at), len(s)-1)
	if i == len(s)-1 {
		return s[i]
	}
	return s[i] + (at-float64(i))*(s[i+1]-s[i])
}

func number(v float64, unit string) string {
	digits := 1
	switch {
	case v == float64(int(v)) && v < 1000:
		digits = 0
	case v < 1:
		digits = 3
	case v < 10:
		digits = 2
	case v >= 100:
		digits = 0
	}
	text := strconv.FormatFloat(v, 'f', digits, 64)
	if whole, decimals, _ := strings.Cut(text, "."); strings.Trim(decimals, "0") == "" {
		text = whole // 1.000 reads as a thousand in many countries
	}
	if text == "1" && len(unit) > len("ms") {
		unit = strings.TrimSuffix(unit, "s")
	}
	return strings.TrimSpace(text + " " + unit)
}

func printTable(out io.Writer, results []result) error {
	_, err := fmt.Fprint(out, "| part | what | median | p90 | n | limit | within limit |\n|---|---|--:|--:|--:|--:|---|\n")
	for _, r := range results {
		limit, within := "", ""
		if r.Limit != nil {
			limit, within = "≤ "+number(*r.Limit, r.Unit), "yes"
			if r.IsMinimum {
				limit = "≥ " + number(*r.Limit, r.Unit)
			}
			if !r.withinLimit() {
				within = "**no**"
			}
		}
		_, e := fmt.Fprintf(out, "| %s | %s | %s | %s | %d | %s | %s |\n", r.Part, r.What,
			number(r.Median, r.Unit), number(r.P90, r.Unit), r.N, limit, within)
		err = errors.Join(err, e)
	}
	return err
}

func printJSON(out io.Writer, results []result) error {
	e := json.NewEncoder(out)
	e.SetIndent("", "  ")
	return e.Encode(map[string]any{"results": results})
}

func missedLimits(results []result) error {
	var errs []error
	for _, r := range results {
		if !r.withinLimit() {
			errs = append(errs, fmt.Errorf("limit missed: %s: %s: median %s", r.Part, r.What, number(r.Median, r.Unit)))
		}
	}
	return errors.Join(errs...)
}
