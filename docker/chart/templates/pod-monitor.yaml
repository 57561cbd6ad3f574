{{- if .Values.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.podMonitor.labels }}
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
      {{- with .Values.console.secret }}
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
        - { targetLabel: strimzi_io_cluster, replacement: {{ .Release.Name }} }
        - { targetLabel: strimzi_io_name, replacement: {{ .Release.Name }}-kafka }
        - { targetLabel: kubernetes_pod_name, sourceLabels: [__meta_kubernetes_pod_name] }
{{- end }}
