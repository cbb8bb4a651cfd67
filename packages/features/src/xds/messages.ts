/**
 * Encodes and decodes the protobuf messages of xDS version 3, through which Envoy and gRPC clients discover endpoints.
 * Envoy's full API has megabytes of definitions, so this file declares only the fields that Patina uses, with their
 * original field numbers.
 */
import { AppError, messageOf } from "@patina/base";
import protobuf from "protobufjs";
import type { Locality } from "./weighted-localities.ts";

const { root } = protobuf.parse(`syntax = "proto3";
  message Empty {}
  message Any { string type_url = 1; bytes value = 2; }
  message UInt32Value { uint32 value = 1; }
  message Status { string message = 2; }
  message Locality { string region = 1; string sub_zone = 3; }
  message Node { string id = 1; Locality locality = 4; }
  message DiscoveryRequest {
    string version_info = 1; Node node = 2; repeated string resource_names = 3; string type_url = 4; Status error_detail = 6;
  }
  message DiscoveryResponse { string version_info = 1; repeated Any resources = 2; string type_url = 4; string nonce = 5; }

  message Listener { string name = 1; ApiListener api_listener = 19; }
  message ApiListener { Any api_listener = 1; }
  message HttpConnectionManager { RouteConfiguration route_config = 4; repeated HttpFilter http_filters = 5; }
  message HttpFilter { string name = 1; Any typed_config = 4; }
  message RouteConfiguration { string name = 1; repeated VirtualHost virtual_hosts = 2; }
  message VirtualHost { string name = 1; repeated string domains = 2; repeated Route routes = 3; }
  message Route { RouteMatch match = 1; RouteAction route = 2; }
  message RouteMatch { string prefix = 1; }
  message RouteAction { string cluster = 1; }

  message Cluster { string name = 1; uint32 type = 2; EdsClusterConfig eds_cluster_config = 3; }
  message EdsClusterConfig { ConfigSource eds_config = 1; }
  message ConfigSource { Empty ads = 3; uint32 resource_api_version = 6; }

  message ClusterLoadAssignment { string cluster_name = 1; repeated LocalityLbEndpoints endpoints = 2; }
  message LocalityLbEndpoints {
    Locality locality = 1; repeated LbEndpoint lb_endpoints = 2; UInt32Value load_balancing_weight = 3; uint32 priority = 5;
  }
  message LbEndpoint { Endpoint endpoint = 1; uint32 health_status = 2; UInt32Value load_balancing_weight = 4; }
  message Endpoint { Address address = 1; }
  message Address { SocketAddress socket_address = 1; }
  message SocketAddress { string address = 2; uint32 port_value = 3; }`);

const ENVOY = "type.googleapis.com/envoy";
export const TYPE = {
  listener: `${ENVOY}.config.listener.v3.Listener`,
  cluster: `${ENVOY}.config.cluster.v3.Cluster`,
  assignment: `${ENVOY}.config.endpoint.v3.ClusterLoadAssignment`,
} as const;
const MANAGER = `${ENVOY}.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager`;
const ROUTER = `${ENVOY}.extensions.filters.http.router.v3.Router`;
// Values of Envoy's enums for a cluster's discovery type, the API version and an endpoint's health.
const EDS = 3;
const API_V3 = 2;
const HEALTHY = 1;
const UNHEALTHY = 2;

export interface DiscoveryRequest {
  /** The version of the last update of this type that the client accepted, possibly from another server. */
  readonly versionInfo: string;
  /** The client's identity and region. gRPC sends this only with a stream's first request. */
  readonly node: { readonly id: string; readonly locality: { readonly region: string } | null } | null;
  readonly resourceNames: readonly string[];
  readonly typeUrl: string;
  /** Set if the client is rejecting an update, with its reason. */
  readonly errorDetail: { readonly message: string } | null;
}

/** Throws `bad-request`. */
export function decodeRequest(bytes: Uint8Array): DiscoveryRequest {
  try {
    return root.lookupType("DiscoveryRequest").decode(bytes) as unknown as DiscoveryRequest;
  } catch (cause) {
    const hint = "Use a client of xDS version 3.";
    throw new AppError("bad-request", `this is not a valid DiscoveryRequest: ${messageOf(cause)}`, { cause, hint });
  }
}

export function encodeResponse(typeUrl: string, version: string, values: readonly Uint8Array[]): Uint8Array {
  const resources = values.map((value) => ({ typeUrl, value }));
  return encode("DiscoveryResponse", { versionInfo: version, nonce: version, typeUrl, resources });
}

/** Encodes the Listener that a gRPC client requests first. It routes all calls to the cluster of the same name. */
export function encodeListener(name: string): Uint8Array {
  const routes = [{ match: { prefix: "/" }, route: { cluster: name } }];
  const value = encode("HttpConnectionManager", {
    routeConfig: { name, virtualHosts: [{ name, domains: ["*"], routes }] },
    httpFilters: [{ name: "router", typedConfig: { typeUrl: ROUTER } }],
  });
  return encode("Listener", { name, apiListener: { apiListener: { typeUrl: MANAGER, value } } });
}

export function encodeCluster(name: string): Uint8Array {
  const edsConfig = { ads: {}, resourceApiVersion: API_V3 };
  return encode("Cluster", { name, type: EDS, edsClusterConfig: { edsConfig } });
}

export function encodeAssignment(clusterName: string, localities: readonly Locality[]): Uint8Array {
  const endpoints = localities.map(({ region, subZone, priority, weight: localityWeight, targets }) => ({
    locality: { region, subZone },
    priority,
    loadBalancingWeight: { value: localityWeight },
    lbEndpoints: targets.map(({ ip, port, isHealthy, weight }) => ({
      endpoint: { address: { socketAddress: { address: ip, portValue: port } } },
      healthStatus: isHealthy ? HEALTHY : UNHEALTHY,
      ...(weight !== undefined && { loadBalancingWeight: { value: weight } }),
    })),
  }));
  return encode("ClusterLoadAssignment", { clusterName, endpoints });
}

function encode(type: string, message: object): Uint8Array {
  return root.lookupType(type).encode(message).finish();
}
