{{- /* Its name leaves out the name overrides, so that a change of those is refused too. */ -}}
# Kubernetes refuses a change of the values that are fixed at the install. Argo CD then applies nothing else.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ printf "%s-%s-quorum" .Release.Name .Chart.Name | lower | replace "_" "-" }}
  labels:
    {{- include "rookery.labels" . | nindent 4 }}
  annotations:
    argocd.argoproj.io/sync-wave: "-1"
immutable: true
data:
  quorum: {{ include "rookery.quorum" . }}
