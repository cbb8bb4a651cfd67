/**
 * An agent that sends many rows to another one, in its own process as on real machines. Within one process, its memory
 * allocation and garbage collection would slow down the receiver.
 */
import { once } from "node:events";
import { Rng } from "@patina/base";
import { newSeed } from "@patina/system";
import { type BenchAgent, startAgent } from "../subjects/agent.ts";
import { rowsWrite } from "../subjects/databases.ts";
import { Machines } from "../subjects/machines.ts";
import type { SenderOrder, SenderReady } from "./sender.ts";

const ROWS_PER_TRANSACTION = 100;
const IN_FLIGHT = 8;

process.once("disconnect", () => process.exit()); // The benchmark has failed or was stopped.
const order = JSON.parse(process.argv[2] ?? "") as SenderOrder;
const machines = new Machines(order.rows, new Rng(newSeed()));

async function writeAll({ driver }: BenchAgent): Promise<void> {
  const batches = machines.batches(ROWS_PER_TRANSACTION);
  const writeInTurn = async (): Promise<void> => {
    for (const batch of batches) {
      const outcome = await driver.write(rowsWrite(batch));
      if (!outcome.ok) throw outcome.error;
    }
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, writeInTurn));
}

/** Resolves once the agent can exchange frames with the receiver. */
async function connected({ driver }: BenchAgent): Promise<void> {
  return new Promise((resolve) => {
    driver.observeSteps(() => {
      if (driver.agent.reachable().length > 0) resolve();
    });
  });
}

let agent: BenchAgent;
if (order.mode === "catch-up") {
  const alone = await startAgent(order.path, []);
  await writeAll(alone);
  await alone.stop();
  agent = await startAgent(order.path, [order.peer]);
} else {
  agent = await startAgent(order.path, [order.peer]);
  await connected(agent);
  await writeAll(agent);
}
const { database } = agent.driver;
const ready: SenderReady = { origin: database.origin, versions: database.holdings().get(database.origin)?.head ?? 0 };
process.send?.(ready);
await once(process, "message"); // The receiver has all rows.
await agent.stop();
process.exit();
