{{- if (.Values.networkPolicy).enabled }}
{{- $names := list }}
{{- range include "rookery.sets" . | fromJsonArray }}{{ $names = append $names .name }}{{ end }}
{{- $nodes := dict "matchExpressions" (list (dict "key" "app" "operator" "In" "values" $names)) | toJson }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "rookery.name" . }}
  labels:
    {{- include "rookery.labels" . | nindent 4 }}
spec:
  podSelector: {{ $nodes }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {{ $nodes }}
    - ports:
        - port: 9092
        {{- /* Clients also need the schema registry. */}}
        {{- range splitList "," (get .Values.settings "schema.registry.listeners" | toString) }}
        {{- with regexFind ":[0-9]+/?$" (trim .) }}
        - port: {{ trimAll ":/" . | atoi }}
        {{- end }}
        {{- end }}
      {{- with .Values.networkPolicy.clients }}
      from:
        {{- toYaml . | nindent 8 }}
        # The pod of `helm test`.
        - podSelector:
            matchLabels:
              {{- include "rookery.podLabels" $ | nindent 14 }}
      {{- end }}
    - ports: [{ port: 9644 }]
      {{- with .Values.networkPolicy.monitoring }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- if .Values.external.type }}
    - ports: [{ port: 9094 }]
    {{- end }}
{{- end }}
