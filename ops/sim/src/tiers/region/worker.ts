/** The view of one worker of a simulated region: the production classes, on the data of the region's first agent. */
import { rendezvous } from "@patina/base";
import { defaultEndpointRules } from "@patina/endpoints";
import { View, WorkerSource } from "@patina/view";
import { connect } from "../links/connection.ts";
import { processClock } from "../links/process-clock.ts";
import { TIER_ROUTER_LINK_CONFIG, TIER_VIEW_CONFIG } from "../links/settings.ts";
import type { TierWorld } from "../world/tier-world.ts";
import type { RegionAgent } from "./region-agent.ts";
import type { RegionSite } from "./region-site.ts";

export function startWorkerView(world: TierWorld, region: RegionSite, agent: RegionAgent): View {
  const { life } = agent;
  const isRunning = (): boolean => agent.life === life;
  const clock = processClock(world, isRunning);
  const routers = rendezvous(
    region.name,
    world.globals.agents.map(({ index }) => String(index)),
  );
  const source = new WorkerSource({
    clock,
    viewConfig: TIER_VIEW_CONFIG,
    linkConfig: TIER_ROUTER_LINK_CONFIG,
    routers: () => routers,
    connect: (api, events) => {
      const router = world.globals.agent(Number(api));
      const sites = { from: region.site(agent), to: world.globals.site(router.index) };
      return connect(world, { ...sites, isCalling: isRunning, feed: () => router.router?.feed }, events);
    },
    own: {
      name: region.name,
      replyOf: (app) => agent.replyOf(app),
      spellingsOf: () => undefined,
      staleMs: () => agent.staleMs,
      hasWritten: (_app, id) => agent.hasWritten(id),
      onChanged: (listener) => agent.onChanged(listener),
    },
    rules: defaultEndpointRules,
    keepMs: 60_000,
  });
  return new View({ clock, config: TIER_VIEW_CONFIG, source });
}
