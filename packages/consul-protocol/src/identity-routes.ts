/**
 * Imitates the routes with which Consul's clients identify their agent and check that it is up: `/v1/agent/self`,
 * `/v1/status/leader` and `/v1/status/peers`. Many clients call these before anything else. The responses describe a
 * healthy Consul cluster with this host as its only server.
 */
import { formatAddress } from "@patina/endpoints";
import type { Hono } from "hono";
import { nodeId } from "./shapes.ts";
import { json, route } from "./http.ts";

export interface Self {
  /** A region, or `global`, which stands for all regions. */
  readonly datacenter: string;
  readonly node: string;
  /** This is read for each response, because a worker's address may change. */
  readonly host: string;
}

export function addIdentityRoutes(app: Hono, self: Self): void {
  const { datacenter, node } = self;
  const Config = {
    Datacenter: datacenter,
    PrimaryDatacenter: datacenter,
    NodeName: node,
    NodeID: nodeId(datacenter, node),
    Revision: "patina",
    Server: true,
    Version: "1.16.0",
  };
  // 8301 is Consul's gossip port, and status 1 means that the member is alive.
  const Member = { Name: node, Port: 8301, Tags: { dc: datacenter, role: "consul" }, Status: 1 };
  route(app, "GET", "/v1/agent/self", (c) =>
    json(c, { Config, DebugConfig: {}, Coord: null, Member: { ...Member, Addr: self.host }, Stats: {}, Meta: {} }),
  );
  // Patina has no leader, but clients treat an empty leader as an outage.
  const leader = (): string => formatAddress(self.host, 8300);
  route(app, "GET", "/v1/status/leader", (c) => json(c, leader()));
  route(app, "GET", "/v1/status/peers", (c) => json(c, [leader()]));
}
