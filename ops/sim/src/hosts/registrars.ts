/** Registrars of simulated hosts, and disks that fill. Each registrar has the services `ok` and `sick`, of which only the second can fail. */
import { rowPrefix } from "@patina/endpoints";
import type { SimHost } from "./host-world.ts";
import type { Running } from "./routers.ts";

const SOURCE = "file";
const RENEW_EVERY_SECONDS = 2;

export class SimRegistrars {
  /** Whether the second service of each host with a registrar has failed. */
  readonly #hasFailed = new Map<SimHost, boolean>();
  #seconds = 0;

  /** Takes the step `register`, `abandon`, `fail`, `fill` or `free`. Returns false if it cannot happen now. */
  act(verb: string, host: SimHost): boolean {
    if (verb === "abandon") return this.#hasFailed.delete(host); // The registrar dies, and leaves its rows.
    if (verb === "fail" && !this.#hasFailed.has(host)) return false;
    if (verb === "fill" || verb === "free") host.disk.isFull = verb === "fill";
    else this.#hasFailed.set(host, verb === "fail");
    return true;
  }

  eachSecond(running: readonly (SimHost & Running)[]): void {
    if (++this.#seconds % RENEW_EVERY_SECONDS !== 0) return;
    // A registrar tries again after any error.
    for (const host of running) if (this.#hasFailed.has(host)) this.#pass(host).catch(() => undefined);
  }

  /** As the real one, it vouches only while its rows are true. */
  async #pass(host: SimHost & Running): Promise<void> {
    const { process, worker } = host;
    const states = { ok: "started", sick: this.#hasFailed.get(host) === true ? "stopped" : "started" };
    const rows = Object.entries(states).flatMap(([service, state]) => {
      const id = rowPrefix(worker, SOURCE) + service;
      const isTrue = process.database.read("SELECT 1 FROM machines WHERE id = ? AND state = ?", [id, state]).length > 0;
      return isTrue && !process.parts.availability.formerHosts.idsFromOtherHosts().includes(id)
        ? []
        : { table: "machines", values: { id, app: "web", worker, state, address: `${service}.${worker}:80` } };
    });
    if (rows.length > 0 && !(await process.write({ kind: "rows", rows })).ok) return;
    await process.parts.registrars.renew(SOURCE, { failing: {}, problems: [] });
  }
}
