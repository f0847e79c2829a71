package manual

import "strings"

// moved says where the text of a former page or section is now. Operators' notes and the agents of earlier
// releases still name them.
var moved = map[string]string{
	"behaviour":          "operate",
	"certificates":       "tls",
	"continuous-backups": "undo",
	"data":               "restore#wrong-data",
	"encryption":         "backups#encrypt-the-backups",
	"events":             "operate#events",
	"git":                "machines#keep-the-directory-in-git",
	"install#new-group":  "install#templates-of-cloud-config",
	"own-files":          "install#add-your-own-files",
	"reasons":            "metrics#reasons-and-warnings",
	"recovery":           "restore",
	"releasing":          "testing#make-a-release",
	"static":             "machines",
	"static#backups":     "backups#another-s3-server",
	"status-json":        "metrics#the-status-as-json",
	"store":              "backups",
	"terraform":          "production",
	"top":                "operate#find-what-fills-or-loads-etcd",
	"turn-on-tls":        "tls#turn-on-tls",
}

// successor returns the text that has replaced a former page, or a section of it. Most sections have kept their title.
func (m Manual) successor(name, anchor string) (Section, bool) {
	name = strings.ToLower(name)
	if target, found := moved[name+"#"+anchor]; found {
		return m.at(target)
	}
	target, found := moved[name]
	if !found {
		return Section{}, false
	}
	page, _, _ := strings.Cut(target, "#")
	if s, found := m.at(page + "#" + anchor); found && anchor != "" {
		return s, true
	}
	if all := m.sections(anchor); len(all) == 1 {
		return all[0], true
	}
	return m.at(target)
}

// at returns the target of a link such as "tls" or "tls#turn-on-tls".
func (m Manual) at(link string) (Section, bool) {
	name, anchor, _ := strings.Cut(link, "#")
	p, found := m.page(name)
	if !found || anchor == "" {
		return p.Section, found
	}
	return p.Find(anchor)
}
