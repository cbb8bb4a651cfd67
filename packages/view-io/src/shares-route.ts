/** Serves `GET /v1/apps/:app/shares`: how this agent divides a caller's traffic, and why. */
import { serve } from "@patina/api";
import { API } from "@patina/contract";
import { SHARE_TEXTS, weightOf } from "@patina/endpoints";
import { steer } from "@patina/placement";
import type { View } from "@patina/view";
import type { Hono } from "hono";
import { endpointsQuery, type ListParts } from "./endpoint-list.js";
import { settled } from "./settled.js";

const NAMED_MAX = 100;
const NONE_TAGGED = "none of its passing machines has this tag";

export function addSharesRoute(
  app: Hono,
  { view, rules, ownRegion }: Pick<ListParts, "rules" | "ownRegion"> & { readonly view: View },
): void {
  serve(app, API.getShares, async (c) => {
    const { near = ownRegion, tags } = endpointsQuery(new URL(c.req.url).searchParams, ["near", "tag"]);
    const { placement } = await settled(view, c.req.param("app"), "endpoints");
    const { regions, machines } = steer(placement, { near, tags, places: view.regions, rules });
    const all = [...machines].map(([{ id, region, row }, share]) => ({ id, region, weight: weightOf(row), share }));
    const oneOfEach = new Map(all.map((it) => [`${it.region} ${it.weight}`, it]));
    const texts = tags.length === 0 ? SHARE_TEXTS : { ...SHARE_TEXTS, "none-passes": NONE_TAGGED };
    return {
      app: placement.app,
      result: placement.result,
      complete: placement.complete,
      regions: regions.map(({ reason, ...counts }) => ({ ...counts, why: texts[reason] })),
      machines: [...new Set([...oneOfEach.values(), ...all])].slice(0, NAMED_MAX),
    };
  });
}
