# Scrapes the nodes of compose-three.yaml. For another cluster, change the targets, env and the password.
global:
  scrape_interval: 15s
  # The same as scrape_interval, so that the recording rules copy each sample once.
  evaluation_interval: 15s

rule_files:
  - rules/*.yml

scrape_configs:
  # Confluent's dashboards expect this job name. List every node once, whatever its roles.
  - job_name: kafka-broker
    basic_auth:
      username: prometheus
      # The nodes' http.metrics.password. Nodes without one ignore it. password_file keeps it out of this file.
      password: change-me
    static_configs:
      - targets: [rookery-1:9644, rookery-2:9644, rookery-3:9644]
        labels:
          # The cluster's name in dashboards and alerts. Each cluster needs its own.
          env: dev
    relabel_configs:
      # The rules select by this label, so they leave other programs' series alone.
      - { target_label: app, replacement: rookery }
      # Strimzi's dashboards filter on the rest. They expect a pod's name to start with its cluster's.
      - { target_label: namespace, source_labels: [env] }
      - { target_label: container, replacement: kafka }
      - { target_label: strimzi_io_cluster, replacement: rookery }
      - { target_label: strimzi_io_name, replacement: rookery-kafka }
      - target_label: kubernetes_pod_name
        source_labels: [__address__]
        regex: (?:rookery-)?(.+?)(?::9644)?
        replacement: rookery-$1
