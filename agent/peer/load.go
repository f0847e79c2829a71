package peer

import (
	"math"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Clients is what clients ask of a member; see [model.ClientSigns]. The keys of the maps are the names of [model.LoadKind].
type Clients struct {
	RequestSeconds *float64           `json:"request_seconds,omitempty"`
	SlowSeconds    float64            `json:"slow_for_seconds,omitempty"`
	Load           map[string]float64 `json:"load,omitempty"`
	UsualLoad      map[string]float64 `json:"usual_load,omitempty"`
}

// Growth is how fast a member's database approaches its quota; see [model.Growth].
type Growth struct {
	BytesPerSecond float64       `json:"bytes_per_second"`
	LeftSeconds    float64       `json:"left_seconds,omitempty"`
	Fills          bool          `json:"fills,omitempty"`
	By             model.Filling `json:"by,omitempty"`
}

// maxLoad applies to the values of another agent, which become part of texts.
const maxLoad = 1e12

func validLoad(value float64) float64 { return min(max(value, 0), maxLoad) }

func fromClients(c model.ClientSigns) Clients {
	return Clients{fromSign(c.Delay, time.Duration.Seconds), c.SlowFor.Seconds(), fromLoads(c.Now), fromLoads(c.Usual)}
}

func (c Clients) signs() model.ClientSigns {
	return model.ClientSigns{Delay: toSign(c.RequestSeconds, validSpan), SlowFor: validSpan(c.SlowSeconds), Now: toLoads(c.Load), Usual: toLoads(c.UsualLoad)}
}

// fromLoads rounds, because the agents read each other's status every few seconds.
func fromLoads(loads model.Sign[model.Loads]) map[string]float64 {
	if !loads.Known {
		return nil
	}
	named := make(map[string]float64, model.NumLoadKinds)
	for k := range model.NumLoadKinds {
		named[k.String()] = math.Round(loads.Value[k]*10) / 10
	}
	return named
}

func toLoads(named map[string]float64) (loads model.Sign[model.Loads]) {
	for k := range model.NumLoadKinds {
		loads.Value[k] = validLoad(named[k.String()])
	}
	loads.Known = named != nil
	return loads
}

func fromGrowth(g model.Growth) Growth {
	return Growth{math.Round(g.Rate), g.Left.Seconds(), g.Fills, g.By}
}

func (g Growth) sign() model.Growth {
	return model.Growth{Rate: validLoad(g.BytesPerSecond), Left: validSpan(g.LeftSeconds), Fills: g.Fills, By: knownWord(g.By, model.FillingLive, model.FillingHistory)}
}
