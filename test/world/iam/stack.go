package iam

import (
	"slices"
	"testing"

	"go.yaml.in/yaml/v3"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/test/kit/stacks"
)

// OfStacks returns the policies in the CloudFormation templates of a deployment, with the default
// parameters and a data volume. d.Zone must be set.
func OfStacks(t *testing.T, d cloudconfig.Deployment) Policies {
	t.Helper()
	return OfStacksWith(t, d, cloudconfig.WithVolume(d.Config()))
}

// OfStacksWith is like [OfStacks], for another quorumd.yaml.
func OfStacksWith(t *testing.T, d cloudconfig.Deployment, configuration []byte) Policies {
	t.Helper()
	d.Format, d.Module = cloudconfig.CloudFormation, false
	files, err := d.Files(configuration, cloudconfig.ConfigFile)
	must(t, err)
	var templates [][]byte
	for _, f := range files {
		if f.Name == "base.yaml" || f.Name == "group.yaml" {
			templates = append(templates, f.Content)
		}
	}
	return OfTemplates(t, d, templates...)
}

// OfTemplates returns the policies in templates of CloudFormation, with the names of a deployment.
func OfTemplates(t *testing.T, d cloudconfig.Deployment, templates ...[]byte) Policies {
	t.Helper()
	type document struct {
		Statements []map[string]any `yaml:"Statement"`
	}
	type policy struct {
		Document document `yaml:"PolicyDocument"`
	}
	var both struct {
		Resources map[string]struct {
			Properties struct {
				Own      policy   `yaml:",inline"`
				Policies []policy `yaml:"Policies"`
				Key      document `yaml:"KeyPolicy"`
			} `yaml:"Properties"`
		} `yaml:"Resources"`
	}
	for _, text := range templates {
		must(t, yaml.Unmarshal(text, &both))
	}
	statements := func(policies ...policy) (all []Statement) {
		for _, p := range policies {
			for _, s := range p.Document.Statements {
				all = append(all, stacks.ValuesOf(d).Resolve(s).(map[string]any))
			}
		}
		return all
	}
	r := both.Resources
	return Policies{Role: statements(slices.Concat(r["Role"].Properties.Policies, []policy{r["SessionManagerPolicy"].Properties.Own})...),
		Bucket: statements(r["BucketPolicy"].Properties.Own), Key: statements(policy{r["SecretsKey"].Properties.Key})}
}
