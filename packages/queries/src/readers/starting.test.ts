/** The reader pool while a process is still starting. The real reader program runs behind a gate that the test opens. */
import type { ChildProcess } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Database } from "@patina/sqlite";
import { expect, onTestFinished, test, vi } from "vitest";
import { defaultReaderPoolConfig, ReaderPool, type ReaderPoolConfig } from "./pool.ts";

const PATIENT_MS = 600_000;
const ANSWER = '{"row":[1,[1]]}\n';
const NO_BLAME = "Send it again, or ask another agent.";

function gatedPool(config: Partial<ReaderPoolConfig> = {}) {
  const dir = mkdtempSync(join(tmpdir(), "patina-starting-"));
  const [path, gate, program] = [join(dir, "state.db"), join(dir, "gate"), join(dir, "gated.mjs")];
  new Database(path).exec("CREATE TABLE t (id)").close();
  writeFileSync(
    program,
    `import { existsSync } from "node:fs";
    import { setTimeout } from "node:timers/promises";
    while (!existsSync(${JSON.stringify(gate)})) await setTimeout(10);
    await import(${JSON.stringify(new URL("./reader.worker.ts", import.meta.url).href)});`,
  );
  const children: ChildProcess[] = [];
  const onChild = (message: unknown): void => void children.push((message as { process: ChildProcess }).process);
  subscribe("child_process", onChild);
  const pool = new ReaderPool(path, { ...defaultReaderPoolConfig, ...config }, pathToFileURL(program));
  onTestFinished(async () => {
    vi.useRealTimers();
    unsubscribe("child_process", onChild);
    await pool.close();
    rmSync(dir, { recursive: true });
  });
  const selectOne = async (deadlineMs = PATIENT_MS, signal = new AbortController().signal): Promise<unknown> => {
    const { batches } = await pool.query("SELECT 1", [], deadlineMs, { share: "", signal, mayReadSecrets: false });
    let text = "";
    for await (const lines of batches) text += lines;
    return text;
  };
  return { pool, path, selectOne, children, openGate: () => writeFileSync(gate, "") };
}

test("queries that time out leave the starting process to the next one, and are not blamed", async () => {
  const { selectOne, children, openGate } = gatedPool();
  for (let tries = 0; tries < 3; tries++) {
    await expect(selectOne(1)).rejects.toMatchObject({
      code: "sql-deadline",
      message: "the query did not begin within 1 ms, because its process was still starting",
      hint: NO_BLAME,
    });
  }
  openGate();
  expect([await selectOne(), children.length]).toEqual([ANSWER, 1]);
});

test("a caller that leaves does not end the starting process", async () => {
  const { selectOne, children, openGate } = gatedPool();
  const caller = new AbortController();
  const left = selectOne(PATIENT_MS, caller.signal);
  await expect.poll(() => children.length).toBe(1);
  caller.abort();
  await expect(left).rejects.toMatchObject({ message: "the query was cancelled" });
  openGate();
  expect([await selectOne(), children.length]).toEqual([ANSWER, 1]);
});

test("a transaction that times out does not end the starting process", async () => {
  const { pool, children } = gatedPool({ deadlineMs: 1 });
  for (let tries = 0; tries < 3; tries++) {
    const write = pool.withTrialRunner(async () => "written");
    await expect(write).rejects.toMatchObject({ message: expect.stringContaining("still starting"), hint: NO_BLAME });
  }
  expect(children.map(({ killed }) => killed)).toEqual([false]);
});

test.each([
  { waitedMs: 900, message: /within 1000 ms, of which it waited 900 ms for a process/, hint: /^Send it again/ },
  { waitedMs: 100, message: /ran longer than 1000 ms/, hint: /add an index/ },
])("a query that waited $waitedMs of its 1000 ms gets the fitting advice", async ({ waitedMs, message, hint }) => {
  const { pool, children, openGate } = gatedPool();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "Date"] });
  const clock = vi.spyOn(performance, "now").mockImplementation(() => Date.now());
  onTestFinished(() => clock.mockRestore());
  const query = pool.query("SELECT 1", [], 1000);
  await vi.advanceTimersByTimeAsync(waitedMs);
  openGate();
  const { batches } = await query;
  vi.advanceTimersByTime(1000 - waitedMs);
  await expect(batches.next()).rejects.toMatchObject({
    message: expect.stringMatching(message),
    hint: expect.stringMatching(hint),
  });
  expect(children.map(({ killed }) => killed)).toEqual([true]);
});

test("a process that never finishes starting is killed, and the next query gets a new one", async () => {
  const { selectOne, children, openGate } = gatedPool();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const stuck = selectOne().catch((thrown: unknown) => thrown);
  await vi.advanceTimersByTimeAsync(defaultReaderPoolConfig.startMs);
  expect(await stuck).toMatchObject({ code: "internal", message: expect.stringContaining("did not start within") });
  openGate();
  expect([await selectOne(), children.map(({ killed }) => killed)]).toEqual([ANSWER, [true, false]]);
});

test("a process that cannot open the database gives the reason, and is not used again", async () => {
  const { path, selectOne, openGate } = gatedPool();
  rmSync(path);
  openGate();
  await expect(selectOne()).rejects.toThrow(/unable to open/);
  new Database(path).exec("CREATE TABLE t (id)").close();
  expect(await selectOne()).toBe(ANSWER);
});

test("closing ends a starting process, and the wait of its caller", async () => {
  const { pool, selectOne, children } = gatedPool();
  const waiting = selectOne().catch((thrown: unknown) => thrown);
  await expect.poll(() => children.length).toBe(1);
  await pool.close();
  expect([await waiting, children[0]?.signalCode]).toMatchObject([{ code: "not-ready" }, "SIGKILL"]);
});
