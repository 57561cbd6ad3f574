{{/* The start of all names. Its default must never change: a StatefulSet with a new name gets new, empty volumes. */}}
{{- define "rookery.name" -}}
{{- if .Values.fullnameOverride }}{{ .Values.fullnameOverride }}
{{- else }}{{ .Release.Name }}{{ with .Values.nameOverride }}-{{ . }}{{ end }}{{ end -}}
{{- end -}}

{{/* Labels for pods. They leave out the chart's version, which would restart every pod. Selectors use only `app`, and can't change. */}}
{{- define "rookery.podLabels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end -}}

{{/* Flux appends +REVISION to the version, and a label can't have a plus sign. */}}
{{- define "rookery.labels" -}}
{{ include "rookery.podLabels" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* The StatefulSets, as a JSON array. Brokers come last. */}}
{{- define "rookery.sets" -}}
{{- $name := include "rookery.name" . -}}
{{- if .Values.controllers.separate -}}
  {{- $controllers := dict "name" (print $name "-controller") "isController" true "firstId" 1 -}}
  {{- $brokers := dict "name" (print $name "-broker") "isBroker" true "firstId" 11 -}}
  {{- list (merge $controllers .Values.controllers) (merge $brokers .Values.brokers) | toJson -}}
{{- else -}}
  {{- list (merge (dict "name" $name "isController" true "isBroker" true "firstId" 1) .Values.brokers) | toJson -}}
{{- end -}}
{{- end -}}

{{/* The security protocol of all listeners. */}}
{{- define "rookery.protocol" -}}
{{- if .Values.logins.secret }}SASL_{{ end }}{{ if .Values.tls.secret }}SSL{{ else }}PLAINTEXT{{ end -}}
{{- end -}}

{{/* The end of the controllers' host names. A wildcard in a certificate needs at least two labels after it. */}}
{{- define "rookery.controllerDomain" -}}
{{- (include "rookery.sets" . | fromJsonArray | first).name }}{{ if .Values.tls.secret }}.{{ .Release.Namespace }}.svc{{ end -}}
{{- end -}}

{{- define "rookery.voters" -}}
{{- $set := include "rookery.sets" . | fromJsonArray | first -}}
{{- range $i := until (int .Values.controllers.count) -}}
  {{- if $i }},{{ end }}{{ add1 $i }}@{{ $set.name }}-{{ $i }}.{{ include "rookery.controllerDomain" $ }}:9093
{{- end -}}
{{- end -}}

{{/* The values that are fixed at the install. Upgrades compare this text, so its form must never change. */}}
{{- define "rookery.quorum" -}}
{{ include "rookery.protocol" . }} {{ include "rookery.voters" . }}
{{- end -}}

{{/* The variables with the settings of one StatefulSet. Takes `root` and `set`. */}}
{{- define "rookery.settings" -}}
{{- $values := .root.Values -}}
{{- $protocol := include "rookery.protocol" .root -}}
{{- $roles := list -}}
{{- /* An empty host is every address, of IPv4 and IPv6. */ -}}
{{- $listeners := list -}}
{{- if .set.isBroker -}}
  {{- $roles = append $roles "broker" -}}
  {{- $listeners = append $listeners (print $protocol "://:9092") -}}
  {{- if $values.external.type }}{{ $listeners = append $listeners "EXTERNAL://:9094" }}{{ end -}}
{{- end -}}
{{- if .set.isController -}}
  {{- $roles = append $roles "controller" -}}
  {{- $listeners = append $listeners "CONTROLLER://:9093" -}}
{{- end -}}
{{- $own := dict
  "process.roles" (join "," $roles)
  "listeners" (join "," $listeners)
  "controller.listener.names" "CONTROLLER"
  "controller.quorum.voters" (include "rookery.voters" .root)
  "log.dirs" "/var/lib/rookery/data"
  "http.port" 9644
  "http.host" "::" -}}
{{- if or (ne $protocol "PLAINTEXT") $values.external.type -}}
  {{- $_ := set $own "listener.security.protocol.map" (printf "%[1]s:%[1]s,EXTERNAL:%[1]s,CONTROLLER:%[1]s" $protocol) -}}
  {{- if .set.isBroker }}{{ $_ := set $own "inter.broker.listener.name" $protocol }}{{ end -}}
{{- end -}}
{{- if $values.tls.secret -}}
  {{- $own = merge $own (dict
    "config.providers" "dir"
    "config.providers.dir.class" "org.apache.kafka.common.config.provider.DirectoryConfigProvider"
    "ssl.keystore.type" "PEM"
    "ssl.keystore.key" "${dir:/etc/rookery/tls:tls.key}"
    "ssl.keystore.certificate.chain" "${dir:/etc/rookery/tls:tls.crt}"
    "ssl.truststore.type" "PEM"
    "ssl.truststore.location" "/etc/rookery/tls/ca.crt") -}}
{{- end -}}
{{- $brokerCount := int $values.brokers.count -}}
{{- $defaults := dict "default.replication.factor" (min 3 $brokerCount) "min.insync.replicas" (ge $brokerCount 3 | ternary 2 1) -}}
{{- if $values.logins.secret -}}
  {{- $users := $values.logins.nodeUsers | default (list "node") -}}
  {{- $login := printf `org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="$(%s_PASSWORD)"` (first $users) (first $users | upper) -}}
  {{- /* The controllers must log in to each other before they can read the cluster's users. */ -}}
  {{- $accepted := "" -}}
  {{- range rest $users }}{{ $accepted = printf `%s user_%s="$(%s_PASSWORD)"` $accepted . (upper .) }}{{ end -}}
  {{- $_ := set $defaults "listener.name.controller.scram-sha-512.sasl.jaas.config" (print $login $accepted ";") -}}
  {{- $own = merge $own (dict
    "sasl.mechanism.controller.protocol" "SCRAM-SHA-512"
    "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer") -}}
  {{- if .set.isBroker -}}
    {{- $_ := set $own "sasl.mechanism.inter.broker.protocol" "SCRAM-SHA-512" -}}
    {{- $_ := set $defaults (printf "listener.name.%s.scram-sha-512.sasl.jaas.config" (lower $protocol)) (print $login ";") -}}
  {{- end -}}
  {{- $defaults = merge $defaults (dict "sasl.enabled.mechanisms" "SCRAM-SHA-512" "super.users" (print "User:admin;User:" (join ";User:" $users))) -}}
  {{- if not (or $values.console.secret ($values.metrics).secret) }}{{ $_ := set $defaults "http.hide.names" true }}{{ end -}}
{{- end -}}
{{- if $values.tiering.url -}}
  {{- $_ := set $own "remote.log.storage.system.enable" true -}}
  {{- range $key, $value := omit $values.tiering "secret" -}}
    {{- if $value }}{{ $_ := set $own (print "remote.log.storage." $key) $value }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- $derived := list "node.id" "advertised.listeners" ($values.zones | ternary "broker.rack" "") ($values.console.secret | empty | ternary "" "http.password") (($values.metrics).secret | empty | ternary "" "http.metrics.password") -}}
{{- range $key, $value := $values.settings -}}
  {{- if or (hasKey $own $key) (has $key $derived) }}{{ fail (printf "settings has %s, which the chart sets itself: remove it" $key) }}{{ end -}}
  {{- /* Helm reads a number as a float, and would write a large one with an exponent. Kafka's largest is rounded up. */ -}}
  {{- $number := toJson $value | replace "9223372036854776000" "9223372036854775807" -}}
  {{- $_ := set $defaults $key (kindIs "float64" $value | ternary $number $value) -}}
{{- end -}}
{{- range $key, $value := mergeOverwrite $defaults $own }}
- name: ROOKERY_{{ $key | replace "_" "__" | replace "-" "___" | replace "." "_" | upper }}
  value: {{ $value | toString | quote }}
{{- end -}}
{{- end -}}

{{/* The next three give commands in a pod the client settings of a secured cluster. */}}
{{- define "rookery.clientVariables" -}}
{{- if ne (include "rookery.protocol" .) "PLAINTEXT" }}
- name: ROOKERY_COMMAND_CONFIG
  value: /etc/rookery/client/client.properties
{{- end }}
{{- with .Values.logins.secret }}
- name: ADMIN_PASSWORD
  valueFrom:
    secretKeyRef: { name: {{ quote . }}, key: admin-password }
{{- end }}
{{- end -}}

{{- define "rookery.mounts" -}}
- name: tmp
  mountPath: /tmp
{{- if ne (include "rookery.protocol" .) "PLAINTEXT" }}
- name: client
  mountPath: /etc/rookery/client
{{- end }}
{{- if .Values.tls.secret }}
- name: tls
  mountPath: /etc/rookery/tls
{{- end }}
{{- end -}}

{{- define "rookery.volumes" -}}
- name: tmp
  emptyDir: {}
{{- if ne (include "rookery.protocol" .) "PLAINTEXT" }}
- name: client
  configMap: { name: {{ include "rookery.name" . }}-client }
{{- end }}
{{- with .Values.tls.secret }}
- name: tls
  secret: { secretName: {{ quote . }} }
{{- end }}
{{- end -}}

{{/* The fields that the nodes' pods share with the test's. */}}
{{- define "rookery.pod" -}}
# The variables of a Service named rookery-... look like settings.
enableServiceLinks: false
{{- /* An empty string removes a field too, because Helm 4.2 ignores a null in the values of a parent chart. */}}
{{- $context := dict }}
{{- range $key, $value := .Values.podSecurityContext }}
  {{- if toString $value }}{{ $_ := set $context $key $value }}{{ end }}
{{- end }}
securityContext:
  {{- toYaml $context | nindent 2 }}
{{- range $key := list "imagePullSecrets" "serviceAccountName" "nodeSelector" "tolerations" }}
{{- with get $.Values $key }}
{{ dict $key . | toYaml }}
{{- end }}
{{- end }}
volumes:
  {{- include "rookery.volumes" . | nindent 2 }}
{{- end -}}

{{- define "rookery.container" -}}
image: {{ quote .Values.image }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end -}}
