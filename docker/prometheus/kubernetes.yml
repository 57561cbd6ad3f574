# Scrapes the pods of statefulset.yaml and statefulset-roles.yaml from inside Kubernetes, one cluster per namespace.
# Prometheus needs the right to list and watch pods. With the Prometheus Operator, use pod-monitor.yaml instead.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - rules/*.yml

scrape_configs:
  - job_name: kafka-broker
    basic_auth:
      username: prometheus
      # The nodes' http.metrics.password. Nodes without one ignore it. password_file reads it from a mounted Secret.
      password: change-me
    kubernetes_sd_configs:
      - role: pod
    relabel_configs:
      - action: keep
        source_labels: [__meta_kubernetes_pod_label_app, __meta_kubernetes_pod_container_port_name]
        regex: rookery(-broker|-controller)?;http
      # A pod keeps its name over a restart, but not its address.
      - { target_label: instance, source_labels: [__meta_kubernetes_pod_name] }
      # prometheus.yml explains the rest.
      - { target_label: env, source_labels: [__meta_kubernetes_namespace] }
      - { target_label: app, replacement: rookery }
      - { target_label: namespace, source_labels: [__meta_kubernetes_namespace] }
      - { target_label: container, replacement: kafka }
      - { target_label: strimzi_io_cluster, replacement: rookery }
      - { target_label: strimzi_io_name, replacement: rookery-kafka }
      - { target_label: kubernetes_pod_name, source_labels: [__meta_kubernetes_pod_name] }
