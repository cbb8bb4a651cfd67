/**
 * Serves `GET /v1/apps/:app/shares`, which shows how this agent splits a client's traffic between an app's regions and
 * machines. Each region's share comes with its reason, which `patina apps explain` prints.
 */
import { serve } from "@patina/api";
import { API } from "@patina/contract";
import { SHARE_TEXTS, WEIGHTS } from "@patina/endpoints";
import { callerList, machineShares, type Viewpoint } from "@patina/placement";
import type { View } from "@patina/view";
import type { Hono } from "hono";
import { parseListQuery } from "./list-question.ts";
import { snapshotWhenLoaded } from "./settled.ts";

const LISTED_MACHINES_MAX = 100;
const NONE_TAGGED = "none of its healthy machines has this tag";
const OWN_REGION = "the app is local, and this is the client's region";

export function addSharesRoute(
  app: Hono,
  { view, rules, ownRegion }: Pick<Viewpoint, "rules" | "ownRegion"> & { readonly view: View },
): void {
  serve(app, API.getShares, async (c) => {
    const { near, tags } = parseListQuery(new URL(c.req.url).searchParams, ["near", "tag"]);
    const snapshot = await snapshotWhenLoaded(view, c.req.param("app"), "endpoints");
    const {
      app: name,
      result,
      complete,
      local,
      regions,
    } = callerList(snapshot, { near, tags }, { rules, ownRegion, places: view.regions });
    // `seats` are a region's capacity slots. A region without any gets no traffic.
    const allMachines = regions
      .flatMap((it) => (it.seats > 0 ? machineShares(it) : []))
      .map(({ id, region, weight = WEIGHTS.usual, share }) => ({ id, region, weight, share }));
    // The list is truncated, so it starts with one example of each combination of region and weight.
    const oneOfEach = new Map(allMachines.map((it) => [`${it.region} ${it.weight}`, it]));
    // If the client has asked for tags, "no machine is healthy" (`none-passes`) refers only to the tagged machines.
    const texts = {
      ...SHARE_TEXTS,
      ...(tags.length > 0 && { "none-passes": NONE_TAGGED }),
      ...(local && { nearest: OWN_REGION }),
    };
    return {
      app: name,
      result,
      complete,
      ...(local && { local }),
      // `passing` counts a region's healthy machines, and `counted` those that would serve if nothing had failed.
      regions: regions.map(({ region, passing, counted, seats, share, reason }) => {
        return { region, passing, counted, seats, share, why: texts[reason] };
      }),
      machines: [...new Set([...oneOfEach.values(), ...allMachines])].slice(0, LISTED_MACHINES_MAX),
    };
  });
}
