/** Three workers delete 10,000 rows by mistake, on the fleet that users have, and good writes go on. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { API } from "@patina/contract";
import { Fleet, FLAWLESS, type Host, Observer, PATINA, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { agreedRows, checkpointOf, outcomesOf } from "../testing/undoing.ts";

const ROWS = 10_000;
/** Thousands of rows in one transaction, on cores that the whole fleet shares. */
const DELETED_WITHIN_MS = 60_000;
/** How long a change may take to reach every answer. */
const LAG_MS = 2000;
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
    "--region",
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

interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

interface LatePeriod extends Period {
  readonly worker: string;
}

/**
 * Records when this host reports a worker as late, until `signal` aborts and none is late any more. The report changes
 * at an unknown moment between two polls, so a period covers both of them.
 */
async function recordLatePeriods({ client }: Host, signal: AbortSignal): Promise<LatePeriod[]> {
  const periods: LatePeriod[] = [];
  let previous = { askedMs: performance.now(), late: new Array<string>() };
  const isOver = async (): Promise<boolean> => {
    const askedMs = performance.now();
    const request = { query: { details: true }, timeoutMs: DELETED_WITHIN_MS };
    const { details = [] } = await client.call(API.listWorkers, request);
    const late = details.filter(({ avoided }) => avoided === "late").map(({ worker }) => worker);
    for (const worker of new Set([...previous.late, ...late]))
      periods.push({ worker, fromMs: previous.askedMs, toMs: performance.now() });
    previous = { askedMs, late };
    return signal.aborted && late.length === 0;
  };
  await vi.waitUntil(isOver, { interval: 300, timeout: 180_000 });
  return periods;
}

/** An answer that lacked running machines, and the time that its request took. */
interface ShortAnswer extends Period {
  readonly missing: readonly string[];
}

/** A bulk write can make a worker late. An answer may lack that one worker's machines for as long as that is reported. */
function isExcused(answer: ShortAnswer, latePeriods: readonly LatePeriod[]): boolean {
  const workerOf = new Map(fleet.machines.running("web").map(({ id, worker }) => [id, worker.name]));
  return latePeriods
    .filter(({ fromMs, toMs }) => fromMs <= answer.toMs && answer.fromMs <= toMs + LAG_MS)
    .some(({ worker }) => answer.missing.every((id) => workerOf.get(id) === worker));
}

describe("10,000 deleted rows", () => {
  test("come back with one undo, while no good write is lost and no request fails", async () => {
    const shortAnswers: ShortAnswer[] = [];
    const observer = await Observer.start(fleet, {
      lagMs: LAG_MS,
      onAnswer: (_, { missing }, fromMs) => {
        if (missing.length > 0) shortAnswers.push({ missing, fromMs, toMs: performance.now() });
      },
    });
    shortAnswers.length = 0; // Answers count only once they have all been right.
    const observed = new AbortController();
    const recording = Promise.all(fleet.hosts("iad").map(async (host) => recordLatePeriods(host, observed.signal)));
    onTestFinished(() => observed.abort());
    const done = new AbortController();
    const keepWriting = async (worker: Host): Promise<void> => {
      while (!done.signal.aborted) await fleet.machines.start([{ app: "good", worker }]);
    };
    const writing = Promise.all(fleet.hosts("iad").map(keepWriting));
    const mistake = deleteByMistake().then(async () => fleet.patina(...undoing));
    // The writers also stop after a failure, since they would disturb the next test.
    const [result] = await Promise.all([mistake.finally(() => done.abort()), writing]);
    expect(outcomesOf(result)).toEqual({ status: 0, insert: ROWS });
    expect(await agreedRows(fleet, ALL)).toEqual(before);
    const good = fleet.machines.running("good").map(({ id }) => id);
    expect(await agreedRows(fleet, "SELECT id FROM machines WHERE app = 'good' ORDER BY id")).toEqual(good.toSorted());
    const { findings, ...totals } = await observer.stop();
    observed.abort();
    const latePeriods = (await recording).flat();
    expect(shortAnswers.filter((answer) => !isExcused(answer, latePeriods))).toEqual([]);
    const excused = new Set(shortAnswers.flatMap(({ missing }) => missing));
    const otherFindings = findings.filter(({ missing }) => missing.length === 0);
    expect({ ...totals, findings: otherFindings }).toEqual({ ...FLAWLESS, missing: excused.size });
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
