# Names and labels for the dashboards of Confluent's jmx-monitoring-stacks. Needs jvm.yml.
groups:
  - name: rookery-confluent-brokers
    rules:
      # The panels add brokers up by dropping `instance`, so no other label may differ between brokers.
      - record: kafka_server_brokertopicmetrics_bytesinpersec
        expr: sum by (job, env, instance, topic) (kafka_server_brokertopicmetrics_bytesinpersec_total{app="rookery"})
      - record: kafka_server_brokertopicmetrics_bytesoutpersec
        expr: sum by (job, env, instance, topic) (kafka_server_brokertopicmetrics_bytesoutpersec_total{app="rookery"})
      - record: kafka_server_brokertopicmetrics_messagesinpersec
        expr: sum by (job, env, instance, topic) (kafka_server_brokertopicmetrics_messagesinpersec_total{app="rookery"})
      - record: kafka_server_brokertopicmetrics_totalproducerequestspersec
        expr: sum by (job, env, instance, topic) (kafka_server_brokertopicmetrics_totalproducerequestspersec_total{app="rookery"})
      - record: kafka_server_brokertopicmetrics_totalfetchrequestspersec
        expr: sum by (job, env, instance, topic) (kafka_server_brokertopicmetrics_totalfetchrequestspersec_total{app="rookery"})
      - record: kafka_server_brokertopicmetrics_failedproducerequestspersec
        expr: sum by (job, env, instance, topic) (kafka_server_brokertopicmetrics_failedproducerequestspersec_total{app="rookery"})
      - record: kafka_server_brokertopicmetrics_failedfetchrequestspersec
        expr: sum by (job, env, instance, topic) (kafka_server_brokertopicmetrics_failedfetchrequestspersec_total{app="rookery"})

      - record: kafka_server_replicamanager_isrshrinkspersec
        expr: kafka_server_replicamanager_isrshrinkspersec_total{app="rookery"}
      - record: kafka_server_replicamanager_isrexpandspersec
        expr: kafka_server_replicamanager_isrexpandspersec_total{app="rookery"}
      - record: kafka_network_requestmetrics_requestspersec
        expr: kafka_network_requestmetrics_requestspersec_total{app="rookery"}
      - record: kafka_server_fetchsessioncache_incrementalfetchsessionevictionspersec
        expr: kafka_server_fetchsessioncache_incrementalfetchsessionevictionspersec_total{app="rookery"}
      - record: kafka_network_requestmetrics_errorspersec
        expr: label_join(kafka_network_requestmetrics_errorspersec_total{app="rookery"}, "hostname", "", "instance")
      - record: kafka_server_kafkarequesthandlerpool_requesthandleravgidlepercent_oneminuterate
        expr: avg_over_time(kafka_server_kafkarequesthandlerpool_requesthandleravgidlepercent_total{app="rookery"}[1m])
      - record: kafka_server_socketservermetrics_connection_count
        expr: kafka_server_socket_server_metrics_connection_count{app="rookery"}
      - record: kafka_server_socketservermetrics_connection_creation_rate
        expr: kafka_server_socket_server_metrics_connection_creation_rate{app="rookery"}
      - record: kafka_server_socketservermetrics_connection_close_rate
        expr: kafka_server_socket_server_metrics_connection_close_rate{app="rookery"}
      - record: kafka_server_socketservermetrics_connections
        expr: >-
          label_join(label_join(kafka_server_socket_server_metrics_connections{app="rookery"},
          "client_software_name", "", "clientSoftwareName"), "client_software_version", "", "clientSoftwareVersion")
      - record: kafka_server_replicafetchermanager_maxlag
        expr: sum by (job, env, instance) (kafka_server_replicafetchermanager_maxlag{app="rookery"})
        labels: { clientid: Replica }
      - record: kafka_server_replicafetchermanager_minfetchrate
        expr: sum by (job, env, instance) (kafka_server_replicafetchermanager_minfetchrate{app="rookery"})
        labels: { clientid: Replica }

  # The dashboards expect controllers in a job of their own, but a node can have both roles. These rules copy a
  # controller's series into that job. The copies lack `app` and Strimzi's labels, so no rule or panel counts them twice.
  - name: rookery-confluent-controllers
    rules:
      - record: rookery:controller
        expr: group by (env, instance) (kafka_controller_kafkacontroller_activecontrollercount{app="rookery"})
      - record: kafka_controller_kafkacontroller_activecontrollercount
        expr: sum by (env, instance) (kafka_controller_kafkacontroller_activecontrollercount{app="rookery"})
        labels: { job: kafka-controller }
      - record: kafka_controller_kafkacontroller_activebrokercount
        expr: sum by (env, instance) (kafka_controller_kafkacontroller_activebrokercount{app="rookery"})
        labels: { job: kafka-controller }
      - record: kafka_controller_kafkacontroller_fencedbrokercount
        expr: sum by (env, instance) (kafka_controller_kafkacontroller_fencedbrokercount{app="rookery"})
        labels: { job: kafka-controller }
      - record: kafka_controller_kafkacontroller_globaltopiccount
        expr: sum by (env, instance) (kafka_controller_kafkacontroller_globaltopiccount{app="rookery"})
        labels: { job: kafka-controller }
      - record: kafka_controller_kafkacontroller_globalpartitioncount
        expr: sum by (env, instance) (kafka_controller_kafkacontroller_globalpartitioncount{app="rookery"})
        labels: { job: kafka-controller }
      - record: kafka_controller_kafkacontroller_preferredreplicaimbalancecount
        expr: sum by (env, instance) (kafka_controller_kafkacontroller_preferredreplicaimbalancecount{app="rookery"})
        labels: { job: kafka-controller }
      - record: kafka_controller_controllerstats_uncleanleaderelectionspersec
        expr: sum by (env, instance) (kafka_controller_controllerstats_uncleanleaderelectionspersec_total{app="rookery"})
        labels: { job: kafka-controller }
      - record: kafka_controller_controllereventmanager_eventqueuetimems
        expr: sum by (env, instance, quantile) (kafka_controller_controllereventmanager_eventqueuetimems{app="rookery"})
        labels: { job: kafka-controller }
      - record: kafka_controller_controllereventmanager_eventqueueprocessingtimems
        expr: sum by (env, instance, quantile) (kafka_controller_controllereventmanager_eventqueueprocessingtimems{app="rookery"})
        labels: { job: kafka-controller }
      - record: kafka_server_raft_metrics_current_leader
        expr: >-
          sum by (env, instance) (kafka_server_raft_metrics_current_leader{app="rookery"})
          and on (env, instance) rookery:controller
        labels: { job: kafka-controller }
      - record: kafka_server_raft_metrics_current_epoch
        expr: >-
          sum by (env, instance) (kafka_server_raft_metrics_current_epoch{app="rookery"})
          and on (env, instance) rookery:controller
        labels: { job: kafka-controller }
      - record: kafka_server_raft_metrics_high_watermark
        expr: >-
          sum by (env, instance) (kafka_server_raft_metrics_high_watermark{app="rookery"})
          and on (env, instance) rookery:controller
        labels: { job: kafka-controller }
      - record: kafka_server_raft_metrics_append_records_rate
        expr: >-
          sum by (env, instance) (kafka_server_raft_metrics_append_records_rate{app="rookery"})
          and on (env, instance) rookery:controller
        labels: { job: kafka-controller }
      - record: kafka_server_raft_metrics_fetch_records_rate
        expr: >-
          sum by (env, instance) (kafka_server_raft_metrics_fetch_records_rate{app="rookery"})
          and on (env, instance) rookery:controller
        labels: { job: kafka-controller }
      - record: kafka_server_raft_metrics_commit_latency_avg
        expr: >-
          sum by (env, instance) (kafka_server_raft_metrics_commit_latency_avg{app="rookery"})
          and on (env, instance) rookery:controller
        labels: { job: kafka-controller }
      - record: kafka_server_raft_metrics_election_latency_max
        expr: >-
          sum by (env, instance) (kafka_server_raft_metrics_election_latency_max{app="rookery"})
          and on (env, instance) rookery:controller
        labels: { job: kafka-controller }
      - record: process_cpu_seconds_total
        expr: >-
          sum by (env, instance) (process_cpu_seconds_total{app="rookery"})
          and on (env, instance) rookery:controller
        labels: { job: kafka-controller }
      - record: jvm_memory_used_bytes
        expr: >-
          sum by (env, instance, area) (jvm_memory_used_bytes{app="rookery"})
          and on (env, instance) rookery:controller
        labels: { job: kafka-controller }
      - record: jvm_memory_bytes_max
        expr: >-
          sum by (env, instance, area) (jvm_memory_bytes_max{app="rookery"})
          and on (env, instance) rookery:controller
        labels: { job: kafka-controller }
      - record: jvm_gc_collection_seconds_sum
        expr: >-
          sum by (env, instance, gc) (jvm_gc_collection_seconds_sum{app="rookery"})
          and on (env, instance) rookery:controller
        labels: { job: kafka-controller }
