{{- $sets := include "rookery.sets" . | fromJsonArray }}
{{- $brokers := last $sets }}
{{- range $sets }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .name }}
  labels:
    {{- include "rookery.labels" $ | nindent 4 }}
spec:
  # Names of single pods. A new cluster forms before any pod is ready, so the names must resolve by then.
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: {{ .name }}
  ports:
    {{- if .isBroker }}
    - name: kafka
      port: 9092
    {{- end }}
    {{- if .isController }}
    - name: controller
      port: 9093
    {{- end }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "rookery.name" . }}-bootstrap
  labels:
    {{- include "rookery.labels" $ | nindent 4 }}
  annotations:
    # The chart refuses an upgrade that would change it.
    rookery/quorum: {{ include "rookery.quorum" . }}
spec:
  selector:
    app: {{ $brokers.name }}
  ports:
    - name: kafka
      port: 9092
{{- if .Values.console.secret }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "rookery.name" . }}-console
  labels:
    {{- include "rookery.labels" $ | nindent 4 }}
spec:
  # Only the node at which a browser has signed in knows its session, which lasts 12 hours.
  sessionAffinity: ClientIP
  sessionAffinityConfig:
    clientIP:
      timeoutSeconds: 43200
  selector:
    app: {{ $brokers.name }}
  ports:
    - name: http
      port: 9644
{{- end }}
{{- $external := .Values.external }}
{{- range $i := until ($external.type | empty | ternary 0 (int $brokers.count)) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $brokers.name }}-{{ $i }}-external
  labels:
    {{- include "rookery.labels" $ | nindent 4 }}
  {{- with $external.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ $key }}: {{ replace "{id}" (add $brokers.firstId $i | toString) $value | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $external.type }}
  # The cluster's metadata decides which brokers the clients use.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $brokers.name }}-{{ $i }}
  ports:
    - name: kafka
      port: {{ $external.port }}
      targetPort: 9094
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.port $i }}
      {{- end }}
{{- end }}
