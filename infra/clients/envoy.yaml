# Routes requests on port 8001 to the app `web`. For the values to replace, see ops/guide/integrate/xds.md#envoy.
node: { id: proxy-1, cluster: proxies, locality: { region: iad } }
dynamic_resources:
  ads_config:
    api_type: GRPC
    grpc_services:
      - envoy_grpc: { cluster_name: patina }
        initial_metadata: [{ key: authorization, value: Bearer TOKEN }]
static_resources:
  clusters:
    - name: web
      type: EDS
      eds_cluster_config: { eds_config: { ads: {} } }
      connect_timeout: 1s
      # Otherwise Envoy uses dead machines once they are the majority.
      common_lb_config: { healthy_panic_threshold: { value: 0 } }
      # Lets Envoy avoid dead machines in the seconds before Patina has noticed them.
      outlier_detection:
        split_external_local_origin_errors: true
        consecutive_local_origin_failure: 1
        max_ejection_percent: 100
        interval: 1s
        base_ejection_time: 5s
        max_ejection_time: 30s
    - name: patina
      type: STRICT_DNS
      connect_timeout: 2s
      load_assignment:
        cluster_name: patina
        endpoints:
          - lb_endpoints: # Two workers of this region. Envoy keeps its lists while neither answers.
              - endpoint: { address: { socket_address: { address: iad-1.internal, port_value: 18000 } } }
              - endpoint: { address: { socket_address: { address: iad-2.internal, port_value: 18000 } } }
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          explicit_http_config: { http2_protocol_options: { connection_keepalive: { interval: 3s, timeout: 5s } } }
      transport_socket:
        name: tls
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
          common_tls_context:
            alpn_protocols: [h2]
            validation_context:
              trusted_ca: { filename: /etc/patina-client/iad.ca.crt }
  listeners:
    - address: { socket_address: { address: 127.0.0.1, port_value: 8001 } }
      filter_chains:
        - filters:
            - name: http
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: web
                http_filters:
                  - name: router
                    typed_config: { "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router }
                route_config:
                  virtual_hosts:
                    - name: web
                      domains: ["*"]
                      routes: [{ match: { prefix: / }, route: { cluster: web } }]
                      retry_policy:
                        retry_on: connect-failure
                        num_retries: 4
                        retry_priority:
                          name: next-region
                          typed_config:
                            "@type": type.googleapis.com/envoy.extensions.retry.priority.previous_priorities.v3.PreviousPrioritiesConfig
                            update_frequency: 2
