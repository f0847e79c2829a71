package peer

// maxSettings is far more than the number of keys.
const maxSettings = 500

// settings returns nil if the other agent reports none, or none that an agent could have.
func (s Status) settings() map[string]string {
	if len(s.Settings) > maxSettings {
		return nil
	}
	for key, sum := range s.Settings {
		if len(key)+len(sum) > maxText {
			return nil
		}
	}
	return s.Settings
}
