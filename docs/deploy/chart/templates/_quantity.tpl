{{/* The value of a Kubernetes quantity, such as 100m or 4Gi, as a number. */}}
{{- define "highwater.quantity" -}}
{{- $text := toJson . | trimAll "\"" }}
{{- $unit := regexFind "[A-Za-z]*$" $text }}
{{- $factors := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 }}
{{- mulf (trimSuffix $unit $text) (get $factors $unit) }}
{{- end }}
