{{- /* The rules that involve several values. values.schema.json has the others. This file renders nothing. */}}
{{- $v := .Values }}
{{- $secrets := include "highwater.secrets" . | fromYaml }}
{{- if not $v.image }}
{{- fail "image is required: build docs/deploy/Dockerfile, push the image, and pass --set image=NAME:TAG" }}
{{- end }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$" .Release.Name) }}
{{- fail (printf "the release name %q is also a Service's name: use at most 40 letters, digits and hyphens, and start with a letter" .Release.Name) }}
{{- end }}

{{- if lt (int $v.replicas) (int $v.voters) }}
{{- fail (printf "replicas is %v, but the first %v brokers are voters: raise replicas, or set voters=1 for a new cluster of one broker" $v.replicas $v.voters) }}
{{- end }}
{{- if and (eq (int $v.voters) 1) (gt (int $v.replicas) 1) }}
{{- fail (printf "voters is 1, so the loss of one volume would lose the metadata of all %v brokers: set voters=3, and in an existing cluster run 'highwater cluster add-voter' for 1 and 2 afterwards" $v.replicas) }}
{{- end }}
{{- if lt (int $v.shards) (int $v.storage.volumes) }}
{{- fail (printf "shards is %v, but each of the %v volumes needs a shard: raise shards" $v.shards $v.storage.volumes) }}
{{- end }}

{{- /* lookup finds nothing at the first installation, or in helm template. */}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $running := $set | dig "metadata" "annotations" dict }}
{{- if $set }}
{{- $before := first $set.spec.volumeClaimTemplates | dig "metadata" "annotations" "highwater/generated" "" }}
{{- $after := include "highwater.generated" . }}
{{- $remedies := list }}
{{- range list "tls" "sasl" }}
{{- if and (contains . $after) (not (contains . $before)) }}
{{- $remedies = append $remedies (printf "set %[1]s.generate=false, with the %[1]s.secret of the release if it has one" .) }}
{{- else if and (contains . $before) (not (contains . $after)) }}
{{- $remedies = append $remedies (printf "set %[1]s.generate=true and no %[1]s.secret" .) }}
{{- end }}
{{- end }}
{{- with $remedies }}
{{- fail (printf "the upgrade would change how clients and brokers authenticate, and lock them out. To keep the release as it is, %s. To make the change, which interrupts service and keeps the volumes, run 'kubectl -n %s delete statefulset %s --cascade=foreground' and repeat the upgrade" (join ", and " .) $.Release.Namespace $.Release.Name) }}
{{- end }}
{{- end }}
{{- $shards := get $running "highwater/shards" | int }}
{{- if lt (int $v.shards) $shards }}
{{- fail (printf "shards is %v, but the brokers have %d and would not start with fewer: set shards=%d" $v.shards $shards $shards) }}
{{- end }}
{{- $voters := get $running "highwater/voters" | int }}
{{- if lt (int $v.replicas) $voters }}
{{- fail (printf "replicas is %v, which would stop some of the %d voters: keep at least 3 brokers, and first run 'highwater cluster remove-voter' for the others and lower only voters" $v.replicas $voters) }}
{{- end }}

{{- range $name, $request := $v.resources.requests }}
{{- with $limit := get $v.resources.limits $name }}
{{- if gt (include "highwater.quantity" $request | float64) (include "highwater.quantity" $limit | float64) }}
{{- fail (printf "resources.requests.%s is %v, which is above the limit of %v: lower the request" $name $request $limit) }}
{{- end }}
{{- end }}
{{- end }}

{{- $fromEnv := list "node.id" "broker.id" "process.roles" "controller.quorum.voters" "controller.listener.names" "listeners" "advertised.listeners" "listener.security.protocol.map" "log.dirs" "log.dir" "metadata.log.dir" "http.listener" (empty $secrets.tls | ternary "" "ssl.broker.certificate.name") ($v.racks.enabled | ternary "broker.rack" "") }}
{{- range $key, $value := $v.config }}
{{- if and (kindIs "float64" $value) (ge (float64 $value) 0x1p53) }}
{{- fail (printf "config: Helm rounds a number as large as that of %s, so put it in quotes" $key) }}
{{- end }}
{{- if and (eq $key "default.replication.factor") (gt (int $value) (int $v.replicas)) }}
{{- fail (printf "config: %s is %v, but replicas is %v: lower it, or add brokers" $key $value $v.replicas) }}
{{- end }}
{{- if has $key $fromEnv }}
{{- fail (printf "config: the chart sets %s from its other values, so remove it" $key) }}
{{- end }}
{{- end }}

