# kubernetes.yml for the Prometheus Operator. Apply it in the cluster's namespace, with the labels that your
# Prometheus's podMonitorSelector asks for.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: rookery
spec:
  selector:
    matchExpressions:
      - { key: app, operator: In, values: [rookery, rookery-broker, rookery-controller] }
  podMetricsEndpoints:
    - port: http
      # If the nodes have an http.password, name the Secret that holds it:
      # authorization:
      #   credentials: { name: rookery-http, key: password }
      relabelings:
        - { targetLabel: job, replacement: kafka-broker }
        - { targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
        - { targetLabel: env, sourceLabels: [__meta_kubernetes_namespace] }
        - { targetLabel: app, replacement: rookery }
        - { targetLabel: namespace, sourceLabels: [__meta_kubernetes_namespace] }
        - { targetLabel: container, replacement: kafka }
        - { targetLabel: strimzi_io_cluster, replacement: rookery }
        - { targetLabel: strimzi_io_name, replacement: rookery-kafka }
        - { targetLabel: kubernetes_pod_name, sourceLabels: [__meta_kubernetes_pod_name] }
