/** Thirty-two writers and readers of the published client, while their first agent is killed, frozen, emptied and cut off. */
import { once } from "node:events";
import { type AddressInfo, connect as dial, createServer } from "node:net";
import { connect, PatinaError } from "@patina/client";
import { type Host, until, withoutTls } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { idsOf, put } from "../testing/replicas.ts";

const CALLERS = 16;
const FIXED_ROWS = 500;
const TIMEOUT_MS = 8000;
const DEADLINE_MS = 30_000;
const CALLS_PER_FAULT = 150;
const WITHIN_MS = 120_000;

/** Passes requests on. While `isCutting`, it ends each connection after the first bytes of an answer. */
async function startCutter({ api, ip }: Host): Promise<{ url: string; isCutting: boolean; cuts: number }> {
  const server = createServer((near) => {
    const far = dial(Number(new URL(api).port), ip);
    for (const [one, other] of [
      [near, far],
      [far, near],
    ] as const)
      one.on("error", () => other.destroy()).on("end", () => other.end());
    near.on("data", (bytes) => far.write(bytes));
    far.on("data", (bytes: Buffer) => {
      if (!cutter.isCutting) return void near.write(bytes);
      cutter.cuts++;
      near.end(bytes.subarray(0, bytes.length >> 1));
      far.destroy();
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const cutter = { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, isCutting: false, cuts: 0 };
  return cutter;
}

test(
  "no write runs twice, no read fails or lacks rows, and no call outlasts its deadline",
  { timeout: 600_000 },
  async () => {
    const fleet = await startQuietFleet({ iad: 2 }, { "checkpoint.bootstrap": false });
    onTestFinished(async () => fleet.stop());
    const [sound, failing] = [fleet.host("iad-1"), fleet.host("iad-2")];
    await put(sound, idsOf("fixed", FIXED_ROWS));
    await fleet.untilEqual("iad");
    const options = { token: await fleet.token("iad", "write"), timeoutMs: TIMEOUT_MS, deadlineMs: DEADLINE_MS };
    const cutter = await startCutter(failing);
    const seen = { calls: 0, longestMs: 0, isOver: false, unknown: 0, faults: [] as string[] };

    // Each call has a new client, which has not learned to avoid the failing agent.
    const keepCalling = async (act: (patina: ReturnType<typeof connect>) => Promise<unknown>): Promise<void> => {
      for (; !seen.isOver; seen.calls++) {
        const beganMs = performance.now();
        await act(connect([cutter.url, withoutTls(sound.api)], options)).catch((thrown: unknown) => {
          if (thrown instanceof PatinaError && thrown.code === "outcome-unknown") seen.unknown++;
          else seen.faults.push(String(thrown));
        });
        seen.longestMs = Math.max(seen.longestMs, performance.now() - beganMs);
      }
    };
    let writes = 0;
    const callers = Array.from({ length: CALLERS }, () => [
      // A second run would make a second row.
      keepCalling(
        async (patina) =>
          patina.execute`INSERT INTO machines (id, app, address) VALUES ('w' || random(), 'w', ${String(++writes)})`,
      ),
      keepCalling(async (patina) => {
        const rows = await patina.query`SELECT id FROM machines WHERE id LIKE 'fixed%'`;
        if (rows.length !== FIXED_ROWS) throw new Error(`a read has ${rows.length} rows`);
      }),
    ]);
    onTestFinished(() => void (seen.isOver = true));
    const calls = async (count = CALLS_PER_FAULT): Promise<unknown> => {
      const wanted = seen.calls + count;
      return until(`${count} more calls have ended`, async () => seen.calls >= wanted, WITHIN_MS);
    };

    await calls();
    cutter.isCutting = true;
    await calls();
    cutter.isCutting = false;
    await failing.kill();
    await calls();
    await failing.start();
    await calls();
    failing.freeze();
    await calls(2 * CALLERS);
    failing.thaw();
    await calls();
    await failing.loseDisk();
    await failing.start();
    await calls();
    seen.isOver = true;
    await Promise.all(callers.flat());

    await fleet.untilEqual("iad", WITHIN_MS);
    const twice = await sound.client.query(
      "SELECT address FROM machines WHERE app = 'w' GROUP BY 1 HAVING count(*) > 1",
    );
    expect([twice.rows, [...new Set(seen.faults)]]).toEqual([[], []]);
    expect(Math.min(cutter.cuts, seen.unknown)).toBeGreaterThan(0);
    expect(seen.longestMs).toBeLessThan(DEADLINE_MS);
  },
);
