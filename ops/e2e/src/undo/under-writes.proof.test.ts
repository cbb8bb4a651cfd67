/** Three workers delete 10,000 rows by mistake, on the fleet that users have, and good writes go on. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { API } from "@patina/contract";
import { Fleet, FLAWLESS, type Host, Observer, PATINA, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { agreedRows, checkpointOf, outcomesOf } from "../testing/undoing.js";

const ROWS = 10_000;
/** Thousands of rows in one transaction, on cores that the whole fleet shares. */
const DELETED_WITHIN_MS = 60_000;
const ALL = "SELECT * FROM machines WHERE app = 'bank' ORDER BY id";

let fleet: Fleet;
let before: string[];
let undoing: string[];

beforeAll(async () => {
  fleet = await Fleet.start();
  await fleet.machines.spread("bank", ROWS, fleet.hosts("iad"));
  before = await agreedRows(fleet, ALL);
  await checkpointOf(fleet);
  undoing = [
    "region",
    "undo",
    "iad",
    "--to",
    new Date(fleet.nowMs()).toISOString(),
    "--where",
    "app = 'bank'",
    "--yes",
    "-o",
    "json",
  ];
});
afterAll(async () => fleet.stop());

async function deleteByMistake(): Promise<void> {
  for (const { client, name } of fleet.hosts("iad"))
    await client.call(API.transact, {
      body: [`DELETE FROM machines WHERE app = 'bank' AND worker = '${name}'`],
      timeoutMs: DELETED_WITHIN_MS,
    });
}

/** Signals the command as soon as it has printed `step`. */
async function signalAt(step: string, signal: NodeJS.Signals) {
  const child = spawn(process.execPath, [PATINA, ...undoing], {
    env: { ...process.env, ...fleet.env, TMPDIR: fleet.dir },
  });
  let [stdout, stderr] = ["", ""];
  child.stdout.on("data", (text: Buffer) => (stdout += text.toString()));
  child.stderr.on("data", (text: Buffer) => {
    stderr += text.toString();
    if (!child.killed && stderr.includes(step)) child.kill(signal);
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  const ended = once(child, "close").then(() => ({ status: child.exitCode ?? -1, stdout, stderr }));
  await until(`the command says "${step}"`, () => child.killed, 60_000);
  return { child, ended };
}

/** Collects the workers that any agent of the region reports as late, until `signal` aborts and none is late any more. */
async function collectLateWorkers(signal: AbortSignal): Promise<Set<string>> {
  const everLate = new Set<string>();
  const isOver = async (): Promise<boolean> => {
    const lists = await Promise.all(
      fleet.hosts("iad").map(async ({ client }) => client.call(API.listWorkers, { query: { details: true } })),
    );
    const late = lists.flatMap(({ details = [] }) => details).filter(({ avoided }) => avoided === "late");
    for (const { worker } of late) everLate.add(worker);
    return signal.aborted && late.length === 0;
  };
  await vi.waitUntil(isOver, { interval: 300, timeout: 180_000 });
  return everLate;
}

describe("10,000 deleted rows", () => {
  test("come back with one undo, while no good write is lost and no request fails", async () => {
    const missingByAnswer: (readonly string[])[] = [];
    const observer = await Observer.start(fleet, { onAnswer: (_, { missing }) => void missingByAnswer.push(missing) });
    missingByAnswer.length = 0; // Answers count only once they have all been right.
    const done = new AbortController();
    const keepWriting = async (worker: Host): Promise<void> => {
      while (!done.signal.aborted) await fleet.machines.start([{ app: "good", worker }]);
    };
    const writing = Promise.all(fleet.hosts("iad").map(keepWriting));
    const mistake = deleteByMistake().then(async () => fleet.patina(...undoing));
    // The writers also stop after a failure, since they would disturb the next test.
    const [result, lateWorkers] = await Promise.all([
      mistake.finally(() => done.abort()),
      collectLateWorkers(done.signal),
      writing,
    ]);
    expect(outcomesOf(result)).toEqual({ status: 0, insert: ROWS });
    expect(await agreedRows(fleet, ALL)).toEqual(before);
    const good = fleet.machines.running("good").map(({ id }) => id);
    expect(await agreedRows(fleet, "SELECT id FROM machines WHERE app = 'good' ORDER BY id")).toEqual(good.toSorted());
    // A bulk write can make a worker's changes late, and lists then prefer the region's other machines (decision 96).
    // An answer may therefore lack the machines of one worker, but only if an agent has reported that worker as late.
    const report = await observer.stop();
    const workerOf = new Map(fleet.machines.running("web").map(({ id, worker }) => [id, worker.name]));
    const isExplained = (ids: readonly string[]): boolean =>
      ids.length === 0 || [...lateWorkers].some((late) => ids.every((id) => workerOf.get(id) === late));
    expect(missingByAnswer.filter((ids) => !isExplained(ids))).toEqual([]);
    expect(report).toEqual({ ...FLAWLESS, missing: report.missing, findings: report.findings });
    await until("a router has all machines again", async () => {
      const { endpoints = [], regions = [] } = await fleet
        .client("global-1")
        .request<{ endpoints?: unknown[]; regions?: { leftOut?: number }[] }>("/v1/apps/bank/placement", {
          accept: [404],
        });
      return endpoints.length + (regions[0]?.leftOut ?? 0) === ROWS;
    });
  });

  test("come back although the command is killed at each step, and then an owner; writes meanwhile stay", async () => {
    await deleteByMistake();
    const meanwhile = async (id: string) =>
      fleet
        .client("iad-1")
        .transact([`REPLACE INTO machines (id, app, worker, cpus) VALUES ('${id}', 'bank', 'iad-1', 7)`]);
    for (const [n, step] of ["reading checkpoint", "comparing machines", "rows to write", "sent "].entries()) {
      const { child, ended } = await signalAt(step, "SIGKILL");
      await ended;
      expect(child.signalCode).toBe("SIGKILL");
      await meanwhile(`new-${n}`);
    }
    const halfway = (await agreedRows(fleet, ALL)).length - 4;
    expect(halfway > 0 && halfway < ROWS).toBe(true);

    const { child, ended } = await signalAt("rows to write", "SIGSTOP");
    const [last = ""] = before.findLast((row) => row.includes(" iad-1 "))?.split(" ") ?? [];
    await meanwhile(last);
    await fleet.host("iad-3").kill();
    child.kill("SIGCONT");
    expect(outcomesOf(await ended)).toMatchObject({
      status: 7,
      newer: 5,
      "owner-absent": expect.any(Number) as number,
    });

    await fleet.host("iad-3").start();
    expect(outcomesOf(await fleet.patina(...undoing))).toMatchObject({ status: 0, newer: 5 });
    expect(await agreedRows(fleet, ALL.replace("ORDER", "AND cpus = 0 ORDER"))).toEqual(
      before.filter((row) => !row.startsWith(`${last} `)),
    );
    expect(await agreedRows(fleet, "SELECT count(*) FROM machines WHERE cpus = 7")).toEqual(["5"]);
  });
});
