/**
 * Runs an app's machines on one worker, and replaces any machine whose state is set to `stopped`.
 * Usage: node scheduler.mjs APP COUNT WORKER HOST
 * Set PATINA_ADDR to the URL of that worker's agent.
 * For a secured fleet, also set PATINA_TOKEN to a token, and PATINA_CA to the path of the cluster's ca.crt.
 */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { setTimeout as delay } from "node:timers/promises";
import { connect, holdLease, PatinaError, sql, transact } from "../bundle/index.js"; // In your code, import from "patina".

/** A replaced machine keeps serving for this long, so that proxies have time to learn of its removal. */
const SERVES_ON_MS = 10_000;
/** An agent refuses writes while it restarts or cannot follow a rollback, so they are retried every second. */
const ATTEMPTS_MAX = 300;

const [app = "hello", count = "3", worker = "iad-1", host = "127.0.0.1"] = process.argv.slice(2);
const { PATINA_ADDR = "http://127.0.0.1:7107", PATINA_TOKEN: token, PATINA_CA } = process.env;
const patina = connect(PATINA_ADDR, { token, ca: PATINA_CA && readFileSync(PATINA_CA) });
/** @type {Map<unknown, import("node:http").Server>} */
const running = new Map();
/** @type {Map<unknown, string>} The addresses of the machines that should have a row, by id. */
const listed = new Map();
let lastChange = Promise.resolve();
// If this scheduler dies, the machines whose ids begin with the lease's prefix become unhealthy after ten seconds.
const lease = await holdLease(patina, `${app.toLowerCase().replaceAll(/[^a-z0-9]/g, "-")}-scheduler`, {
  onRestore: () => void change(writeRows).then(() => console.log("repaired the rows after a restore")),
});

/** Starts an HTTP server that responds with its machine id. A real scheduler would start a container here. */
async function start() {
  const id = lease.prefix + randomUUID();
  const server = createServer((_, response) => response.end(`${id}\n`));
  await once(server.listen(0, host), "listening");
  running.set(id, server);
  const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
  return { id, address: `${host}:${port}` };
}

/**
 * Runs one change at a time, and retries it if the agent is unavailable. If the change fails, the scheduler exits.
 * @param {() => Promise<unknown>} write It must be safe to repeat.
 */
function change(write) {
  return (lastChange = lastChange.then(async () => {
    for (let attempt = 1; ; attempt++) {
      try {
        await write();
        return;
      } catch (error) {
        const isTemporary = error instanceof PatinaError && (error.retryable || error.code === "outcome-unknown");
        if (!isTemporary || attempt === ATTEMPTS_MAX) throw error;
        await delay(1000);
      }
    }
  }));
}

/** Makes the rows match `listed` in one transaction, so that no proxy sees an empty endpoint list. */
async function writeRows() {
  const { results } = await transact(patina, [
    sql`DELETE FROM machines WHERE app = ${app} AND worker = ${worker} AND id NOT IN (${[...listed.keys()]})`,
    ...[...listed].map(
      ([id, address]) => sql`INSERT INTO machines (id, app, worker, state, address)
        VALUES (${id}, ${app}, ${worker}, 'started', ${address}) ON CONFLICT (id) DO UPDATE SET address = ${address}`,
    ),
  ]);
  return results[0].rows_affected;
}

for (const { id, address } of await Promise.all(Array.from({ length: Number(count) }, start))) listed.set(id, address);
await change(async () => console.log(`started ${count} machines, in place of ${await writeRows()}`));
const leave = async () => {
  listed.clear();
  await writeRows();
  await lease.release();
  process.exit();
};
process.once("SIGINT", () => void change(leave));

for await (const rows of patina.live`SELECT id FROM machines WHERE app = ${app} AND worker = ${worker} AND state = 'stopped'`) {
  // A restore can bring back the row of a machine that was already replaced.
  for (const { id: old } of rows.filter((row) => listed.has(row.id))) {
    const { id, address } = await start();
    await change(async () => {
      await transact(patina, [
        sql`INSERT INTO machines (id, app, worker, state, address)
          SELECT ${id}, app, worker, 'started', ${address} FROM machines WHERE id = ${old} AND state = 'stopped'`,
        sql`DELETE FROM machines WHERE id = ${old} AND state = 'stopped'`,
      ]);
      // If the old machine was restarted since the live query saw it, stop the new machine instead.
      const isReplaced = (await patina.query`SELECT 1 FROM machines WHERE id = ${id}`).length > 0;
      const spare = isReplaced ? old : id;
      listed.set(id, address).delete(spare);
      if (isReplaced) console.log(`replaced ${String(old)} by ${id}`);
      setTimeout(() => running.get(spare)?.close(() => running.delete(spare)), SERVES_ON_MS);
    });
  }
}
