package fakeaws

import (
	"net/http"
	"slices"
	"time"
)

// DeregisterImage deletes an image, as Flatcar does with its old images. Running instances keep
// working.
func (c *Cloud) DeregisterImage(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deregistered = append(c.deregistered, id)
}

// AddImage adds an image of another account. The new image can have the same name as an older
// image.
func (c *Cloud) AddImage(id, owner, name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.images = append(c.images, image{id, owner, name})
}

type image struct{ id, owner, name string }

type xmlTemplateVersions struct {
	RequestID string                       `xml:"requestId"`
	Versions  items[xmlTemplateVersionEC2] `xml:"launchTemplateVersionSet"`
}

type xmlTemplateVersionEC2 struct {
	ID      string `xml:"launchTemplateId"`
	Name    string `xml:"launchTemplateName"`
	Number  string `xml:"versionNumber"`
	Created string `xml:"createTime"`
	ImageID string `xml:"launchTemplateData>imageId"`
}

// describeTemplate returns the current version of the launch template with the requested id.
func (c *Cloud) describeTemplate(req *request) (any, error) {
	id := req.form.Get("LaunchTemplateId")
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, g := range c.groups {
		if t := launchTemplate(g.LaunchTemplate, g.version); t.ID == id {
			out := xmlTemplateVersions{RequestID: req.id}
			out.Versions.add(xmlTemplateVersionEC2{t.ID, t.Name, t.Version, timestamp(g.createdAt), g.ImageID})
			return out, nil
		}
	}
	return nil, &Error{http.StatusBadRequest, "InvalidLaunchTemplateId.NotFound", "The specified launch template, with template ID " + id + ", does not exist."}
}

type xmlImages struct {
	RequestID string          `xml:"requestId"`
	Images    items[xmlImage] `xml:"imagesSet"`
}

type xmlImage struct {
	ID      string `xml:"imageId"`
	State   string `xml:"imageState"`
	Created string `xml:"creationDate"`
	Owner   string `xml:"imageOwnerId"`
	Name    string `xml:"name"`
}

// describeImages returns images by id, or by owner and name. For an unknown id it invents an image,
// so tests need not create images. DeregisterImage makes an id invalid. According to the response,
// each image was created one day ago.
func (c *Cloud) describeImages(req *request) (any, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := xmlImages{RequestID: req.id}
	add := func(i image) {
		out.Images.add(xmlImage{i.id, "available", timestamp(c.now().Add(-24 * time.Hour)), i.owner, i.name})
	}
	for _, i := range c.images {
		if slices.Contains(req.list("Owner"), i.owner) && req.form.Get("Filter.1.Value.1") == i.name && !slices.Contains(c.deregistered, i.id) {
			add(i)
		}
	}
	for _, id := range req.list("ImageId") {
		if slices.Contains(c.deregistered, id) {
			if slices.ContainsFunc(c.instances, func(m *machine) bool { return m.ImageID == id && m.State != Terminated }) {
				continue // EC2 returns the error only after all instances of the image are terminated
			}
			return nil, &Error{http.StatusBadRequest, "InvalidAMIID.NotFound", "The image id '[" + id + "]' does not exist"}
		}
		known := slices.IndexFunc(c.images, func(i image) bool { return i.id == id })
		if known < 0 {
			add(image{id: id})
			continue
		}
		add(c.images[known])
	}
	return out, nil
}
