/** The routes with which clients find out whom they talk to, and whether it runs. */
import { formatAddress } from "@patina/endpoints";
import type { Hono } from "hono";
import { nodeId } from "./shapes.js";
import { json, route } from "./http.js";

export interface Self {
  /** A region, or `global`, which stands for all regions. */
  readonly datacenter: string;
  readonly node: string;
  /** Is read for each answer, since a worker's may change. */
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
  const Member = { Name: node, Port: 8301, Tags: { dc: datacenter, role: "consul" }, Status: 1 };
  route(app, "GET", "/v1/agent/self", (c) =>
    json(c, { Config, DebugConfig: {}, Coord: null, Member: { ...Member, Addr: self.host }, Stats: {}, Meta: {} }),
  );
  // Patina has no leader, but clients take an empty one for an outage.
  const leader = (): string => formatAddress(self.host, 8300);
  route(app, "GET", "/v1/status/leader", (c) => json(c, leader()));
  route(app, "GET", "/v1/status/peers", (c) => json(c, [leader()]));
}
