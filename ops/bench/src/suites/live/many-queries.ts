/** A thousand live queries `WHERE app = …` at one agent, while another agent changes rows that each concern one of them. */
import { cpuMsOf, memoryMibOf } from "../../meters/process-tree.ts";
import { APPS, putMachine, type SqlAgents } from "../../subjects/sql-agents.ts";
import { NumberedWrites, type Reading, spreadOf } from "./readings.ts";

/** More than the writes of one turn, so that no change hides another. */
const ROWS = 10_000;

export async function manyQueries(cluster: SqlAgents, rounds: number, seconds: number): Promise<Reading[]> {
  const [writes, pid] = [new NumberedWrites(cluster.client(0)), cluster.service(1).pid];
  const paced = async (rate: number): Promise<number[]> =>
    (await writes.paced((n) => putMachine(n % ROWS, n), rate, seconds)).seenMs;
  const follow = async (app: number): Promise<void> =>
    cluster.client(1).follow(["SELECT id, n FROM machines WHERE app = ?", [`a${app}`]], writes.onSeen);
  await cluster.load(ROWS, (row) => putMachine(row, 0));
  await cluster.copied(1);
  await follow(0); // The first query starts what all of them share.
  const [beforeMib, beganMs] = [memoryMibOf(pid), performance.now()];
  for (let app = 1; app < APPS; app++) await follow(app);
  const readings: Reading[] = [
    ["1,000 live queries opened", "s", (performance.now() - beganMs) / 1000],
    ["memory per query with its client", "KiB", ((memoryMibOf(pid) - beforeMib) * 1024) / (APPS - 1)],
  ];
  readings.push(...spreadOf("1,000 newly opened queries, 100 changes/s: until the follower knows", await paced(100)));
  await paced(500); // Warms up.
  for (let round = 0; round < rounds; round++) {
    for (const rate of [100, 1000]) {
      const beforeMs = cpuMsOf(pid);
      const seenMs = await paced(rate);
      readings.push(...spreadOf(`1,000 queries, ${rate} changes/s: until the follower knows`, seenMs));
      readings.push([
        `1,000 queries, ${rate} changes/s: processor per change`,
        "ms",
        (cpuMsOf(pid) - beforeMs) / seenMs.length,
      ]);
    }
  }
  return [...readings, ["memory of the agent with 1,000 queries", "MiB", memoryMibOf(pid)]];
}
