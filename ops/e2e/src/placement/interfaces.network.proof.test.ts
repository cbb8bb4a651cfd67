/** Every interface gives the same answer about an app, and a true age, in every state of a replica. Prints the table. */
import { assert, messageOf } from "@patina/base";
import { Fleet, type FleetOptions, type Host, needsRealNetwork, THREE_HOSTS, until } from "@patina/testkit";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { findingsOf, untilRecovered, untilRefusing } from "../testing/disks.ts";
import {
  allInterfacesOn,
  type Answer,
  fromRegionLine,
  type Interface,
  INTERFACES,
  overConsul,
  PORTS,
} from "../testing/interface-answers.ts";
import { type App, APPS, expectedOf, formatTable, type Situation } from "../testing/interface-table.ts";
import { listedAt } from "../testing/lookups.ts";
import { WITHIN_MS } from "../testing/replicas.ts";

const GOSSIP_PORT = 7946;
/** A current source is at most this old, and an outdated one is left to grow twice as old, so that the two differ. */
const YOUNG_MS = 5000;
/** A stream repeats its age only every few seconds. */
const REPEATED_WITHIN_MS = 6000;
/** An agent forgets a name that no region has after a minute, and checks for such names every ten seconds. */
const UNKNOWN_NAME_KEPT_MS = 75_000;

interface State extends Situation {
  readonly name: string;
  /** Starts the fault. It may return before the agent has noticed. */
  readonly begin?: () => unknown;
  /** Waits for a later phase of the same state, in which the answers must still hold. */
  readonly later?: () => Promise<unknown>;
}

let fleet: Fleet;
/** The agent that is asked, and the worker that runs the machines. */
let asked: Host;
let peer: Host;
let stateCount = 0;
const table: string[][] = [["state", "app", ...Object.keys(INTERFACES)]];

const CURRENT = { answers: { running: "new", new: "new", deleted: "absent", local: "empty" } } as const;
const OTHER_REGIONS_UNKNOWN = { answers: { ...CURRENT.answers, deleted: "unknown" } } as const;
const OUTDATED = {
  answers: { running: "old", new: "unknown", deleted: "old", local: "old" },
  isOutdated: true,
} as const;

const nameOf = (app: App): string => `${app}-${stateCount}`;
const closeGossip = (): unknown => fleet.drop([asked], { toPort: GOSSIP_PORT });
const cutOff = async (): Promise<void> => fleet.cutOff([asked]);
const stopRouters = async (): Promise<void> => fleet.killAgents("global");
const untilSays = (words: string) => async () =>
  until(`${asked.name} says "${words}"`, async () => (await findingsOf(asked)).includes(words), WITHIN_MS);

async function fillDisk(): Promise<void> {
  asked.fillDisk();
  await untilRefusing(asked, peer);
}

/** The agent responds before it is ready, which it becomes only once it gives up waiting for its peers. */
async function restartAfter(fault: () => unknown): Promise<void> {
  await fault();
  await asked.stop();
  asked.launch();
  const lookups = [INTERFACES.consul, INTERFACES["/endpoints"]];
  const responds = async (): Promise<boolean> =>
    Promise.all(lookups.map(async (ask) => ask(asked, "unused"))).then(Boolean, () => false);
  await until("the agent responds", responds, WITHIN_MS);
}

const IN_EVERY_FLEET: readonly State[] = [
  { name: "current", ...CURRENT },
  { name: "full disk", ...CURRENT, begin: fillDisk },
  { name: "stale, no lender", ...OUTDATED, begin: cutOff },
  {
    name: "restarted, borrowing",
    ...CURRENT,
    begin: async () => restartAfter(closeGossip),
    later: async () => asked.ready(),
  },
  {
    name: "restarted, no lender",
    ...OUTDATED,
    begin: async () => restartAfter(cutOff).then(async () => asked.ready()),
  },
];

const FLEETS: Record<string, { readonly layout: FleetOptions; readonly states: readonly State[] }> = {
  standalone: {
    layout: THREE_HOSTS,
    states: [
      ...IN_EVERY_FLEET,
      { name: "stale, peer lends", ...CURRENT, begin: closeGossip, later: untilSays("from a peer") },
    ],
  },
  routers: {
    layout: { hosts: { global: 1, iad: 3, fra: 1 }, machines: 0 },
    states: [
      ...IN_EVERY_FLEET,
      { name: "stale, router lends", ...CURRENT, begin: closeGossip, later: untilSays("from a router") },
      { name: "routers down", ...OTHER_REGIONS_UNKNOWN, begin: stopRouters },
      {
        name: "routers down, peer lends",
        ...OTHER_REGIONS_UNKNOWN,
        begin: async () => Promise.all([stopRouters(), closeGossip()]),
        later: untilSays("from a peer"),
      },
      // A router does not know the caller's region, so it cannot answer for a local app.
      { name: "at a router", answers: { ...CURRENT.answers, local: "unknown" }, isRouter: true },
      {
        name: "at a router, fra cut off",
        answers: { ...OTHER_REGIONS_UNKNOWN.answers, local: "unknown" },
        isRouter: true,
        begin: async () => fleet.cutOff(fleet.hosts("fra")),
      },
    ],
  },
};

