# Every key of redpanda.yaml, with a harmless value. settings.py adds directories, addresses and ports.
redpanda:
  no_such_setting: 1
  admin: [{name: main}]
  admin_api_doc_dir: docs
  admin_api_tls: &tls
    - {name: main, enabled: false, cert_file: null, key_file: null, truststore_file: null, crl_file: null, require_client_auth: false}
  cloud_storage_cache_directory: cache
  coproc_supervisor_server: null
  crash_loop_limit: 5
  dashboard_dir: dashboard
  developer_mode: false
  emergency_disable_data_transforms: false
  empty_seed_starts_cluster: false
  enable_central_config: true
  fips_mode: disabled
  join_secret_file: null
  kafka_api: [{name: main, authentication_method: none}]
  kafka_api_tls: *tls
  memory_allocation_warning_threshold: 131073
  node_id_overrides: []
  openssl_config_file: null
  openssl_module_directory: null
  rack: a
  recovery_mode_enabled: false
  rpc_server_tls: {enabled: false, cert_file: null, key_file: null, truststore_file: null, crl_file: null, require_client_auth: false}
  storage_failure_injection_config_path: null
  storage_failure_injection_enabled: false
  upgrade_override_checks: false
  verbose_logging_timeout_sec_max: 60
schema_registry:
  api_doc_dir: docs
  mode_mutability: true
  schema_registry_api: [{name: main, authentication_method: none}]
  schema_registry_api_tls: *tls
  schema_registry_replication_factor: 1
schema_registry_client: {}
audit_log_client: {}
pandaproxy:
  api_doc_dir: docs
  client_cache_max_size: 10
  client_keep_alive: 1000
  consumer_instance_timeout_ms: 300000
  pandaproxy_api: [{name: main}]
  pandaproxy_api_tls: *tls
pandaproxy_client:
  broker_tls: null
  brokers: []
  client_identifier: proxy
  consumer_heartbeat_interval_ms: 500
  consumer_rebalance_timeout_ms: 10000
  consumer_request_max_bytes: 1048576
  consumer_request_min_bytes: 1
  consumer_request_timeout_ms: 100
  consumer_session_timeout_ms: 10000
  produce_ack_level: -1
  produce_batch_delay_ms: 100
  produce_batch_record_count: 1000
  produce_batch_size_bytes: 1048576
  produce_compression_type: none
  produce_shutdown_delay_ms: 0
  retries: 5
  retry_base_backoff_ms: 100
  sasl_mechanism: null
  scram_password: null
  scram_username: null
