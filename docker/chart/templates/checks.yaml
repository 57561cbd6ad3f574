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
{{- if and .zones (semverCompare "<1.35.0-0" $.Capabilities.KubeVersion.Version) -}}
  {{- fail (printf "zones=true needs Kubernetes 1.35, and this is %s" $.Capabilities.KubeVersion.Version) -}}
{{- end -}}
{{- end -}}
{{- $installed := dig "metadata" "annotations" "rookery/quorum" "" (lookup "v1" "Service" .Release.Namespace (print .Release.Name "-bootstrap")) -}}
{{- $wanted := print (include "rookery.protocol" .) " " (include "rookery.voters" .) -}}
{{- if and $installed (ne $installed $wanted) -}}
  {{- fail (printf "controllers, tls and logins are fixed at the install. The cluster has '%s', and these values give '%s'" $installed $wanted) -}}
{{- end -}}
