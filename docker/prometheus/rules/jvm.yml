# Node's memory, garbage collection and threads under the JVM's names. Strimzi's and Confluent's dashboards read them.
groups:
  - name: rookery-jvm
    rules:
      - record: jvm_memory_used_bytes
        expr: nodejs_heap_size_used_bytes{app="rookery"}
        labels: { area: heap }
      # Mostly buffers with records.
      - record: jvm_memory_used_bytes
        expr: nodejs_external_memory_bytes{app="rookery"}
        labels: { area: nonheap }
      - record: jvm_memory_max_bytes
        expr: nodejs_heap_size_limit_bytes{app="rookery"}
        labels: { area: heap }
      - record: jvm_gc_collection_seconds_sum
        expr: sum without (kind) (label_join(nodejs_gc_duration_seconds_sum{app="rookery"}, "gc", "", "kind"))
      - record: jvm_gc_collection_seconds_count
        expr: sum without (kind) (label_join(nodejs_gc_duration_seconds_count{app="rookery"}, "gc", "", "kind"))
      - record: jvm_threads_current
        expr: process_threads{app="rookery"}
      # Names of older JMX exporters.
      - record: jvm_memory_bytes_used
        expr: jvm_memory_used_bytes{app="rookery"}
      - record: jvm_memory_bytes_max
        expr: jvm_memory_max_bytes{app="rookery"}
