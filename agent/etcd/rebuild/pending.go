package rebuild

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"io"
)

// changesAtOnce limits one message of a replay.
const changesAtOnce = 200

// pending has the changes that wait for a mark. A busy cluster has tens of thousands between two marks, so all but
// the newest ones are kept as compressed messages, which need far less memory.
type pending struct {
	newest []Change
	older  [][]byte
	packer *flate.Writer // nil until the first message is full
}

func (p *pending) add(c Change) (err error) {
	if p.newest = append(p.newest, c); len(p.newest) < changesAtOnce {
		return nil
	}
	if p.packer == nil {
		if p.packer, err = flate.NewWriter(nil, flate.BestSpeed); err != nil {
			return err
		}
	}
	var packed bytes.Buffer
	p.packer.Reset(&packed)
	if err := p.sendNewest(p.packer); err != nil {
		return err
	}
	err = p.packer.Close()
	p.older = append(p.older, bytes.Clone(packed.Bytes()))
	return err
}

// send writes all changes as [childOutput], and forgets them.
func (p *pending) send(out io.Writer) error {
	for _, packed := range p.older {
		if _, err := io.Copy(out, flate.NewReader(bytes.NewReader(packed))); err != nil {
			return err
		}
	}
	p.older = nil
	return p.sendNewest(out)
}

func (p *pending) sendNewest(out io.Writer) error {
	changes := p.newest
	p.newest = nil
	return json.NewEncoder(out).Encode(childOutput{Changes: changes})
}
