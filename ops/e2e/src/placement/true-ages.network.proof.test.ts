/** Ages stay true, and `status` fails, while a real network drops some packets in silence. The simulator plays the other cases. */
import { must } from "@patina/base";
import { Fleet, type Host, needsRealNetwork, Observer, expectWithin, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";

type Packets = NonNullable<Parameters<Fleet["drop"]>[1]>;

/** An agent notices within three seconds, and a router asks an idle link every two. */
const NOTICED_WITHIN_MS = 6000;
const MTU = { aboveBytes: 1420 };
/** So many rows do not fit into one packet. */
const LARGE_WRITE = 60;

describe("a region of four workers, a far worker and a router", needsRealNetwork(), () => {
  let fleet: Fleet;
  let round = 0;
  beforeAll(async () => {
    fleet = await Fleet.start({ network: "real", hosts: { global: 1, iad: 4, fra: 1 }, machines: 0 });
  });
  afterAll(async () => fleet.stop());

  const workers = (): Host[] => fleet.hosts("iad");
  const status = async () => fleet.patina("status");

  async function listAt(host: Host, app: string, query = "") {
    type List = { result: string; complete: boolean; ageMs: number; endpoints?: { id: string }[] };
    return host.client.request<List>(`/v1/apps/${app}/endpoints${query}`, { accept: [404, 503] });
  }

  /**
   * Cuts `these` from `those`, writes a new app and changes an old one at each of the `writers`, and waits for `status` to fail. Returns its
   * output, after `during` has run and all has healed.
   */
  async function play(
    { these, those, writers }: Record<"these" | "those" | "writers", readonly Host[]>,
    { cause = "", ...packets }: Packets & { readonly cause?: string },
    during: (old: readonly string[]) => Promise<void>,
  ): Promise<string> {
    const [old, fresh] = ["old", "new"].map((age) => writers.map((_, n) => `${age}-${++round}-${n}`)) as [
      string[],
      string[],
    ];
    for (const [n, writer] of writers.entries()) await fleet.machines.spread(must(old[n], "an app"), 2, [writer]);
    const options = { apps: [...old, ...fresh], interfaces: ["endpoints"], everyMs: 1000 } as const;
    const observer = await Observer.start(fleet, { ...options, lagMs: NOTICED_WITHIN_MS });
    const end = fleet.drop(these, { to: those, ...packets });
    const beganMs = performance.now();
    let said = "";
    try {
      for (const [n, writer] of writers.entries())
        for (const app of [old[n], fresh[n]]) await fleet.machines.spread(must(app, "an app"), LARGE_WRITE, [writer]);
      await during(old);
      const shownMs = performance.now() - beganMs;
      const hasFailed = async (): Promise<boolean> => {
        const { status: exit, stdout } = await status();
        return exit !== 0 && (said = stdout).includes(cause);
      };
      expectWithin(
        60_000 - shownMs,
        await until(() => `status fails with "${cause}", and has said:\n${said}`, hasFailed, 60_000),
      );
      const [shown, failed] = [shownMs, performance.now() - beganMs].map((ms) => (ms / 1000).toFixed(1));
      console.log(`${expect.getState().currentTestName}: ages after ${shown} s, status after ${failed} s`);
      // A fault that `status` shows at once has to last long enough for a false age to count.
      await until("the fault has lasted", () => performance.now() - beganMs > 3 * NOTICED_WITHIN_MS, 60_000);
    } finally {
      end();
      await observer.untilRight(120_000);
      await observer.stop();
    }
    const wrong = observer.report().findings.filter((it) => it.falseAges + it.falseAbsences > 0);
    expect(wrong.map(({ host, app, falseAges, falseAbsences }) => [host, app, falseAges, falseAbsences])).toEqual([]);
    await until("status passes", async () => (await status()).status === 0, 120_000);
    return said;
  }

  test("a bulk load and a rolling restart raise no finding about progress", async () => {
    const writer = must(workers()[0], "a worker");
    const rows = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000)
      INSERT INTO machines (id, app, state) SELECT 'bulk-' || ? || '-' || i, 'bulk-' || (i % 50), 'stopped' FROM n`;
    for (let batch = 0; batch < 20; batch++) await writer.client.transact([[rows, [batch]]]);
    for (const worker of workers()) await worker.restart();
    await fleet.untilEqual("iad", 120_000);
    for (const host of fleet.hosts()) expect(host.log()).not.toMatch(/stalled-replication|blocked-datagrams/);
  });

  test.each([
    ["packets above the MTU", MTU, "small packets arrive"],
    ["all packets", {}, ""],
  ] as const)("two halves lose %s between them", async (_, packets, cause) => {
    const [these, those] = [workers().slice(0, 2), workers().slice(2)];
    const far = fleet.host("fra-1");
    const writers = [must(these[0], "a worker"), must(those[0], "a worker")];
    await play({ these, those, writers }, { ...packets, cause }, async ([app = ""]) => {
      for (const host of [...workers(), far])
        await until(`${host.name} says that it lacks changes`, async () => !(await listAt(host, app)).complete);
    });
  });

  test.each([
    ["packets above the MTU", MTU, "small packets arrive"],
    ["TCP", { protocol: "tcp" }, "datagrams arrive"],
  ] as const)("one worker loses %s to the others", async (_, packets, cause) => {
    const sick = must(workers()[round % 4], "a worker");
    const those = workers().filter((it) => it !== sick);
    const own = `own-${round}`;
    await fleet.machines.spread(own, 1, [sick]);
    const writer = must(those[0], "a worker");
    const said = await play({ these: [sick], those, writers: [writer] }, { ...packets, cause }, async ([app = ""]) => {
      await fleet.machines.spread(own, LARGE_WRITE, [sick]);
      await until("the sick worker says that it lacks changes", async () => !(await listAt(sick, own)).complete);
      for (const host of [writer, fleet.host("fra-1"), sick]) {
        await until("the sick worker's app ages", async () => (await listAt(host, own)).ageMs > 2000);
        const isFresh = async (): Promise<boolean> => {
          const { complete, endpoints } = await listAt(host, app, "?max_age=2");
          return complete && endpoints?.length === 2 + LARGE_WRITE;
        };
        await until("another worker's app passes max_age=2", isFresh);
      }
    });
    expect(said).toContain(sick.name);
  });

  test("a worker loses UDP to the others", async () => {
    const [sick, ...those] = workers();
    const these = [must(sick, "a worker")];
    const said = await play(
      { these, those, writers: these },
      { protocol: "udp", cause: "open for UDP" },
      async () => undefined,
    );
    expect(said).toContain(must(sick, "a worker").name);
  });

  test("the region loses all packets to the router", async () => {
    const sides = { these: workers(), those: fleet.hosts("global"), writers: workers().slice(0, 1) };
    await play(sides, {}, async ([app = ""]) => {
      await until("the far list ages", async () => (await listAt(fleet.host("fra-1"), app)).ageMs > 2000);
    });
  });
});
