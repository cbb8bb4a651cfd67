/** How soon `patina status` and the page's first view answer while a tenth of 100,000 apps has scaled to zero or is down, and what they cost other answers. */
import { setTimeout as delay } from "node:timers/promises";
import { must } from "@patina/base";
import { API } from "@patina/contract";
import { Fleet, type Host, NO_CREDENTIALS, until, withoutTls } from "@patina/testkit";
import { type Figure, figure, figureAlone } from "../report.ts";
import type { Suite } from "./suite.ts";

const ROUNDS = 5;
const ROWS_PER_LOAD = 5000;
const SCALE_DOWN_SECONDS = 50;
const WITHIN_MS = 600_000;
const GOAL = { of: "value", atMost: 2 } as const;
/** Other answers are asked for at this pace, for this long. */
const [ASK_EVERY_MS, ASK_FOR_MS] = [5, 10_000];

export const hurtAppsSuite: Suite = async ({ isQuick }) => {
  const apps = isQuick ? 10_000 : 100_000;
  const settings = () => ({ ...NO_CREDENTIALS, "checkpoint.schedule": "off" });
  return Fleet.with({ hosts: { global: 1, iad: 3 }, machines: 0, settings }, async (fleet) => {
    // The worst case: the agent with the lowest id has counted the apps and has published them, so another one has to begin anew.
    const nodes = await Promise.all(
      fleet.hosts("iad").map(async (host) => ({ host, id: (await host.client.call(API.listMembers)).self.nodeId })),
    );
    const [first, second] = nodes.sort((a, b) => (a.id < b.id ? -1 : 1)).map(({ host }) => host);
    const [router, dying, staying] = [fleet.host("global-1"), must(first, "a worker"), must(second, "a worker")];
    const hurt = async () => (await router.client.call(API.listAppHealth, { query: { limit: 1 } })).hurt;
    await load(dying, 0, apps / 10);
    await load(staying, apps / 10, apps);
    await until("the index has all apps", async () => (await router.metric("patina_map_apps")) === apps, WITHIN_MS);
    await fleet.untilEqual("iad", WITHIN_MS);
    await until("all apps are counted", async () => (await hurt()).uncounted.length === 0, WITHIN_MS);
    await scaleToZero(staying, apps / 10, apps / 5);
    await fleet.untilEqual("iad", WITHIN_MS);
    const emptied = new RegExp(`${(apps / 10).toLocaleString("en-US")} apps lost their last endpoint`);
    const scaledToZero = await firstScreens(fleet, emptied, `${apps / 10} of ${apps} apps scaled to zero`);
    await dying.kill();
    await until("the region notices", async () => (await staying.metric("patina_members", '"dead"')) === 1, WITHIN_MS);
    const counted = await timed(async () =>
      until("all are named", async () => (await hurt()).down.count === apps / 10, WITHIN_MS),
    );
    await until("all apps are counted", async () => (await hurt()).uncounted.length === 0, WITHIN_MS);
    const whileDown = await firstScreens(
      fleet,
      new RegExp(`apps are down[^]*iad +2 of 3 +${apps} `),
      `${apps / 10} of ${apps} apps down`,
    );
    const others = await otherAnswers([router, staying], `app-${apps - 1}`, async () => firstView(router));
    return [
      ...scaledToZero,
      figure({ name: `a worker counts as dead → its ${apps / 10} apps are named`, unit: "s", values: [counted] }),
      ...whileDown,
      ...others,
    ];
  });
};

async function firstView({ api }: Host): Promise<unknown> {
  const paths = ["overview", "overview/apps?limit=24"];
  return Promise.all(paths.map(async (path) => (await fetch(`${withoutTls(api)}/v1/${path}`)).text()));
}

/** Throws unless every run of `patina status` prints what is `wanted`. */
async function firstScreens(fleet: Fleet, wanted: RegExp, situation: string): Promise<Figure[]> {
  const [status, lines, page]: [number[], number[], number[]] = [[], [], []];
  for (let round = 0; round < ROUNDS; round++) {
    // The router shares a count for a second, and each round shall pay for its own.
    await delay(1100);
    let printed = "";
    status.push(await timed(async () => (printed = (await fleet.patina("status")).stdout)));
    if (!wanted.test(printed)) throw new Error(`with ${situation}, status printed:\n${printed}`);
    lines.push(printed.trimEnd().split("\n").length);
    await delay(1100);
    page.push(await timed(async () => firstView(fleet.host("global-1"))));
  }
  return [
    figureAlone({ name: `patina status, ${situation}`, unit: "s", values: status }, GOAL),
    figureAlone({ name: "its first run", unit: "s", values: status.slice(0, 1) }, GOAL),
    figure({ name: "its length", unit: "lines", values: lines }),
    figureAlone({ name: "the data of the page's first view", unit: "s", values: page }, GOAL),
  ];
}

/** Stops an equal share of the apps each second. */
async function scaleToZero(worker: Host, from: number, to: number): Promise<void> {
  const [beganMs, share] = [performance.now(), (to - from) / SCALE_DOWN_SECONDS];
  for (let second = 0; second < SCALE_DOWN_SECONDS; second++) {
    await delay(Math.max(0, beganMs + second * 1000 - performance.now()));
    await load(worker, from + second * share, from + (second + 1) * share, "stopped");
  }
}

async function load(worker: Host, from: number, to: number, state = "started"): Promise<void> {
  for (let first = from; first < to; first += ROWS_PER_LOAD) {
    const lines = Array.from({ length: Math.min(ROWS_PER_LOAD, to - first) }, (_, n) =>
      JSON.stringify({
        id: `m-${first + n}`,
        app: `app-${first + n}`,
        worker: worker.name,
        state,
        address: "10.0.0.1:80",
      }),
    );
    await worker.client.load("machines", Buffer.from(lines.join("\n")));
  }
}

/** In seconds. */
async function timed(work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await work();
  return (performance.now() - beganMs) / 1000;
}

async function otherAnswers(hosts: readonly Host[], app: string, openPage: () => Promise<unknown>): Promise<Figure[]> {
  const slowestOf = async ({ api }: Host): Promise<number> => {
    const times: number[] = [];
    for (const endMs = performance.now() + ASK_FOR_MS; performance.now() < endMs; await delay(ASK_EVERY_MS))
      times.push(1000 * (await timed(async () => (await fetch(`${withoutTls(api)}/v1/apps/${app}/endpoints`)).text())));
    return times.sort((a, b) => a - b)[Math.floor(times.length * 0.99)] ?? NaN;
  };
  const quiet = await Promise.all(hosts.map(slowestOf));
  const watching = (async (): Promise<void> => {
    for (const endMs = performance.now() + ASK_FOR_MS; performance.now() < endMs; await delay(1000)) await openPage();
  })();
  const [watched] = await Promise.all([Promise.all(hosts.map(slowestOf)), watching]);
  return hosts.flatMap(({ name }, at) => {
    const versus = { name: `p99 of /endpoints at ${name}`, unit: "ms", values: quiet.slice(at, at + 1) };
    const beside = { name: "the same while the page is open", unit: "ms", values: watched.slice(at, at + 1) };
    return [figure(versus), figure(beside, { versus, better: "less" })];
  });
}
