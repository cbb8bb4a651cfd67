/**
 * The HTTP routes of the publisher, which tells the routers which apps this region has. The routers are
 * the global tier: they keep the index from apps to regions.
 */
import { bodyOf, admittedRequestOf as callerOf, serve } from "@patina/api";
import { API } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import type { Hono } from "hono";
import type { Routers } from "../routers/routers.ts";
import type { PublisherDriver } from "./publisher-driver.ts";

interface Parts {
  readonly daemon: Daemon;
  readonly publisher: PublisherDriver;
  readonly routers: Routers;
}

export function addPublisherRoutes(app: Hono, { daemon, publisher, routers }: Parts): void {
  const { name: region, generation } = daemon.database.cluster;
  serve(app, API.getBorder, () => ({ region, generation, ...publisher.counts }));
  // "Doubts" are index rows that a router believes to be wrong. `taken` says whether this agent will repair them.
  serve(app, API.reportDoubts, async (c) => {
    return { taken: publisher.onWrongRows((await bodyOf(c, API.reportDoubts)).rows) };
  });
  // A router announces router URLs (`global`), in case none of the routers that this agent knows responds any more.
  serve(app, API.introduceRouters, async (c) => {
    routers.onIntroduced((await bodyOf(c, API.introduceRouters)).global);
    return { global: routers.urlsInOrderFor(region) };
  });
  // If too many apps vanish at once, the publisher withdraws them from the routers only after an operator confirms it.
  serve(app, API.confirmWithdrawals, async (c) => {
    const confirmed = publisher.confirmWithdrawals();
    await daemon.events.recordDone(
      callerOf(c),
      { action: "withdraw", subject: `apps of ${region}`, isIdempotent: confirmed === 0 },
      `${confirmed} apps`,
    );
    return { confirmed };
  });
}
