{{- $values := .Values }}
{{- $nodeUsers := $values.logins.nodeUsers | default (list "node") }}
{{- range include "rookery.sets" . | fromJsonArray }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .name }}
  labels:
    {{- include "rookery.labels" $ | nindent 4 }}
spec:
  # Two of three are a quorum, and take records.
  maxUnavailable: 1
  selector:
    matchLabels:
      app: {{ .name }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .name }}
  labels:
    {{- include "rookery.labels" $ | nindent 4 }}
spec:
  serviceName: {{ .name }}
  replicas: {{ .count }}
  # No pod is ready without a quorum, so the first must not hold up the others.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: {{ .name }}
  template:
    metadata:
      labels:
        app: {{ .name }}
        {{- include "rookery.podLabels" $ | nindent 8 }}
        app.kubernetes.io/component: {{ if .isBroker }}broker{{ else }}controller{{ end }}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9644"
    spec:
      {{- include "rookery.pod" $ | nindent 6 }}
      # The preStop hook's wait, and two minutes to stop.
      terminationGracePeriodSeconds: 420
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app: {{ .name }}
      {{- if $values.zones }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              app: {{ .name }}
      {{- end }}
      containers:
        - name: rookery
          {{- include "rookery.container" $ | nindent 10 }}
          resources:
            {{- toYaml .resources | nindent 12 }}
          command:
            - sh
            - -ec
            - |
              ordinal=${HOSTNAME##*-}
              export ROOKERY_NODE_ID=$((ordinal + {{ .firstId }}))
              {{- if .isBroker }}
              export ROOKERY_ADVERTISED_LISTENERS={{ include "rookery.protocol" $ }}://$HOSTNAME.{{ .name }}.$POD_NAMESPACE.svc:9092
              {{- with $values.external }}{{ if .type }},EXTERNAL://{{ replace "{id}" "${ROOKERY_NODE_ID}" .host }}:
              {{- if eq .type "NodePort" }}$((ordinal + {{ .port }})){{ else }}{{ .port }}{{ end }}{{ end }}{{ end }}
              {{- else }}
              export ROOKERY_ADVERTISED_LISTENERS=CONTROLLER://$HOSTNAME.{{ include "rookery.controllerDomain" $ }}:9093
              {{- end }}
              {{- if and .isBroker .isController }}
              # Pods after the voters are only brokers.
              if [ "$ordinal" -ge {{ $values.controllers.count }} ]; then
                export ROOKERY_PROCESS_ROLES=broker ROOKERY_LISTENERS="${ROOKERY_LISTENERS%,CONTROLLER:*}"
              fi
              {{- end }}
              {{- if and .isBroker $values.zones }}
              : "${ROOKERY_BROKER_RACK:?the pod has no label topology.kubernetes.io/zone}"
              {{- end }}
              {{- if $values.logins.secret }}
              case {{ range $nodeUsers }}${{ upper . }}_PASSWORD{{ end }}$ADMIN_PASSWORD in *[\"\\[:space:]]*)
                echo 'The passwords of logins.secret must have no double quote, backslash or white space' >&2; exit 2
              esac
              {{- end }}
              # A rescue is tried once. The time limit also protects a volume that is restored without the mark.
              case " $RESCUE_PODS " in *" $HOSTNAME "*)
                age=$((`date +%s` - RESCUE_TIME)) mark=/var/lib/rookery/rescue-$RESCUE_TIME
                if [ -e "$mark" ] || [ "${age#-}" -gt 3600 ]; then
                  echo "No rescue: rescue.time=$RESCUE_TIME was used already, or is not within an hour of now" >&2
                else
                  touch "$mark" && sync "$mark" "${mark%/*}" && rookery quorum rescue $RESCUE_OPTIONS || echo 'The rescue failed' >&2
                fi
              esac
              exec rookery start
          envFrom:
            - configMapRef: { name: {{ include "rookery.name" $ }}-rescue, optional: true }
          {{- with $values.tiering.secret }}
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          env:
            # Clients in other namespaces need it in the advertised name.
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            {{- if and .isBroker $values.zones }}
            - name: ROOKERY_BROKER_RACK
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            {{- end }}
            {{- if $values.fitMemoryToRequest }}
            - name: ROOKERY_NODE_MEMORY_BYTES
              valueFrom:
                resourceFieldRef:
                  resource: requests.memory
            {{- end }}
            {{- with include "rookery.clientVariables" $ }}{{ trim . | nindent 12 }}{{ end }}
            {{- with $values.logins.secret }}
            {{- range $nodeUsers }}
            - name: {{ upper . }}_PASSWORD
              valueFrom:
                secretKeyRef: { name: {{ quote $values.logins.secret }}, key: {{ . }}-password }
            {{- end }}
            - name: ROOKERY_USERS
              value: "admin=$(ADMIN_PASSWORD){{ range $nodeUsers }}\n{{ . }}=$({{ upper . }}_PASSWORD){{ end }}"
            {{- end }}
            {{- with $values.console.secret }}
            - name: ROOKERY_HTTP_PASSWORD
              valueFrom:
                secretKeyRef: { name: {{ quote . }}, key: password }
            {{- end }}
            {{- with ($values.metrics).secret }}
            - name: ROOKERY_HTTP_METRICS_PASSWORD
              valueFrom:
                secretKeyRef: { name: {{ quote . }}, key: password }
            {{- end }}
            {{- include "rookery.settings" (dict "root" $ "set" .) | trim | nindent 12 }}
          ports:
            {{- if .isBroker }}
            - name: kafka
              containerPort: 9092
            {{- end }}
            {{- if .isController }}
            - name: controller
              containerPort: 9093
            {{- end }}
            - name: http
              containerPort: 9644
          # Not /readyz?rolling: with one pod down, that would mark all others as not ready.
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          # Passes during recovery and without a quorum, so no startup probe is needed.
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 12
            terminationGracePeriodSeconds: 30
          # In a rollout or a drain, the pod keeps serving until the one restarted before it has caught up.
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - |
                    rookery health --wait 10 || exit 1
                    for round in `seq 27`; do
                      rookery health --rolling --wait 10 && exit
                      # An uninstall removes the Service, and leaves no pod to wait for. A failure of DNS has another code.
                      # With the Service's absolute name, the cluster's DNS needs no upstream server to answer.
                      node -e 'dns.lookup(process.argv[1], (error) => process.exit(error?.code === "ENOTFOUND" ? 0 : 1))' `hostname -d`. && exit
                    done
                    exit 1
          volumeMounts:
            - name: data
              mountPath: /var/lib/rookery
            {{- include "rookery.mounts" $ | nindent 12 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $values.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .storage }}
{{- end }}
