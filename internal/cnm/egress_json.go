package cnm

import "encoding/json"

// UnmarshalJSON implements json.Unmarshaler. It also reads the records of release 0.10.0 and earlier, which may have only some
// destinations under "allow", and all of them under "destinations".
func (e *Egress) UnmarshalJSON(text []byte) error {
	type plain Egress
	var in struct {
		plain
		Destinations []Destination `json:"destinations"`
	}
	if err := json.Unmarshal(text, &in); err != nil {
		return err
	}

	*e = Egress(in.plain)
	if len(in.Destinations) > 0 {
		e.Allow = in.Destinations
	}
	return nil
}
