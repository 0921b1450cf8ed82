package probe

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
