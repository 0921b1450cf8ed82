package probe

import "slices"

// Cold returns the sorted names of the probes that were not reached and are not in Optional.
func Cold(reached map[string]int) []string {
	var cold []string
	for _, name := range Names {
		if reached[name] == 0 && Optional[name] == "" {
			cold = append(cold, name)
		}
	}
	return cold
}

// Unknown returns the sorted names in reached that are missing from Names.
func Unknown(reached map[string]int) []string {
	var out []string
	for name := range reached { // sorted below
		if _, ok := slices.BinarySearch(Names, name); !ok {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}
