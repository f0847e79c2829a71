package advice

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

var exitTexts = map[model.ExitCause]string{
	model.ExitOutOfMemory:  "out of memory",
	model.ExitKilled:       "killed by SIGKILL",
	model.ExitNoSpace:      "no space left on its disk",
	model.ExitReadOnly:     "its disk is read-only",
	model.ExitIOError:      "an I/O error",
	model.ExitPermission:   "permission denied for one of its files",
	model.ExitOpenFiles:    "too many open files",
	model.ExitPortTaken:    "another program uses one of its ports",
	model.ExitNoAddress:    "the machine lacks an address on which it must listen",
	model.ExitCertificate:  "it cannot use a certificate or its key",
	model.ExitSetting:      "a setting is invalid",
	model.ExitNoProgram:    "its program is missing, or cannot run",
	model.ExitDamagedFiles: "its files are damaged",
}

// ExitText says why etcd has ended. If the cause is unknown, it has etcd's last error.
func ExitText(e model.Exit) string {
	if e.Message != "" {
		e.Status += ", last error: " + e.Message
	}
	return cmp.Or(exitTexts[e.Cause], e.Status)
}

// readsDamage reports whether the agent fails to read etcd's files, with an error that can be about their content.
func readsDamage(p *know.Pass) bool {
	data := p.View.Data
	hasOtherCause := slices.ContainsFunc([]string{"find etcd's data directory", "permission denied", "input/output error"}, func(text string) bool {
		return strings.Contains(data.Err, text)
	})
	return data.Err != "" && !data.TimedOut && !hasOtherCause
}
