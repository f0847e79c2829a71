package fakeaws

import "testing"

// TestRefreshWithImageParameter checks the refreshes that AWS refuses if the launch template takes its
// image from an SSM parameter.
func TestRefreshWithImageParameter(t *testing.T) {
	g := groupWithoutHooks(1)
	g.ImageID = "resolve:ssm:/image"
	r := newRig(t, Config{}, g)
	for _, cfg := range []RefreshConfig{{SkipMatching: true}, {TemplateVersion: "2"}} {
		if _, err := r.cloud.StartRefresh(g.Name, cfg); err == nil {
			t.Errorf("the refresh %+v has started, want an error", cfg)
		}
	}
	_, err := r.cloud.StartRefresh(g.Name, RefreshConfig{})
	ok(t, err)
}
