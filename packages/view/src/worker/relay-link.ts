/**
 * Creates the link over which a worker with a stale replica reads its own region through a router. Each connection
 * begins with the request `only: <region>`.
 */
import type { EndpointRules } from "@patina/endpoints";
import type { Clock } from "../clock.js";
import { borrowingLinkConfig, type LinkConfig } from "../config.js";
import { Link } from "../link/link.js";
import { type RegionLink, sizeOfRegionPart } from "../sources/region-answers.js";
import type { Connect, RegionPart } from "../wire/messages.js";
import { columnsOf } from "../wire/parts.js";

export interface RelayLinkOptions {
  readonly clock: Clock;
  readonly linkConfig: LinkConfig;
  /** Opens a connection to a router. */
  readonly connect: Connect<RegionPart>;
  readonly routers: () => readonly string[];
  readonly rules: EndpointRules;
}

export function createRelayLink(region: string, options: RelayLinkOptions): RegionLink {
  const connect: Connect<RegionPart> = (api, events) => {
    const channel = options.connect(api, events);
    channel.send({ only: region });
    return channel;
  };
  return new Link({
    clock: options.clock,
    config: { ...options.linkConfig, ...borrowingLinkConfig },
    columns: columnsOf(options.rules),
    agents: options.routers,
    connect,
    sizeOf: sizeOfRegionPart,
  });
}
