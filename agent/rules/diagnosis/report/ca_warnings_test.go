package report_test

import (
	"slices"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/rules"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

func TestCAWarnings(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		file model.Certificate
		left time.Duration
		want []string
	}{
		"more than a year is left": {model.Certificate{Issues: true}, 366 * day, nil},
		"less than a year is left": {model.Certificate{Issues: true}, 364 * day, []string{problem.CAExpiring.Name}},
		"it has expired":           {model.Certificate{Issues: true}, -day, []string{model.WarnCertificateExpiring}},
		"the operator's own file":  {model.Certificate{}, 364 * day, nil},
		"a CA of one year":         {model.Certificate{Issues: true, Lifetime: 365 * day}, 100 * day, nil},
		"its last quarter":         {model.Certificate{Issues: true, Lifetime: 365 * day}, 90 * day, []string{problem.CAExpiring.Name}},
		"a day, due for renewal":   {model.Certificate{Lifetime: day}, day / 3, nil},
		"a day, and not renewed":   {model.Certificate{Lifetime: day}, day / 5, []string{model.WarnCertificateExpiring}},
		"a year, with a month":     {model.Certificate{Lifetime: 365 * day}, 30 * day, nil},
		"its root has access":      {model.Certificate{Issues: true, Ancestor: "CN=root"}, 3650 * day, []string{problem.OldCAAccepted.Name}},
		"that hides no end":        {model.Certificate{Issues: true, Ancestor: "CN=root"}, 364 * day, []string{problem.CAExpiring.Name}},
		"a replacement has begun":  {model.Certificate{Issues: true, OldCA: "billing is left"}, 3650 * day, []string{problem.OldCAAccepted.Name}},
		"the last step is left":    {model.Certificate{Issues: true, StoredCA: "run ca forget"}, 3650 * day, []string{problem.OldCAStored.Name}},
	} {
		v := rulestest.Steady()
		c.file.File, c.file.NotAfter = "ca.pem", v.Now.Add(c.left)
		v.Certificates = model.Observed([]model.Certificate{c.file}, v.Now)
		_, d := rules.Next(model.DefaultConfig(), model.State{}, v)
		var got []string
		for _, w := range d.Warnings {
			got = append(got, w.Name)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got the warnings %v, want %v", name, d.Warnings, c.want)
		}
	}
}
