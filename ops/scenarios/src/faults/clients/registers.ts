/** Several writers overwrite the same rows at random agents, as whole objects and with SQL. The last write of a row wins. */
import { must, type Rng } from "@patina/base";
import { type History, isKept, type Write } from "../history.ts";
import type { Region } from "../agents.ts";
import type { Client, Rows } from "./client.ts";
import { putRow } from "./objects.ts";

const REGISTERS = 8;
const UPSERT =
  "INSERT INTO machines (id, app, worker, role, address) VALUES (?1, 'register', ?2, ?2, ?2) " +
  "ON CONFLICT (id) DO UPDATE SET worker = ?2, role = ?2, address = ?2";

export class RegisterClient implements Client {
  readonly name = "registers";
  readonly perSecond = 12;
  readonly #region: Region;
  readonly #history: History;
  readonly #rng: Rng;
  readonly #writes = new Map(Array.from({ length: REGISTERS }, (_, n) => [`register-${n}`, [] as Write[]]));

  constructor(region: Region, history: History, rng: Rng) {
    this.#region = region;
    this.#history = history;
    this.#rng = rng;
  }

  async step(): Promise<void> {
    await this.#write(must(this.#rng.pick([...this.#writes.keys()]), "a register"));
  }

  /** Writes each register once. Returns the text that each must have then. */
  async writeAll(): Promise<ReadonlyMap<string, string>> {
    const writes = await Promise.all(
      [...this.#writes.keys()].map(async (key) => [key, await this.#write(key)] as const),
    );
    return new Map(writes.filter(([, write]) => isKept(write)).map(([key, { id }]) => [key, id]));
  }

  check(rows: Rows): string[] {
    return [...this.#writes].flatMap(([key, writes]) => {
      const row = rows.get(key);
      if (row === undefined) return writes.some(isKept) ? [`acknowledged and gone: ${key}`] : [];
      const last = writes.find(({ id }) => id === row.role);
      if (last === undefined || last.outcome === "refused") return [`never written: ${key} with ${row.role}`];
      if (row.worker !== last.id || row.address !== last.id) return [`mix of two writes: ${JSON.stringify(row)}`];
      // Writes at different agents have no order that a client could know, and a lost disk ends the order at its agent.
      const later = writes.find(
        (write) => isKept(write) && isSameDisk(write, last) && write.sentMs > last.acknowledgedMs,
      );
      return later === undefined ? [] : [`${key} has ${last.id}, although ${last.agent.name} took ${later.id} later`];
    });
  }

  async #write(key: string): Promise<Write> {
    const agent = this.#region.random(this.#rng);
    const isObject = this.#rng.chance(0.5);
    const write = await this.#history.send(agent, async (id) => {
      if (isObject) return putRow(agent, { id: key, app: "register", worker: id, role: id, address: id });
      const { actor_id: origin, version } = await agent.client.transact([[UPSERT, [key, id]]]);
      return { origin, version };
    });
    must(this.#writes.get(key), "a register").push(write);
    return write;
  }
}

function isSameDisk(one: Write, other: Write): boolean {
  return one.agent === other.agent && one.disk === other.disk;
}
