/** A real router with a very large index on its disk: how soon it has its map, its memory, its pauses, and what an audit costs. */
import { readFileSync } from "node:fs";
import { INDEX_PARTS_MAX } from "@patina/base";
import { filledApp, fillIndex, Fleet, type Host, succeeds, until } from "@patina/testkit";
import { slowestAnswerMs } from "../meters/slowest-answer.ts";
import { type Figure, figure, figureAlone } from "../report.ts";
import { secondsOf } from "../rounds.ts";
import { AS_ADDED } from "../subjects/users-region.ts";
import type { SuiteOptions } from "./suite.ts";

const APPS = { full: 10_000_000, quick: 200_000 };
const GOALS = { mib: 512, pauseMs: 50, auditKb: 64 };
const LOADED_WITHIN_MS = 1_800_000;
const LOOKUPS = 5000;
/** A checkpoint copies the whole database. */
const SETTINGS = { ...AS_ADDED, "checkpoint.schedule": "off" };

export async function largeMapSuite({ isQuick }: SuiteOptions): Promise<Figure[]> {
  const apps = isQuick ? APPS.quick : APPS.full;
  const fleet = await Fleet.start({ hosts: { global: 1, iad: 0 }, machines: 0, settings: () => SETTINGS });
  try {
    const router = fleet.host("global-1");
    const idleMib = router.rssBytes() / 2 ** 20;
    await router.stop();
    await fillIndex(router, apps);
    const readySeconds = await secondsOf(async () => router.start());
    let [loadSeconds, auditBytes] = [0, 0];
    const loadingMs = await slowestAnswerMs(router.client, async () => {
      const isLoaded = async () => succeeds(router.client.request("/v1/apps?limit=1"));
      loadSeconds = await secondsOf(async () => until("the map is loaded", isLoaded, LOADED_WITHIN_MS));
    });
    const cpuSeconds = router.cpuMs() / 1000;
    const servingMs = await slowestAnswerMs(router.client, async () => (auditBytes = await serve(router, apps)));
    const of = (name: string, unit: string, value: number) => ({ name, unit, values: [value] });
    const atMost = (limit: number) => ({ of: "value", atMost: limit }) as const;
    return [
      figure(of("router without apps, RSS", "MiB", idleMib)),
      figure(of(`start with ${apps.toLocaleString("en-US")} apps → it answers`, "s", readySeconds)),
      figure(of("start → its map is whole", "s", readySeconds + loadSeconds)),
      figure(of("processor time until then", "s", cpuSeconds)),
      figureAlone(of("its largest RSS", "MiB", peakMibOf(router)), atMost(GOALS.mib)),
      figureAlone(of("slowest answer while it loads", "ms", loadingMs), atMost(GOALS.pauseMs)),
      figureAlone(of("slowest answer during lookups, a search and audits", "ms", servingMs), atMost(GOALS.pauseMs)),
      figureAlone(of("sums of an audit", "kB", auditBytes / 1000), atMost(GOALS.auditKb)),
    ];
  } finally {
    await fleet.stop();
  }
}

/** Does everything whose work could grow with the index. Returns the bytes of an audit without differences. */
async function serve({ client }: Host, apps: number): Promise<number> {
  for (let i = 0; i < LOOKUPS; i++) {
    await client.request(`/v1/apps/${filledApp(Math.floor((i * apps) / LOOKUPS)).app}/placement`);
  }
  await client.request("/v1/apps?contains=no-such-name", { timeoutMs: LOADED_WITHIN_MS });
  const region = `region=${filledApp(0).regions[0]?.region}`;
  await client.request(`/v1/placements?${region}&withdrawn=true`);
  await client.request(`/v1/placements/parts?${region}&count=${INDEX_PARTS_MAX}&wanted=0`);
  return (await client.text(`/v1/placements/sums?${region}&count=${INDEX_PARTS_MAX}`)).length;
}

function peakMibOf({ pid }: Host): number {
  return Number(/^VmHWM:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1024;
}
