/** How soon other tools follow Patina, beside its own placement answer, and what many waiting clients and open pages cost a router. */
import { createServer, get } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { must } from "@patina/base";
import { isInstalled } from "@patina/base/testing";
import { freePorts } from "@patina/security/testing";
import { CleanupStack } from "@patina/system";
import {
  Fleet,
  needsPodman,
  NO_CREDENTIALS,
  PATINA,
  startBrowser,
  startPodman,
  startProgram,
  programsOf,
  startTool,
  TOOLS,
  until,
  withoutTls,
} from "@patina/testkit";
import { type Figure, figure, unmeasured } from "../report.ts";
import type { Suite } from "./suite.ts";

const [STEADY, CONTAINER] = ["127.0.0.11", "127.0.0.12"];
const [QUERIES, PAGES, ROUNDS] = [1000, 100, 5];
const WITHIN_MS = 60_000;
const INSERT = "INSERT INTO machines (id, app, state, address) VALUES (?, ?, 'started', ?)";

export const toolsSuite: Suite = async () => {
  const fleet = await Fleet.start({ hosts: { global: 2, iad: 3 }, machines: 0, settings: () => NO_CREDENTIALS });
  const closing = new CleanupStack();
  closing.add(async () => fleet.stop());
  try {
    return [...(await firstPaint(fleet)), ...(await crowd(fleet)), ...(await following(fleet, closing))];
  } finally {
    await closing.closeAll();
  }
};

async function firstPaint(fleet: Fleet): Promise<Figure[]> {
  if (!isInstalled("chromium")) return [unmeasured("first paint: chromium is not installed")];
  const browser = await startBrowser();
  const values: number[] = [];
  while (values.length < ROUNDS) {
    const page = await browser.newPage();
    await page.goto(`${withoutTls(fleet.host("global-1").api)}/ui/`);
    const painted = await page.waitForFunction('performance.getEntriesByName("first-contentful-paint")[0]?.startTime');
    values.push(Number(await painted.jsonValue()));
    await page.close();
  }
  await browser.close();
  return [figure({ name: "first paint of the page, empty cache", unit: "ms", values })];
}

/** A page is its two requests a second, without a browser. */
async function crowd(fleet: Fleet): Promise<Figure[]> {
  const router = fleet.host("global-1");
  const [api, consul] = [withoutTls(router.api), withoutTls(router.consul)];
  const memory = (name: string): Figure => figure({ name, unit: "MiB", values: [router.rssBytes() / 2 ** 20] });
  const idle = memory("memory of an idle router");
  const url = `${consul}/v1/health/service/crowd`;
  const read = async (address: string): Promise<string> =>
    new Promise((resolve, reject) => get(address, (answer) => resolve(text(answer))).on("error", reject));
  const [queriesMs, pagesMs]: [number[], number[]] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    const id = `round-${round}`;
    const index = (await fetch(url)).headers.get("x-consul-index");
    const queries = Array.from({ length: QUERIES }, async () =>
      must((await read(`${url}?index=${index}&wait=1m`)).includes(id) || undefined, "the new machine"),
    );
    const pages = Array.from({ length: PAGES }, async (_, at) => {
      for (await delay((at * 1000) / PAGES); ; await delay(1000)) {
        const [placement] = await Promise.all([read(`${api}/v1/apps/crowd/placement`), read(`${api}/v1/overview`)]);
        if (placement.includes(id)) return;
      }
    });
    await delay(4000); // All queries have arrived by then.
    const beganMs = performance.now();
    const time = async (all: Promise<unknown>[], into: number[]): Promise<number> =>
      Promise.all(all).then(() => into.push(performance.now() - beganMs));
    await Promise.all([
      fleet.client("iad-1").transact([[INSERT, [id, "crowd", `${STEADY}:1`]]]),
      time(queries, queriesMs),
      time(pages, pagesMs),
    ]);
  }
  return [
    idle,
    memory(`memory with ${QUERIES} blocking queries and ${PAGES} pages`),
    figure({ name: "a write → all blocking queries", unit: "ms", values: queriesMs }),
    figure({ name: "a write → all pages", unit: "ms", values: pagesMs }),
  ];
}

/** The worker's agent freezes while its container answers on, so a tool's own health checks cannot help it. */
async function following(fleet: Fleet, closing: CleanupStack): Promise<Figure[]> {
  const { skipReason } = needsPodman().meta;
  if (skipReason !== undefined) return [unmeasured(`containers: ${skipReason}`)];
  const [podman, port] = [await startPodman(), await freePorts(1)];
  closing.add(podman.stop);
  const steady = createServer((_request, response) => response.end(STEADY)).listen(port, STEADY);
  closing.add(() => steady.close().closeAllConnections());
  await fleet.client("iad-1").transact([[INSERT, ["steady", "hello", `${STEADY}:${port}`]]]);
  const registrar = startProgram(process.execPath, [
    PATINA,
    "register",
    "--agent",
    withoutTls(fleet.host("iad-3").api),
    "--address",
    CONTAINER,
    "--docker",
    podman.socket,
  ]);
  closing.add(async () => registrar.stop());
  const own = async (): Promise<string> => {
    const { endpoints = [] } = await fleet
      .client("global-1")
      .request<{ endpoints?: { host: string }[] }>("/v1/apps/hello/placement", { accept: [404, 503] });
    return endpoints
      .map(({ host }) => host)
      .sort()
      .join();
  };
  const readers = new Map([["placement", own]]);
  for (const tool of TOOLS.filter((it) => programsOf(it).every(isInstalled))) {
    const { hosts, stop } = await startTool(fleet, tool, port);
    closing.add(async () => stop());
    readers.set(tool, hosts);
  }
  const measure = async (event: string, wanted: string): Promise<Figure[]> => {
    const beganMs = performance.now();
    const all = await Promise.all(
      [...readers].map(async ([name, hosts]) => {
        await until(`${event} → ${name}`, async () => (await hosts()) === wanted, WITHIN_MS);
        return { name: `${event} → ${name}`, unit: "s", values: [(performance.now() - beganMs) / 1000] };
      }),
    );
    return all.map((each) => figure(each, { versus: all[0] ?? each, better: "less" }));
  };
  await measure("the tools start", STEADY);
  await podman.serve("hello", CONTAINER, port);
  const started = await measure("a container has started", `${STEADY},${CONTAINER}`);
  fleet.host("iad-3").freeze();
  return [...started, ...(await measure("its worker dies", STEADY))];
}