function put(at: Host, app: App, machine: keyof typeof PORTS): [string, string[]] {
  const sql = "REPLACE INTO machines (id, app, worker, address, state) VALUES (?, ?, ?, ?, 'started')";
  return [sql, [`${nameOf(app)}-${at.name}`, nameOf(app), at.name, `${at.ip}:${PORTS[machine]}`]];
}

async function createApps(): Promise<void> {
  stateCount++;
  const apps = ["running", "deleted", "local"] as const;
  await peer.client.transact(apps.map((app) => put(peer, app, "old")));
  for (const far of fleet.hosts("fra")) await far.client.transact([put(far, "local", "far")]);
  await fleet.untilEqual("iad", WITHIN_MS);
  // The agent learns every machine now, so that it could list the other region's machine during any fault.
  for (const region of new Set(fleet.workers.map(({ cluster }) => cluster))) {
    for (const app of region === "iad" ? apps : (["local"] as const)) {
      const isListed = async (): Promise<boolean> =>
        ((await listedAt(asked, nameOf(app), `endpoints?regions=${region}`)).endpoints ?? []).length > 0;
      await until(`${app} is listed in ${region}`, isListed, WITHIN_MS);
    }
  }
}

async function changeApps(): Promise<void> {
  await peer.client.transact([
    put(peer, "running", "new"),
    put(peer, "new", "new"),
    ["DELETE FROM machines WHERE app = ?", [nameOf("deleted")]],
    ["UPDATE machines SET state = 'stopped' WHERE app = ?", [nameOf("local")]],
  ]);
}

/** An age must cover the time since the changes if the answer lacks them, and must otherwise be small. */
function isTrueAge({ ageMs }: Answer, { isOutdated }: State, sinceChangesMs: number): boolean {
  return ageMs === undefined || (isOutdated === true ? ageMs >= sinceChangesMs : ageMs <= YOUNG_MS);
}

/** Asks every interface about every app. Returns the table's rows, and a description of each wrong answer. */
async function askAll(state: State, changedMs: number): Promise<{ rows: string[][]; wrong: string[] }> {
  const wrong: string[] = [];
  const sinceChangesMs = performance.now() - changedMs;
  const ask = async (app: App, over: Interface): Promise<string> => {
    if (over === "region watch" && state.isRouter === true) return "-"; // A router has only the other kind.
    const answer = await INTERFACES[over](asked, nameOf(app)).catch((thrown: unknown) => ({ text: messageOf(thrown) }));
    const { text, notes } = expectedOf({ ...state, app, over });
    if (answer.text !== text || !isTrueAge(answer, state, sinceChangesMs))
      wrong.push(`${app} over ${over} should be ${text}, but is ${JSON.stringify(answer)}`);
    return answer.text + (notes.length > 0 ? `[${notes.join()}]` : "");
  };
  const interfaces = Object.keys(INTERFACES) as Interface[];
  const rows = APPS.map(async (app) => [app, ...(await Promise.all(interfaces.map(async (it) => ask(app, it))))]);
  return { rows: await Promise.all(rows), wrong };
}

/** Opens the streams that a client holds while the state begins. The result always has their last answers. */
function holdStreams(app: string): Record<string, Answer> {
  const ended = new AbortController();
  onTestFinished(() => ended.abort());
  const options = { signal: ended.signal, timeoutMs: 0 };
  const last: Record<string, Answer> = {};
  const streams = {
    "a blocking query": async (name: string) => {
      for (let index = "0"; ;) {
        const answer = await overConsul(asked, app, `&index=${index}&wait=2s`, ended.signal);
        [last[name], index] = [answer, answer.index ?? index];
        if (answer.index === undefined)
          await until("the lookup succeeds", async () => "index" in (await overConsul(asked, app)), WITHIN_MS);
      }
    },
    "a held watch": async (name: string) => {
      for await (const line of asked.client.events(`/v1/apps/${app}/watch`, options))
        if ("class" in line) last[name] = fromRegionLine(line);
    },
  };
  for (const [name, follow] of Object.entries(streams)) {
    last[name] = { text: "nothing yet" };
    follow(name).catch((thrown: unknown) => (last[name] = { text: messageOf(thrown) }));
  }
  return last;
}

