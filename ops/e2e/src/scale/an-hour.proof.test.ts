/** A region that runs for long must stop growing. PATINA_SOAK_MINUTES changes the duration. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setInterval as every } from "node:timers/promises";
import { Fleet, type Host, openRegion, succeeds, until, untilEqual } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";

const MINUTES = Number(process.env["PATINA_SOAK_MINUTES"] ?? 60);
const ROWS_PER_SECOND = 100;
/** Rows are deleted after so many seconds. */
const ROW_SECONDS = 30;
const SECONDS_PER_HOST = 60;
/** Agents take a base and test a restore once an hour by themselves. That is too rare to show what each leaves behind. */
const SECONDS_PER_BASE = 600;
/** A new host or a test restore applies every deletion since the last base. */
const RESTORES_WITHIN_MS = 300_000;
const SECONDS_PER_SAMPLE = 10;
/** By how much the last third of the time may exceed the second one. The rows of former hosts stay, and take a few kilobytes. */
const GROWTH_MAX = 1.1;

type Usage = Record<"memory" | "descriptors" | "files" | "fileBytes", number>;

function usageOf(member: Host): Usage {
  const home = member.nodeDir;
  const files = readdirSync(home, { recursive: true, encoding: "utf8" });
  return {
    memory: member.rssBytes(),
    descriptors: readdirSync(`/proc/${member.pid}/fd`).length,
    files: files.length,
    fileBytes: files.reduce((sum, name) => sum + (statSync(join(home, name), { throwIfNoEntry: false })?.size ?? 0), 0),
  };
}

async function writeAndDelete(member: Host, second: number): Promise<void> {
  const idsOf = (at: number): string[] => Array.from({ length: ROWS_PER_SECOND }, (_, n) => `m-${at}-${n}`);
  const role = "x".repeat(400);
  const rows = idsOf(second).map((id, n) => ({
    id,
    app: `app-${n % 20}`,
    state: "started",
    address: "10.0.0.1:80",
    role,
  }));
  const path = "/v1/tables/machines/rows";
  while (rows.length > 0) await member.client.request(path, { method: "PUT", body: rows.splice(0, 25) });
  await member.client.request(path, { method: "DELETE", body: idsOf(second - ROW_SECONDS).map((id) => ({ id })) });
}

/**
 * A live query and a watch, which each leave after five seconds. The query's rows are wide, so that the journal of live queries reaches
 * its 64 MiB in the first third of the hour. With narrow rows it grows for two hours.
 */
async function follow({ plainApi: api }: Host, second: number): Promise<void> {
  const app = `app-${second % 20}`;
  const body = JSON.stringify(`SELECT *, role AS again FROM machines WHERE app = '${app}'`);
  const signal = AbortSignal.timeout(5000);
  const answers = await Promise.all([
    fetch(`${api}/v1/subscriptions`, { method: "POST", headers: { "content-type": "application/json" }, body, signal }),
    fetch(`${api}/v1/apps/${app}/watch`, { signal }),
  ]);
  expect(answers.map(({ status }) => status)).toEqual([200, 200]);
  for (const answer of answers) void answer.arrayBuffer().catch(() => undefined); // The signal ends it.
}

async function replace(fleet: Fleet, old: Host): Promise<Host> {
  const fresh = await fleet.install("iad");
  fresh.launch();
  await until(`${fresh.name} is ready`, async () => (await fresh.readiness()).ready, RESTORES_WITHIN_MS);
  await old.stop();
  const removal = async (): Promise<boolean> =>
    succeeds(fleet.host("iad-1").client.request(`/v1/workers/${old.name}`, { method: "DELETE" }));
  await until(`${old.name} is removed`, removal, RESTORES_WITHIN_MS);
  return fresh;
}

async function testRestoreAndTakeBase(tester: Host, taker: Host): Promise<void> {
  await tester.client.request("/v1/checkpoints/latest/drill", { method: "POST", timeoutMs: RESTORES_WITHIN_MS });
  await taker.client.request("/v1/checkpoints", { method: "POST", timeoutMs: RESTORES_WITHIN_MS });
}

test(
  "with writes, deletions, followers and replaced hosts, memory, descriptors and files stop growing",
  { timeout: (2 * MINUTES + 5) * 60_000 },
  async () => {
    const fleet = await Fleet.start(openRegion(3));
    onTestFinished(async () => fleet.stop());
    const [writer, reader] = [fleet.host("iad-1"), fleet.host("iad-2")];
    let passing = Promise.resolve(fleet.host("iad-3"));
    let checkpointing = Promise.resolve();
    const samples: Usage[][] = [];
    let second = 0;
    const broken = new AbortController();
    for await (const _ of every(1000)) {
      broken.signal.throwIfAborted(); // Without replaced hosts, the rest of the hour would prove nothing.
      if (++second > MINUTES * 60) break;
      await writeAndDelete(writer, second);
      if (second % 3 === 0) await follow(reader, second);
      if (second % SECONDS_PER_HOST === 30) {
        passing = passing.then(async (old) => replace(fleet, old));
        passing.catch((thrown: unknown) => broken.abort(thrown));
      }
      if (second % SECONDS_PER_BASE === SECONDS_PER_BASE / 2) {
        checkpointing = checkpointing.then(async () => testRestoreAndTakeBase(reader, writer));
        checkpointing.catch((thrown: unknown) => broken.abort(thrown));
      }
      if (second % SECONDS_PER_SAMPLE === 0) samples.push([writer, reader].map(usageOf));
    }
    await checkpointing;
    await untilEqual([writer, reader, await passing]);

    const peaks = [0, 1].flatMap((agent) =>
      (["memory", "descriptors", "files", "fileBytes"] as const).map((what) => {
        const values = samples.map((sample) => sample[agent]?.[what] ?? 0);
        const thirds = [0, 1, 2].map((n) => values.slice((n * values.length) / 3, ((n + 1) * values.length) / 3));
        // A single peak in the second third must not hide that the usual level has risen.
        const medians = thirds.map((third) => third.toSorted((a, b) => a - b)[third.length >> 1]);
        return { agent, what, byThird: thirds.map((third) => Math.max(...third)), medians };
      }),
    );
    process.stdout.write(`${peaks.map((it) => JSON.stringify(it)).join("\n")}\n`);
    // A base or a test restore in progress has a few files open.
    const grows = ([, middle = 0, last = 0]: readonly (number | undefined)[]): boolean =>
      last > middle * GROWTH_MAX + 4;
    expect(peaks.filter(({ byThird, medians }) => grows(byThird) || grows(medians))).toEqual([]);
  },
);
