/** Inserts rows at random agents, some of them several in one transaction. Every acknowledged row must be on every agent. */
import type { Rng } from "@patina/base";
import { type History, isKept, type Write } from "../history.ts";
import type { Region } from "../agents.ts";
import type { Client, Rows } from "./client.ts";

const TRANSACTION_OF_MANY = 1 / 7;
const ROWS_MAX = 5;
const INSERT = "INSERT INTO machines (id, app, role) VALUES (?, 'set', ?)";

export class SetClient implements Client {
  readonly name = "set";
  readonly perSecond = 30;
  readonly #region: Region;
  readonly #history: History;
  readonly #rng: Rng;
  readonly #inserts: { readonly write: Write; readonly ids: readonly string[] }[] = [];
  #rows = 0;

  constructor(region: Region, history: History, rng: Rng) {
    this.#region = region;
    this.#history = history;
    this.#rng = rng;
  }

  async step(): Promise<void> {
    const count = this.#rng.chance(TRANSACTION_OF_MANY) ? 2 + this.#rng.below(ROWS_MAX - 1) : 1;
    const ids = Array.from({ length: count }, () => `set-${++this.#rows}`);
    const agent = this.#region.random(this.#rng);
    const write = await this.#history.send(agent, async (id) => {
      const { actor_id: origin, version } = await agent.client.transact(ids.map((row) => [INSERT, [row, id]]));
      return { origin, version };
    });
    this.#inserts.push({ write, ids });
  }

  check(rows: Rows): string[] {
    const problems: string[] = [];
    const known = new Set<string>();
    for (const { write, ids } of this.#inserts) {
      const there = ids.filter((id) => rows.get(id)?.role === write.id);
      const where = `${ids.join(", ")}, sent to ${write.agent.name}`;
      if (there.length === 0 && isKept(write)) problems.push(`acknowledged and gone: ${where}`);
      if (there.length > 0 && there.length < ids.length)
        problems.push(`half a transaction: ${there.join(", ")} of ${where}`);
      if (there.length > 0 && write.outcome === "refused") problems.push(`refused and there: ${where}`);
      for (const id of there) known.add(id);
    }
    const invented = [...rows.values()].filter(({ id, app }) => app === "set" && !known.has(id));
    return [...problems, ...invented.map(({ id, role }) => `never written: ${id} with ${role}`)];
  }
}
