package fakeaws

import (
	"net/http"
	"strconv"
	"strings"
)

// Override is an instance type of a mixed instances policy.
type Override struct {
	Type string
	// Weight is how much an instance of this type adds to the group's capacity. 0 means that the
	// type has no weight, so each instance adds 1. Either all types of a group have a weight, or
	// none.
	Weight int
}

const maxWeight = 999 // AWS's limit

func checkOverrides(all []Override) error {
	for _, o := range all {
		switch {
		case o.Type == "":
			return invalid("You must specify an instance type in each override.")
		case o.Weight < 0 || o.Weight > maxWeight:
			return invalid("Weighted capacity %d must be between 1 and %d", o.Weight, maxWeight)
		case (o.Weight == 0) != (all[0].Weight == 0):
			return invalid("You must specify a weighted capacity for all instance types, or for none.")
		}
	}
	return nil
}

// setOverrides sets a group's instance types. Existing instances get the new weight of their type.
// They keep the old weight if their type is not in the list.
func (c *Cloud) setOverrides(g *group, all []Override) error {
	if err := checkOverrides(all); err != nil {
		return err
	}
	g.Overrides = all
	for _, m := range g.members {
		for _, o := range all {
			if o.Type == m.Type {
				m.Weight = o.Weight
			}
		}
	}
	c.dirty = true
	return nil
}

// nextType returns the instance type of the next launch. As with the allocation strategy
// "prioritized", that is the first type in the list.
func (g *group) nextType() Override {
	if len(g.Overrides) > 0 {
		return g.Overrides[0]
	}
	return Override{Type: g.InstanceType}
}

// units returns how many units of its group's capacity an instance provides.
func (i Instance) units() int { return max(i.Weight, 1) }

// units returns the total units of several instances.
func units(ms []*machine) (n int) {
	for _, m := range ms {
		n += m.units()
	}
	return n
}

type xmlMixed struct {
	LaunchTemplate xmlLaunchTemplate    `xml:"LaunchTemplate>LaunchTemplateSpecification"`
	Overrides      members[xmlOverride] `xml:"LaunchTemplate>Overrides"`
}

type xmlOverride struct {
	Type   string `xml:"InstanceType"`
	Weight string `xml:"WeightedCapacity,omitempty"`
}

func newXMLMixed(all []Override, template xmlLaunchTemplate) *xmlMixed {
	x := &xmlMixed{LaunchTemplate: template}
	for _, o := range all {
		x.Overrides.add(xmlOverride{o.Type, formatWeight(o.Weight)})
	}
	return x
}

// formatWeight returns a weight as text, as AWS does. It returns "" for an instance without a
// weight.
func formatWeight(n int) string {
	if n == 0 {
		return ""
	}
	return strconv.Itoa(n)
}

const mixedPrefix = "MixedInstancesPolicy.LaunchTemplate."

// overrides returns the overrides of a mixed instances policy, or nil. It returns an error for
// fields that have no effect in the emulator.
func (r *request) overrides() ([]Override, error) {
	for key := range r.form {
		if rest, ok := strings.CutPrefix(key, mixedPrefix+"Overrides.member."); ok {
			if _, field, _ := strings.Cut(rest, "."); field != "InstanceType" && field != "WeightedCapacity" {
				return nil, invalid("%s: the emulator does not support parameter %s", r.action, key)
			}
		}
	}
	var all []Override
	for n := 1; ; n++ {
		at := mixedPrefix + "Overrides.member." + strconv.Itoa(n) + "."
		o := Override{Type: r.form.Get(at + "InstanceType")}
		weight := r.form.Get(at + "WeightedCapacity")
		if o.Type == "" && weight == "" {
			return all, nil
		}
		if weight != "" {
			var err error
			if o.Weight, err = strconv.Atoi(weight); err != nil || o.Weight < 1 {
				return nil, &Error{http.StatusBadRequest, "ValidationError", "Invalid WeightedCapacity " + weight}
			}
		}
		all = append(all, o)
	}
}
