package soakjudge

import "regexp"

// relayed matches the warnings that quote etcd's log. No scene has a faulty client, or a start that hangs.
var relayed = regexp.MustCompile(`EtcdWarns|EtcdStartHangs`)

// judgeWarnings reads the journals, because a short warning can fall between two scrapes.
func (r Record) judgeWarnings(v *violations, n Node) {
	for _, l := range n.Journal {
		if l.IsWarning && relayed.MatchString(l.Message) {
			v.add("false warning: %s logs in the scene %s: %s", n.Name, r.SceneAt(l.Time), l.Message)
		}
	}
}
