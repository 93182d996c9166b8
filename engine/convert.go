package engine

// convertAll returns a new slice with the converted elements of a list. It returns nil for an empty list.
func convertAll[From, To any](list []From, convert func(From) To) []To {
	if len(list) == 0 {
		return nil
	}

	out := make([]To, len(list))
	for i, element := range list {
		out[i] = convert(element)
	}
	return out
}

// wrapOption turns an option of the implementation into one that edits a public draft.
func wrapOption[Draft, Record any](option func(*Record) error, importDraft func(*Draft, *Record), export func(*Record) *Draft) func(*Draft) error {
	return func(draft *Draft) error {
		var record Record
		importDraft(draft, &record)
		err := option(&record)
		*draft = *export(&record)
		return err
	}
}

// unwrapOptions turns public options into one that edits a record of the implementation. The fields of the record that the
// draft does not show keep their values.
func unwrapOptions[Option ~func(*Draft) error, Draft, Record any](options []Option, export func(*Record) *Draft, importDraft func(*Draft, *Record)) func(*Record) error {
	return func(record *Record) error {
		draft := export(record)
		for _, option := range options {
			if err := option(draft); err != nil {
				return err
			}
		}

		importDraft(draft, record)
		return nil
	}
}
