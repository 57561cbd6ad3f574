# Names for Strimzi's JMX exporter dashboards. Its metrics reporter dashboards don't need this file.
groups:
  - name: rookery-strimzi-jmx
    rules:
      - record: kafka_server_brokertopicmetrics_bytesin_total
        expr: kafka_server_brokertopicmetrics_bytesinpersec_total{app="rookery"}
      - record: kafka_server_brokertopicmetrics_bytesout_total
        expr: kafka_server_brokertopicmetrics_bytesoutpersec_total{app="rookery"}
      - record: kafka_server_brokertopicmetrics_messagesin_total
        expr: kafka_server_brokertopicmetrics_messagesinpersec_total{app="rookery"}
      - record: kafka_server_brokertopicmetrics_totalproducerequests_total
        expr: kafka_server_brokertopicmetrics_totalproducerequestspersec_total{app="rookery"}
      - record: kafka_server_brokertopicmetrics_totalfetchrequests_total
        expr: kafka_server_brokertopicmetrics_totalfetchrequestspersec_total{app="rookery"}
      - record: kafka_server_brokertopicmetrics_failedproducerequests_total
        expr: kafka_server_brokertopicmetrics_failedproducerequestspersec_total{app="rookery"}
      - record: kafka_server_brokertopicmetrics_failedfetchrequests_total
        expr: kafka_server_brokertopicmetrics_failedfetchrequestspersec_total{app="rookery"}
      - record: kafka_server_replicamanager_isrshrinks_total
        expr: kafka_server_replicamanager_isrshrinkspersec_total{app="rookery"}
      - record: kafka_server_replicamanager_isrexpands_total
        expr: kafka_server_replicamanager_isrexpandspersec_total{app="rookery"}
      - record: kafka_network_requestmetrics_requests_total
        expr: kafka_network_requestmetrics_requestspersec_total{app="rookery"}
      - record: kafka_network_requestmetrics_errors_total
        expr: kafka_network_requestmetrics_errorspersec_total{app="rookery"}
      - record: kafka_controller_controllerstats_uncleanleaderelections_total
        expr: kafka_controller_controllerstats_uncleanleaderelectionspersec_total{app="rookery"}
      - record: kafka_network_socketserver_networkprocessoravgidle_percent
        expr: kafka_network_socketserver_networkprocessoravgidlepercent{app="rookery"}
      - record: kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent
        expr: kafka_server_kafkarequesthandlerpool_requesthandleravgidlepercent_total{app="rookery"}
      - record: kafka_server_raftmetrics_current_leader
        expr: kafka_server_raft_metrics_current_leader{app="rookery"}
      - record: kafka_server_raftmetrics_current_epoch
        expr: kafka_server_raft_metrics_current_epoch{app="rookery"}
      - record: kafka_server_raftmetrics_high_watermark
        expr: kafka_server_raft_metrics_high_watermark{app="rookery"}
      - record: kafka_server_raftmetrics_append_records_rate
        expr: kafka_server_raft_metrics_append_records_rate{app="rookery"}
      - record: kafka_server_raftmetrics_fetch_records_rate
        expr: kafka_server_raft_metrics_fetch_records_rate{app="rookery"}
      - record: kafka_server_raftmetrics_commit_latency_avg
        expr: kafka_server_raft_metrics_commit_latency_avg{app="rookery"}
      - record: kafka_server_raftmetrics_current_vote
        expr: kafka_server_raft_metrics_current_vote{app="rookery"}
      - record: kafka_server_raftmetrics_log_end_offset
        expr: kafka_server_raft_metrics_log_end_offset{app="rookery"}
      - record: kafka_server_raftmetrics_current_state
        expr: kafka_server_raft_metrics_current_state_info{app="rookery"}
      - record: kafka_server_raftchannelmetrics_incoming_byte_total
        expr: kafka_server_raft_channel_metrics_incoming_byte{app="rookery"}
      - record: kafka_server_raftchannelmetrics_outgoing_byte_total
        expr: kafka_server_raft_channel_metrics_outgoing_byte{app="rookery"}
      - record: kafka_server_raftchannelmetrics_request_total
        expr: kafka_server_raft_channel_metrics_request{app="rookery"}
      - record: kafka_server_raftchannelmetrics_response_total
        expr: kafka_server_raft_channel_metrics_response{app="rookery"}