{{- if and $v.tls.caSecret (not $v.tls.secret) }}
{{- fail "tls.caSecret is the authority of a certificate of your own: set tls.secret" }}
{{- end }}
{{- if and $v.external.tlsSecret (not $secrets.tls) }}
{{- fail "external.tlsSecret has no effect without TLS: set tls.generate=true or tls.secret" }}
{{- end }}

{{- with $address := $v.external.address }}
{{- if not (or $secrets.sasl $v.external.allowAnonymous) }}
{{- fail "external.address would open the cluster without authentication: set sasl.generate=true, sasl.secret or external.allowAnonymous=true" }}
{{- end }}
{{- $isNodePort := eq $v.external.type "NodePort" }}
{{- $distinct := $isNodePort | ternary (splitList ":" $address | last) $address }}
{{- if and (gt (int $v.replicas) 1) (not (contains "{id}" $distinct)) }}
{{- fail (printf "external.address %q is the same for all brokers: put {id} in its %s" $address ($isNodePort | ternary "port" "host or port")) }}
{{- end }}
{{- $low := $isNodePort | ternary 30000 1 }}
{{- $high := $isNodePort | ternary 32767 65535 }}
{{- range $id := until (int $v.replicas) }}
{{- $port := include "highwater.externalPort" (list $address $id) | atoi }}
{{- if or (lt $port $low) (gt $port $high) }}
{{- fail (printf "external.address %q gives broker %d the port %d, but a %s Service needs one from %d to %d" $address $id $port $v.external.type $low $high) }}
{{- end }}
{{- end }}
{{- if and $secrets.tls (not $v.tls.secret) (not $v.external.tlsSecret) }}
{{- fail "the generated certificate has only the names inside Kubernetes, and not those of external.address: set external.tlsSecret" }}
{{- end }}
{{- else }}
{{- if $v.external.tlsSecret }}
{{- fail "external.tlsSecret has no effect without the listener: set external.address" }}
{{- end }}
{{- end }}

{{- $needed := $v.racks.featureGateEnabled | ternary ">=1.33.0-0" ">=1.35.0-0" }}
{{- if and $v.racks.enabled (not (semverCompare $needed .Capabilities.KubeVersion.Version)) }}
{{- fail (printf "racks.enabled needs Kubernetes 1.35, but this is %s: upgrade it, or turn on PodTopologyLabelsAdmission in 1.33 or later and set racks.featureGateEnabled=true" .Capabilities.KubeVersion.Version) }}
{{- end }}

{{- if ne (hasPrefix "file:" ($v.backup.url | default "")) (not (empty $v.backup.claim)) }}
{{- fail "backup.claim and a backup.url that starts with file:///backups/ need each other: set both, or use s3://" }}
{{- end }}
{{- if and (not $v.backup.url) (or $v.backup.endpoint $v.backup.region $v.backup.credentialsSecret $v.backup.serviceAccountName) }}
{{- fail "backup has settings for S3, but no backup is made without a location: set backup.url" }}
{{- end }}
{{- if not (hasPrefix "@" $v.backup.schedule) }}
{{- $fields := list "[0-5]?[0-9]" "[01]?[0-9]|2[0-3]" "0?[1-9]|[12][0-9]|3[01]" "0?[1-9]|1[0-2]|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec" "0?[0-6]|sun|mon|tue|wed|thu|fri|sat" }}
{{- range $i, $field := regexSplit " +" (lower $v.backup.schedule) -1 }}
{{- range splitList "," $field }}
{{- if not (regexMatch (printf "^([*?]|(%[1]s)(-(%[1]s))?)(/0?[1-9][0-9]*)?$" (index $fields $i)) .) }}
{{- fail (printf "backup.schedule has the invalid field %q: give the minute (0-59), hour (0-23), day (1-31), month (1-12) and weekday (0-6)" $field) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
