{{- if .Values.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "rookery.name" . }}
  labels: {{ merge (dict) .Values.podMonitor.labels (include "rookery.labels" . | fromYaml) | toJson }}
spec:
  selector:
    matchExpressions:
      - key: app
        operator: In
        values:
          {{- range include "rookery.sets" . | fromJsonArray }}
          - {{ .name }}
          {{- end }}
  podMetricsEndpoints:
    - port: http
      {{- with or (.Values.metrics).secret .Values.console.secret }}
      authorization:
        credentials: { name: {{ quote . }}, key: password }
      {{- end }}
      # The labels that the alerts and dashboards expect. docker/prometheus/prometheus.yml explains them.
      relabelings:
        - { targetLabel: job, replacement: kafka-broker }
        - { targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
        - { targetLabel: env, sourceLabels: [__meta_kubernetes_namespace] }
        - { targetLabel: app, replacement: rookery }
        - { targetLabel: namespace, sourceLabels: [__meta_kubernetes_namespace] }
        - { targetLabel: container, replacement: kafka }
        - { targetLabel: strimzi_io_cluster, replacement: {{ include "rookery.name" . }} }
        - { targetLabel: strimzi_io_name, replacement: {{ include "rookery.name" . }}-kafka }
        - { targetLabel: kubernetes_pod_name, sourceLabels: [__meta_kubernetes_pod_name] }
{{- end }}
