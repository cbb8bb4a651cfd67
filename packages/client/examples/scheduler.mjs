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
import { connect, holdLease, sql, transact } from "../bundle/index.js"; // In your code, import from "patina".

/** A replaced machine keeps serving for this long, so that proxies have time to learn of its removal. */
const SERVES_ON_MS = 10_000;

const [app = "hello", count = "3", worker = "iad-1", host = "127.0.0.1"] = process.argv.slice(2);
const { PATINA_ADDR = "http://127.0.0.1:7107", PATINA_TOKEN: token, PATINA_CA } = process.env;
const patina = connect(PATINA_ADDR, { token, ca: PATINA_CA && readFileSync(PATINA_CA) });
/** @type {Map<unknown, import("node:http").Server>} */
const running = new Map();
// If this scheduler dies, the machines whose ids begin with the lease's prefix become unhealthy after ten seconds.
const lease = await holdLease(patina, `${app.toLowerCase().replaceAll(/[^a-z0-9]/g, "-")}-scheduler`);

/** Starts an HTTP server that responds with its machine id. A real scheduler would start a container here. */
async function start() {
  const id = lease.prefix + randomUUID();
  const server = createServer((_, response) => response.end(`${id}\n`));
  await once(server.listen(0, host), "listening");
  running.set(id, server);
  const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
  return { id, address: `${host}:${port}` };
}

// Replace the previous run's rows in one transaction, so that no proxy sees an empty endpoint list.
// If a write fails, the scheduler exits, and this step repairs the rows at its next start.
const machines = await Promise.all(Array.from({ length: Number(count) }, start));
const deletion = sql`DELETE FROM machines WHERE app = ${app} AND worker = ${worker}`;
const { results } = await transact(patina, [
  deletion,
  ...machines.map(
    ({ id, address }) => sql`INSERT INTO machines (id, app, worker, state, address)
      VALUES (${id}, ${app}, ${worker}, 'started', ${address})`,
  ),
]);
console.log(`started ${count} machines, in place of ${results[0].rows_affected}`);
const leave = async () => transact(patina, [deletion]).then(async () => lease.release());
process.on("SIGINT", () => void leave().then(() => process.exit()));

for await (const rows of patina.live`SELECT id FROM machines WHERE app = ${app} AND worker = ${worker} AND state = 'stopped'`) {
  for (const { id: old } of rows) {
    const { id, address } = await start();
    const swap = await transact(patina, [
      sql`INSERT INTO machines (id, app, worker, state, address)
        SELECT ${id}, app, worker, 'started', ${address} FROM machines WHERE id = ${old} AND state = 'stopped'`,
      sql`DELETE FROM machines WHERE id = ${old} AND state = 'stopped'`,
    ]);
    // If the old machine was restarted or replaced since the live query saw it, stop the new machine instead.
    const spare = swap.results[0].rows_affected === 1 ? old : id;
    if (spare === old) console.log(`replaced ${String(old)} by ${id}`);
    setTimeout(() => running.get(spare)?.close(() => running.delete(spare)), SERVES_ON_MS);
  }
}