/** `/v1/catalog` never borrows, so its age must cover any change that it lacks. */
async function expectTrueCatalogAge(changedMs: number): Promise<void> {
  if (!(await asked.readiness())?.ready) return;
  const sinceChangesMs = performance.now() - changedMs;
  let [ageMs, hasChanges] = [0, false];
  for await (const line of asked.client.events("/v1/catalog")) {
    ageMs = Number(line["age_ms"] ?? ageMs);
    hasChanges ||= line["app"] === nameOf("new");
    if ("synced" in line) break;
  }
  if (hasChanges) expect(ageMs).toBeLessThanOrEqual(YOUNG_MS);
  else expect(ageMs).toBeGreaterThanOrEqual(sinceChangesMs);
}

async function expectAgreement(fleetName: string, state: State): Promise<void> {
  asked = fleet.host(state.isRouter === true ? "global-1" : "iad-1");
  await createApps();
  await state.begin?.();
  const held = state.isRouter === true ? {} : holdStreams(nameOf("running"));
  await changeApps();
  const changedMs = performance.now();
  if (state.isOutdated === true)
    await until("the replica is old", () => performance.now() > changedMs + 2 * YOUNG_MS, WITHIN_MS);

  const wrongStreams = (): [string, Answer][] => {
    const leastAgeMs = performance.now() - changedMs - REPEATED_WITHIN_MS;
    return Object.entries(held).filter(
      ([, it]) => it.text !== state.answers.running || !isTrueAge(it, state, leastAgeMs),
    );
  };
  const areStreamsRight = (): boolean => wrongStreams().length === 0;
  await until(() => `the streams are right: ${JSON.stringify(wrongStreams())}`, areStreamsRight, WITHIN_MS);

  let asking = { rows: [] as string[][], wrong: [] as string[] };
  const agree = async (): Promise<boolean> => (asking = await askAll(state, changedMs)).wrong.length === 0;
  await until(() => `all interfaces agree:\n${asking.wrong.join("\n")}`, agree, WITHIN_MS);
  // Once they agree, they must keep agreeing.
  await state.later?.();
  const { rows, wrong } = await askAll(state, changedMs);
  table.push(...rows.map((row) => [`${fleetName}: ${state.name}`, ...row]));
  expect([wrong, wrongStreams()]).toEqual([[], []]);
  if (state.isRouter !== true) await expectTrueCatalogAge(changedMs);
}

/** Ends all faults, and waits until every agent can rule out an app again. */
async function recover(): Promise<void> {
  asked.freeDisk();
  await fleet.heal();
  await fleet.startAgents();
  await untilRecovered(asked);
  await fleet.untilEqual("iad", WITHIN_MS);
  for (const host of fleet.hosts()) {
    const isCurrent = async (): Promise<boolean> => (await INTERFACES["/endpoints"](host, "unused")).text === "absent";
    await until(`${host.name} rules out an unused name`, isCurrent, WITHIN_MS);
  }
  const worker = fleet.host("iad-1");
  const hasOwnReplica = async (): Promise<boolean> => (await INTERFACES["region watch"](worker, "unused")).ageMs === 0;
  await until("the worker has stopped borrowing", hasOwnReplica, WITHIN_MS);
}

describe("the interfaces", needsRealNetwork(), () => {
  afterAll(() => console.log(formatTable(table)));

  describe.each(Object.entries(FLEETS))("%s", (fleetName, { layout, states }) => {
    beforeAll(async () => {
      fleet = await Fleet.start({ ...layout, network: "real", settings: allInterfacesOn });
      peer = fleet.host("iad-2");
      const { status, stderr } = await fleet.patina("apps", "local", "add", "local-*");
      assert(status === 0, stderr);
    });
    afterEach(recover, 2 * WITHIN_MS);
    afterAll(async () => fleet.stop());

    test.each(states)("agree in the state: $name", async (state) => expectAgreement(fleetName, state));
  });

  test("keep an app borrowed for as long as a blocking query waits for it", async () => {
    fleet = await Fleet.start({ ...THREE_HOSTS, network: "real", settings: allInterfacesOn });
    onTestFinished(async () => fleet.stop());
    [asked, peer] = [fleet.host("iad-1"), fleet.host("iad-2")];
    closeGossip();
    await untilSays("from a peer")();
    const app = nameOf("new");
    await until("the app is ruled out", async () => (await overConsul(asked, app)).text === "none", WITHIN_MS);
    const { index = "" } = await overConsul(asked, app);
    const waiting = overConsul(asked, app, `&index=${index}&wait=100s`);
    const droppedMs = performance.now() + UNKNOWN_NAME_KEPT_MS;
    await until("a plain lookup would have expired", () => performance.now() > droppedMs, WITHIN_MS);
    await peer.client.transact([put(peer, "new", "new")]);
    expect((await waiting).text).toBe("new");
  });
});
