{{- /* The rules that the schema can't express. */ -}}
{{- with .Values -}}
{{- if and (not .controllers.separate) (lt (int .brokers.count) (int .controllers.count)) -}}
  {{- fail (printf "brokers.count=%v is below controllers.count=%v, and the first brokers are the controllers: lower controllers.count, or set controllers.separate=true" .brokers.count .controllers.count) -}}
{{- end -}}
{{- if ne (empty .external.type) (empty .external.host) -}}
  {{- fail "external.type and external.host need each other" -}}
{{- end -}}
{{- if and (eq .external.type "LoadBalancer") (gt (int .brokers.count) 1) (not (contains "{id}" .external.host)) -}}
  {{- fail (printf "external.host=%s needs {id}, because each broker has its own load balancer" .external.host) -}}
{{- end -}}
{{- if and (not .tiering.url) (or .tiering.endpoint .tiering.region .tiering.secret) -}}
  {{- fail "The other values of tiering need tiering.url" -}}
{{- end -}}
{{- if and (not (.networkPolicy).enabled) (or (.networkPolicy).clients (.networkPolicy).monitoring) -}}
  {{- fail "The other values of networkPolicy need networkPolicy.enabled=true" -}}
{{- end -}}
{{- range $user := without (.logins.nodeUsers | default list) "node" -}}
  {{- if not $.Values.logins.secret }}{{ fail "logins.nodeUsers needs logins.secret" }}{{ end -}}
  {{- with get $.Values.settings "super.users" -}}
    {{- if not (has (print "User:" $user) (nospace . | splitList ";")) }}{{ fail (printf "settings has super.users, so add User:%s to it" $user) }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- if and .zones (semverCompare "<1.35.0-0" $.Capabilities.KubeVersion.Version) -}}
  {{- fail (printf "zones=true needs Kubernetes 1.35, and this is %s" $.Capabilities.KubeVersion.Version) -}}
{{- end -}}
{{- end -}}
{{- $name := include "rookery.name" . -}}
{{- $sets := include "rookery.sets" . | fromJsonArray -}}
{{- if .Values.fitMemoryToRequest -}}
  {{- if hasKey .Values.settings "node.memory.bytes" -}}
    {{- fail "fitMemoryToRequest sets node.memory.bytes, so remove it from settings" -}}
  {{- end -}}
  {{- range $sets -}}
    {{- /* Kubernetes takes a limit for the missing request. */ -}}
    {{- if not (or (dig "requests" "memory" "" .resources) (dig "limits" "memory" "" .resources)) -}}
      {{- fail (printf "fitMemoryToRequest needs %s.resources.requests.memory" (empty .isBroker | ternary "controllers" "brokers")) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- $external := .Values.external -}}
{{- $lastExternal := printf "%s-%d-external" (last $sets).name (sub .Values.brokers.count 1) -}}
{{- /* Kubernetes adds 11 characters to a StatefulSet's name for a label of its pods, and creates no pod if that exceeds 63. */ -}}
{{- $excess := max (sub (len (first $sets).name) 52) (empty $external.type | ternary -63 (sub (len $lastExternal) 63)) -}}
{{- if or (gt $excess 0) (not (regexMatch "^[a-z0-9]([a-z0-9-]*[a-z0-9])?$" $name)) -}}
  {{- fail (printf "The name %s must have at most %d lower-case letters, digits and hyphens: set fullnameOverride" $name (sub (len $name) $excess)) -}}
{{- end -}}
{{- /* A cluster that has accepted the ports before has another range. */ -}}
{{- if and (eq $external.type "NodePort") (not (lookup "v1" "Service" .Release.Namespace (print (last $sets).name "-0-external"))) -}}
  {{- $range := $external.nodePortRange | default "30000-32767" -}}
  {{- $ends := splitList "-" $range -}}
  {{- if or (lt (int $external.port) (first $ends | int)) (gt (add $external.port .Values.brokers.count -1) (last $ends | int)) -}}
    {{- fail (printf "external.port=%v: with NodePort the brokers' ports must lie in external.nodePortRange=%s, such as 30094" $external.port $range) -}}
  {{- end -}}
{{- end -}}
{{- /* These guards need `lookup`, which finds nothing under Argo CD and `helm template`. There quorum.yaml refuses. */ -}}
{{- $installed := dig "metadata" "annotations" "rookery/quorum" "" (lookup "v1" "Service" .Release.Namespace (print $name "-bootstrap")) -}}
{{- if and .Release.IsUpgrade (not $installed) -}}
  {{- range (lookup "v1" "Service" .Release.Namespace "").items -}}
    {{- $isOwn := eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" .) $.Release.Name -}}
    {{- $isThisChart := eq (dig "metadata" "labels" "app.kubernetes.io/name" $.Chart.Name .) $.Chart.Name -}}
    {{- if and $isOwn $isThisChart (dig "metadata" "annotations" "rookery/quorum" "" .) -}}
      {{- fail (printf "The name is fixed at the install, because %s would get new, empty volumes. Set fullnameOverride=%s" $name (trimSuffix "-bootstrap" .metadata.name)) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- $wanted := include "rookery.quorum" . -}}
{{- if and $installed (ne $installed $wanted) -}}
  {{- fail (printf "controllers, tls and logins are fixed at the install. The cluster has '%s', and these values give '%s'" $installed $wanted) -}}
{{- end -}}
