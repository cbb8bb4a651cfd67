/** Fills and empties a region of real agents, with rows that their workers own. */
import type { Host } from "@patina/testkit";

const ROWS_PER_WRITE = 1000;
const WITHIN_MS = 600_000;

/** The workers own the batches in turn. */
export async function writeOwned(workers: readonly Host[], method: "PUT" | "DELETE", rows: number): Promise<void> {
  const writing = workers.map(async ({ client, name: worker }, n, { length }) => {
    for (let first = n * ROWS_PER_WRITE; first < rows; first += length * ROWS_PER_WRITE) {
      const rest = method === "PUT" ? { app: `app-${first}`, worker, state: "started", address: "10.0.0.1:8000" } : {};
      const body = Array.from({ length: ROWS_PER_WRITE }, (_, i) => ({ id: `m-${first + i}`, ...rest }));
      await client.request("/v1/tables/machines/rows", { method, body, timeoutMs: WITHIN_MS });
    }
  });
  await Promise.all(writing);
}
