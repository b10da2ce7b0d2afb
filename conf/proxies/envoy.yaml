# Envoy in front of three servers: the HTTP API and the console below /quorate/, and gRPC, all on port 443.
# Start it with `envoy -c envoy.yaml`. See docs/operating/proxies.md.

static_resources:
  listeners:
  - address: { socket_address: { address: 0.0.0.0, port_value: 443 } }
    filter_chains:
    - transport_socket:
        name: tls
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
          common_tls_context:
            alpn_protocols: [h2, http/1.1]
            tls_certificates:
            - certificate_chain: { filename: /etc/quorate/proxy.pem }
              private_key: { filename: /etc/quorate/proxy.pem }
      filters:
      - name: http
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          stat_prefix: quorate
          http_filters:
          - name: router
            typed_config: { "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router }
          route_config:
            virtual_hosts:
            - name: quorate
              domains: ["*"]
              # If a server refuses the connection, the next one gets the request.
              retry_policy:
                retry_on: connect-failure
                num_retries: 2
                host_selection_retry_max_attempts: 3
                retry_host_predicate:
                - name: previous_hosts
                  typed_config:
                    "@type": type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate
              routes:
              - match: { path: /quorate }
                redirect: { path_redirect: /quorate/ }
              - match: { prefix: /quorate/ }
                route:
                  cluster: quorate_http
                  prefix_rewrite: /
                  # By default, event streams and long polls end after 15 s.
                  timeout: 0s
                  # For backups and restores of much data.
                  idle_timeout: 600s
              - match: { prefix: /, grpc: {} }
                route:
                  cluster: quorate_grpc
                  timeout: 0s
                  # Watches can be quiet for a long time.
                  idle_timeout: 0s

  clusters:
  - name: quorate_http
    type: STRICT_DNS
    dns_lookup_family: V4_PREFERRED
    connect_timeout: 1s
    load_assignment:
      cluster_name: quorate_http
      endpoints:
      - lb_endpoints:
        - endpoint: { address: { socket_address: { address: a.example, port_value: 7180 } } }
        - endpoint: { address: { socket_address: { address: b.example, port_value: 7180 } } }
        - endpoint: { address: { socket_address: { address: c.example, port_value: 7180 } } }
    health_checks:
    - http_health_check: { path: /readyz }
      timeout: 5s
      interval: 2s
      no_traffic_interval: 2s
      unhealthy_threshold: 3
      healthy_threshold: 1
    # Each open stream counts. The default is 1,024.
    circuit_breakers: &limits
      thresholds: [{ max_connections: 30000, max_requests: 30000, max_retries: 1000 }]
    transport_socket: &tls
      name: tls
      typed_config:
        "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
        common_tls_context:
          tls_params: { tls_maximum_protocol_version: TLSv1_3 }
          validation_context:
            trusted_ca: { filename: /etc/quorate/ca.pem }
            match_typed_subject_alt_names: [{ san_type: DNS, matcher: { exact: quorate.internal } }]
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        explicit_http_config: { http_protocol_options: {} }
        # Envoy has to close an idle connection before the server does. The default is an hour.
        common_http_protocol_options: { idle_timeout: 600s }

  - name: quorate_grpc
    type: STRICT_DNS
    dns_lookup_family: V4_PREFERRED
    connect_timeout: 1s
    load_assignment:
      cluster_name: quorate_grpc
      endpoints:
      - lb_endpoints:
        - endpoint: { address: { socket_address: { address: a.example, port_value: 7181 } } }
        - endpoint: { address: { socket_address: { address: b.example, port_value: 7181 } } }
        - endpoint: { address: { socket_address: { address: c.example, port_value: 7181 } } }
    health_checks:
    - grpc_health_check: {}
      timeout: 5s
      interval: 2s
      no_traffic_interval: 2s
      unhealthy_threshold: 3
      healthy_threshold: 1
    circuit_breakers: *limits
    transport_socket: *tls
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        explicit_http_config:
          # The streams of a host that has died end, so that their clients continue at another server before their
          # sessions expire.
          http2_protocol_options: { connection_keepalive: { interval: 1s, timeout: 2s } }
